import type { SeededRandom } from '../ports/seeded-random.ts';
import type { Fault, Run } from '../runner/parts.ts';

/** Puts one machine after the other to sleep. What was sent to it meanwhile often comes only a while after it has woken. */
export function sleeps({ cluster, tell }: Run, random: SeededRandom): Fault {
  const { promise: stopped, resolve: wakeAll } = Promise.withResolvers<void>();
  const wait = (ms: number): Promise<void> => Promise.race([cluster.time.sleep(ms), stopped]);
  let isOver = false;

  return {
    async run() {
      for (;;) {
        await wait(random.between(500, 5_000));
        if (isOver) return;
        const member = random.pick(cluster.members);
        if (!member.process || member.process.clock.isPaused) continue;
        const [ms, lateMs] = [random.between(100, random.pick([2_000, 12_000])), random.pick([0, 300, 1_500])];
        tell(`${member.name} sleeps for ${Math.round(ms)} ms, and gets no packets for ${lateMs} ms more`);
        await cluster.suspendDuring(member, () => wait(ms), lateMs);
      }
    },
    stop() {
      isOver = true;
      wakeAll();
    },
  };
}
