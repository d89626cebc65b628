import type { SeededRandom } from '../ports/seeded-random.ts';
import { SimulatedServer } from '../ports/simulated-database.ts';
import type { Fault, Run } from '../runner/parts.ts';

/** Nothing is lost in these failovers, so the checks excuse nothing. */
export function promotions({ cluster, tell }: Run, random: SeededRandom): Fault {
  let isOver = false;
  return {
    async run() {
      while (!isOver) {
        const { name, disk } = random.pick(cluster.members);
        if (disk instanceof SimulatedServer) {
          tell(`standby of ${name} is promoted`);
          disk.promote();
        }
        await cluster.time.sleep(random.between(200, 2_000));
      }
    },
    stop() {
      isOver = true;
    },
  };
}
