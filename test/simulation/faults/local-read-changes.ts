import { Requests } from '../cluster/requests.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';
import type { Fault, Run } from '../runner/parts.ts';

/** `home` comes most often, so that it follows and precedes each of the others. */
const SETTINGS = ['home', 'home', 'home', 'all', 'all', 'none'] as const;

/**
 * Changes `localReads` of the strong namespaces while clients use them. Nodes learn of it at different times, and leases outlast it.
 */
export function localReadChanges({ cluster, trace, tell, workloads }: Run, random: SeededRandom): Fault {
  const strong = workloads.flatMap(({ namespaces }) => namespaces).filter(({ mode }) => mode === 'strong');
  const requests = new Requests(cluster, trace);
  let isOver = false;

  async function change(name: string, localReads: (typeof SETTINGS)[number]): Promise<boolean> {
    const member = random.pick(cluster.inUse);
    const outcome = await requests.ask(member, ({ service }) =>
      service.namespaces.put(name, { localReads }, requests.options('strong')),
    );
    tell(
      `localReads of ${name} to ${localReads} at ${member.name}: ${'code' in outcome ? outcome.code : outcome.kind}`,
    );
    return outcome.kind === 'answered';
  }

  return {
    async run() {
      for (let restMs = 0; strong.length > 0;) {
        await cluster.time.sleep(random.between(100, 500 + restMs));
        if (isOver) return;
        const setting = random.pick(SETTINGS);
        cluster.localReads?.onSetting(undefined);
        const changed = await Promise.all(strong.map(({ name }) => change(name, setting)));
        if (!changed.includes(false)) cluster.localReads?.onSetting(setting);
        // Some changes come before the leases of the last one have begun, or before those of the one before have ended.
        restMs = changed.includes(false) ? 0 : random.pick(setting === 'home' ? [1_000, 8_000, 8_000] : [0, 4_000]);
      }
    },
    stop() {
      isOver = true;
    },
  };
}
