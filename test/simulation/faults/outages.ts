import type { Member } from '../cluster/member.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';
import type { Fault, Run } from '../runner/parts.ts';

/** The longest times of a quick restart, which peers may not notice, of a reboot, and of a repair. */
const DOWN_MS_MAX = [300, 4_000, 12_000];
/** The share of the outages that take a node of each region. */
const IN_EACH_REGION_SHARE = 0.25;

/** Keeps some node down at all times, as in a large cluster: the next nodes crash before the previous ones restart. */
export function outages({ cluster, tell }: Run, random: SeededRandom): Fault {
  const { promise: stopped, resolve: endWait } = Promise.withResolvers<void>();
  let down: readonly Member[] = [];
  let isOver = false;

  const drawNext = (): readonly Member[] => {
    const running = random.shuffled(cluster.alive);
    if (!random.chance(IN_EACH_REGION_SHARE)) return running.slice(0, 1);
    return [...new Map(running.map((member) => [member.region, member])).values()];
  };
  const restart = async (member: Member): Promise<void> => {
    if (member.process) return;
    tell(`restart ${member.name}`);
    await cluster.start(member);
  };

  return {
    async run() {
      while (!isOver) {
        const previous = down;
        down = drawNext();
        for (const member of down) {
          tell(`crash ${member.name}`);
          cluster.crash(member);
        }
        await Promise.all(previous.filter((member) => !down.includes(member)).map(restart));
        await Promise.race([cluster.time.sleep(random.between(50, random.pick(DOWN_MS_MAX))), stopped]);
      }
    },
    async stop() {
      isOver = true;
      endWait();
      await Promise.all(down.map(restart));
    },
  };
}
