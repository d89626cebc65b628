import { MeridianError } from '@meridian/core/base/errors';
import { CHANGE_PHASES, type LayoutPhase } from '@meridian/core/cluster/placement/layout-phases';
import type { LayoutAction } from '@meridian/server/node/service/layout';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';

const STEER_MS = 4_000;

/**
 * An operator who pauses or cancels a change of the layout, in a random phase. `phase`: the furthest that any node knows of. Returns once
 * the change continues, or `isOver`.
 */
export async function steerAtRandom(
  cluster: SimulatedCluster,
  random: SeededRandom,
  tell: (line: string) => void,
  phase: () => LayoutPhase,
  isOver: () => boolean,
): Promise<void> {
  const isPaused = random.chance(0.3);
  const isCancelled = random.chance(0.4);
  const from = random.pick(CHANGE_PHASES);
  if (!isPaused && !isCancelled) return;
  const isReached = () => CHANGE_PHASES.indexOf(phase()) >= CHANGE_PHASES.indexOf(from);
  while (!isOver() && !isReached()) await cluster.time.sleep(20);
  await cluster.time.sleep(random.between(0, 1_000));
  const steer = async (action: LayoutAction): Promise<void> => {
    while (!isOver() && !(await isDone(cluster, random, tell, action))) await cluster.time.sleep(300);
  };
  if (isPaused) {
    await steer('pause');
    await cluster.time.sleep(random.between(0, 4_000));
  }
  if (isCancelled) {
    cluster.mayGoBack = true;
    await steer('cancel');
  }
  if (isPaused) await steer('resume');
}

/** Whether the request got a response. It may have taken effect in any case. */
async function isDone(
  { members, time }: SimulatedCluster,
  random: SeededRandom,
  tell: (line: string) => void,
  action: LayoutAction,
): Promise<boolean> {
  const { name, process } = random.pick(members);
  if (!process) return false;
  const steered = process.node.service.layout.steer(action, {
    requestId: 'steer',
    level: 'strong',
    timeoutMs: STEER_MS,
  });
  // A process that crashes never responds.
  const silence = time.sleep(2 * STEER_MS).then(() => undefined);
  const outcome = await Promise.race([steered, silence]).catch((error: unknown) => {
    if (error instanceof MeridianError) return error;
    throw error;
  });
  const isRejected = outcome instanceof MeridianError;
  tell(`${action} at ${name}: ${isRejected ? outcome.code : (outcome?.phase ?? 'no answer')}`);
  return isRejected ? outcome.code === 'LAYOUT_CONFLICT' : outcome !== undefined;
}
