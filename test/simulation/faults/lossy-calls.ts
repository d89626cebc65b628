import { kindOf } from '@meridian/core/protocol/wire';
import type { SeededRandom } from '../ports/seeded-random.ts';
import type { Fault, Run } from '../runner/parts.ts';

/** Loses and delays single calls and replies while their connections stay up, so that rounds and transactions are torn again and again. */
export function lossyCalls({ cluster: { network, time } }: Run, random: SeededRandom): Fault {
  const [loss, delays, delayMs] = [random.pick([0, 0.03, 0.1]), random.pick([0.05, 0.2]), random.pick([400, 2_000])];
  // Nodes that hear of no commits must find them out, and do not meet at one node.
  const hasNotices = random.chance(0.3);
  const send = network.send.bind(network);
  return {
    async run() {
      network.send = (from, to, message) => {
        const kind = kindOf(message);
        if (kind !== 'request' && kind !== 'response' && kind !== 'decided') return send(from, to, message);
        if (random.chance(loss) || (kind === 'decided' && !hasNotices)) return true;
        if (!random.chance(delays)) return send(from, to, message);
        void time.sleep(random.between(0, delayMs)).then(() => send(from, to, message));
        return true;
      };
    },
    stop() {
      network.send = send;
    },
  };
}
