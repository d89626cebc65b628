import type { SeededRandom } from '../ports/seeded-random.ts';
import type { Fault, Run } from '../runner/parts.ts';

const [HELD_MS_MIN, HELD_MS_MAX] = [200, 30_000];

/**
 * Holds single messages for long while others pass, and now and then one lane of one direction, as TCP does after lost packets. Their
 * connections stay up. What is still held arrives when the faults end.
 */
export function heldMessages({ cluster, tell }: Run, random: SeededRandom): Fault {
  const { network, time } = cluster;
  const [ofCalls, ofOthers] = [random.pick([0.005, 0.02, 0.1]), random.pick([0, 0.005, 0.02])];
  const { promise: stopped, resolve: release } = Promise.withResolvers<void>();
  const lanes = new Map<string, Promise<void>>();
  let isOver = false;

  const hold = (what: string): Promise<void> => {
    // Each order of magnitude is as likely as the next.
    const ms = Math.round(HELD_MS_MIN * (HELD_MS_MAX / HELD_MS_MIN) ** random.between(0, 1));
    tell(`${what} is held for ${ms} ms`);
    return Promise.race([time.sleep(ms), stopped]);
  };

  return {
    async run() {
      network.heldUntil = (from, to, message, lane) => {
        const isOfCall = message.kind === 'request' || message.kind === 'response';
        return (
          lanes.get(`${from}>${to} ${lane}`) ??
          (random.chance(isOfCall ? ofCalls : ofOthers)
            ? hold(`the message ${from}>${to} ${message.kind}${isOfCall ? ` ${message.id}` : ''}`)
            : undefined)
        );
      };
      for (;;) {
        await time.sleep(random.between(500, 6_000));
        if (isOver) return;
        const [from, to] = random.shuffled(cluster.members).map(({ name }) => name);
        const lane = `${from}>${to} ${random.pick(['urgent', 'bulk'])}`;
        lanes.set(lane, hold(`the lane ${lane}`));
        await lanes.get(lane);
        lanes.delete(lane);
      }
    },
    stop() {
      isOver = true;
      network.heldUntil = () => undefined;
      release();
    },
  };
}
