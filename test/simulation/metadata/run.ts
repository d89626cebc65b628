import { majoritySize } from '@meridian/core/cluster/placement/by-distance';
import { optionsOf, type Regions } from '@meridian/server/node/cluster.testing';
import { Operator } from '../changes/operator.ts';
import { endRun } from '../ending/end-run.ts';
import type { Outcome } from '../kinds.ts';
import { Administrator, WITH_TOKENS } from './administrator.ts';
import { VoterSteps } from './voter-steps.ts';

const STEPS = 5;
/** By then every store has the last change of the metadata on its disk. */
const SPREAD_MS = 8_000;
const SHAPES: readonly Regions[] = [
  { us: 2, eu: 1, ap: 1 },
  { us: 4, eu: 1, ap: 1 },
  { us: 1, eu: 1, ap: 1 },
  { us: 3, eu: 2, ap: 1 },
];

/**
 * An operator changes which stores vote, and regions and disks are lost, while an administrator keeps changing the metadata.
 * No acknowledged change may be undone, and with balanced voters the loss of a region blocks none.
 */
export async function runSeed(seed: number): Promise<Outcome> {
  const operator = new Operator(SHAPES[seed % SHAPES.length]!, seed);
  operator.isTroubled = seed % 3 !== 0;
  operator.cluster.simulated.accessRules = WITH_TOKENS;
  const administrator = new Administrator(operator);
  const counts: Record<string, number> = {};
  const failure = await operator.failureOf({ us: 1, eu: 1, ap: 1 }, () => takeSteps(operator, administrator, counts));
  return { failure, counts: { ...counts, acknowledged: administrator.acknowledged } };
}

async function takeSteps(operator: Operator, administrator: Administrator, counts: Record<string, number>) {
  const { cluster, random } = operator;
  const steps = new VoterSteps(operator, administrator);
  const check = async (): Promise<void> => {
    await operator.settle();
    await operator.wait(SPREAD_MS);
    const nodes = cluster.simulated.alive.map(({ name }) => name);
    administrator.check(nodes);
    await restartInIsolation(operator, random.pick(nodes), (node) => administrator.check([node]));
  };
  for (let left = STEPS; left > 0; left--) {
    steps.takeSnapshots();
    const [name, take] = random.pick(steps.possible);
    counts[name] = (counts[name] ?? 0) + 1;
    await administrator.during(() => operator.wait(2_000).then(take));
    await (random.chance(0.3) ? check() : operator.settle());
  }
  await steps.bringBack();
  await check();
  if (random.chance(0.25)) await loseMostVoters(operator).then(check);
  await endRun(cluster.simulated, random);
}

/** The node then knows only what its own disk has. */
async function restartInIsolation(operator: Operator, node: string, look: (node: string) => void): Promise<void> {
  const { cluster } = operator;
  operator.tell(`${node} restarts in isolation`);
  cluster.crash(node);
  for (const { name } of cluster.simulated.members) if (name !== node) cluster.split(node, name);
  await cluster.start(node);
  look(node);
  cluster.heal();
  await operator.settle();
}

/** The loss must be reported. The other stores have all changes, so here it undoes none. */
async function loseMostVoters(operator: Operator): Promise<void> {
  const { cluster, random } = operator;
  const { voters } = await operator.node.service.layout.agreed(optionsOf());
  const lost = random.shuffled(voters).slice(0, majoritySize(voters.length));
  operator.tell(`${lost.join(', ')} get new disks`);
  for (const store of lost) cluster.wipe(store);
  for (const store of lost) await cluster.start(store);
  await operator.until('a report of the loss', () =>
    cluster.simulated.alive.every(({ process }) => process!.node.metrics().openLosses > 0),
  );
  await operator.acceptLoss();
}
