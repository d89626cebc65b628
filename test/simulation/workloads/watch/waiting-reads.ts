import type { Member } from '../../cluster/member.ts';
import type { SimulatedCluster } from '../../cluster/simulated-cluster.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';
import { watchBroken } from './watcher-copy.ts';

const OPTIONS = { requestId: 'wait', level: 'eventual', isDefaultLevel: true, timeoutMs: 2_000 } as const;
const WAIT_MS = 8_000;
/** Several trips between regions, and less than the pause after which a waiting read looks again by itself. */
const WAKES_WITHIN_MS = 3_000;

/** In a healthy cluster, a read that waits for a new key must return soon after it was written, before, while or after the read began. */
export async function checkWaitingRead(
  { members, time }: SimulatedCluster,
  random: SeededRandom,
  namespace: string,
  write: (member: Member, key: string) => Promise<void>,
): Promise<void> {
  const key = `waited/${Math.round(time.nowMs)}`;
  const { watches } = random.pick(members).process!.node.service;
  const waiting = {
    waitMs: WAIT_MS,
    isNewToClient: ({ values }: { readonly values: readonly unknown[] }) => values.length > 0,
    reidentify: () => ({ checkAhead: () => undefined }),
    ended: new Promise<void>(() => undefined),
  };
  const reading = time.sleep(200).then(() => watches.readWhenChanged(namespace, key, waiting, OPTIONS));
  await time.sleep(random.between(0, 1_500));
  await write(random.pick(members), key);
  const writtenAtMs = time.nowMs;
  const response = await reading;
  if (!waiting.isNewToClient(response) || time.nowMs - writtenAtMs > WAKES_WITHIN_MS)
    throw watchBroken(`a read that waited for ${key} was not woken by its write`);
}
