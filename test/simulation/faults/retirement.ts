import { MeridianError } from '@meridian/core/base/errors';
import type { Member } from '../cluster/member.ts';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';

const RETIRE_MS = 3_000;
/** Longer than the others take to notice that a store is away. */
const NOTICED_MS = 3_500;
/** By then, all have heard whether it was retired. */
const TOLD_MS = 3_000;
/** The others compare what they have of the lost store, and then remove what was deleted. */
const AWAY_MS = 18_000;

/**
 * A store goes away, the others retire it and go on, and it comes back with all its old data. Its process is stopped, or is cut off and
 * goes on serving clients.
 */
export async function retireForAWhile(
  cluster: SimulatedCluster,
  random: SeededRandom,
  tell: (line: string) => void,
  isOver: () => boolean,
  onRetirement: (member: Member, mayBeRetired: boolean) => void,
): Promise<void> {
  const { time, network, members } = cluster;
  const lost = random.pick(members);
  const others = members.filter(({ storeName }) => storeName !== lost.storeName);
  const nodes = members.filter(({ storeName }) => storeName === lost.storeName);
  const isStopped = random.chance(0.5);
  tell(`${lost.storeName} is ${isStopped ? 'down' : 'cut off'}, to be retired`);
  network.heal();
  if (isStopped) for (const node of nodes) cluster.crash(node);
  else
    for (const node of nodes)
      for (const other of others) {
        network.cut(node.name, other.name);
        network.cut(other.name, node.name);
      }
  await time.sleep(NOTICED_MS);
  if (isOver()) return;
  onRetirement(lost, true);
  const outcome = await retire(random.pick(others), lost);
  if (outcome === 'LAYOUT_CONFLICT') onRetirement(lost, false);
  tell(`${lost.storeName} is retired: ${outcome}`);
  await time.sleep(random.between(0, AWAY_MS));
  if (isOver()) return;
  await comeBack(cluster, random, nodes, others);
  tell(`${lost.storeName} is back`);
  // It counts as lost until then, and one store may be lost at a time.
  await time.sleep(TOLD_MS);
  while (!isOver() && !(await isBack(lost, nodes, others))) await time.sleep(100);
}

async function isBack(lost: Member, nodes: readonly Member[], others: readonly Member[]): Promise<boolean> {
  if (!nodes.every(({ process }) => process?.node.isBootstrapped)) return false;
  for (const { process } of others) {
    const retired = (await process?.node.service.status.health())?.layout.retired;
    if (retired?.includes(lost.storeName) !== false) return false;
  }
  return true;
}

async function retire({ process }: Member, lost: Member): Promise<string> {
  const options = { requestId: 'retire', level: 'strong', timeoutMs: RETIRE_MS } as const;
  try {
    await process?.node.service.layout.retire(lost.storeName, options);
    return 'done';
  } catch (error) {
    if (error instanceof MeridianError) return error.code;
    throw error;
  }
}

/** Sometimes it reaches only one of the others at first, and that one may be behind. */
async function comeBack(
  cluster: SimulatedCluster,
  random: SeededRandom,
  nodes: readonly Member[],
  others: readonly Member[],
): Promise<void> {
  const { network, time } = cluster;
  const first = random.chance(0.5) ? random.pick(others) : undefined;
  for (const node of nodes) {
    for (const other of others) {
      if (first && other !== first) {
        network.cut(node.name, other.name);
        network.cut(other.name, node.name);
      } else network.fix(node.name, other.name);
    }
    if (!node.process) await cluster.start(node);
  }
  if (!first) return;
  await time.sleep(random.between(100, 3_000));
  network.heal();
}
