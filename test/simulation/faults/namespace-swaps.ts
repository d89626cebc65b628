import type { SeededRandom } from '../ports/seeded-random.ts';
import type { Fault, Run } from '../runner/parts.ts';
import { askedSettings } from '../runner/placements.ts';

const OPTIONS = { requestId: 'swap', level: 'quorum', timeoutMs: 10_000 } as const;
const PAUSE_MS = [3_000, 12_000] as const;

/** Changes how a namespace resolves conflicts, or, as a restore does, puts another one in its place and perhaps the old one back. */
export function namespaceSwaps({ cluster, workloads, tell }: Run, random: SeededRandom): Fault {
  let swapping: Promise<void> | undefined;
  const swap = async (): Promise<void> => {
    const swapped = random.pick(workloads.flatMap(({ namespaces }) => namespaces));
    const [{ name }, settings] = [swapped, askedSettings(cluster, swapped)];
    const { namespaces, drops } = cluster.members[0]!.process!.node.service;
    await cluster.time.sleep(random.between(...PAUSE_MS));
    tell(`${name} is swapped`);
    if (settings.mode === 'eventual' && random.chance(0.3)) {
      await namespaces.put(name, { conflict: settings.conflict === 'lww' ? 'siblings' : 'lww' }, OPTIONS);
      return;
    }
    await drops.drop(name, OPTIONS);
    await namespaces.put(name, settings, OPTIONS);
    await cluster.time.sleep(random.between(...PAUSE_MS));
    if (random.chance(0.5)) await drops.replace(name, undefined, OPTIONS);
  };
  return { run: () => (swapping = swap()), stop: () => swapping };
}
