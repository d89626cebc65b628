import type { SimulatedNamespace } from '../../cluster/targets.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';

export interface MixedNamespace extends SimulatedNamespace {
  readonly defaultTtlSeconds?: number;
  readonly quotaBytes?: number;
}

const EVERYWHERE = { placement: 'all', conflict: 'siblings', mode: 'eventual' } as const;
/** The third region has no replica, so its nodes forward. */
const twoRegions = () => ({ 'us-east': 1, 'eu-central': 1 });

const EVENTUAL: readonly MixedNamespace[] = [
  { ...EVERYWHERE, name: 'mixed' },
  { ...EVERYWHERE, name: 'mixed-too' },
  { ...EVERYWHERE, name: 'mixed-last', conflict: 'lww' },
  { ...EVERYWHERE, name: 'mixed-brief', defaultTtlSeconds: 2 },
  { ...EVERYWHERE, name: 'mixed-small', quotaBytes: 600 },
];
const FORWARDED: readonly MixedNamespace[] = [
  { ...EVERYWHERE, name: 'mixed-pair', placement: twoRegions() },
  { ...EVERYWHERE, name: 'mixed-last-pair', conflict: 'lww', placement: twoRegions(), defaultTtlSeconds: 4 },
];
const STRONG: readonly MixedNamespace[] = [
  { ...EVERYWHERE, name: 'mixed-exact', mode: 'strong' },
  { ...EVERYWHERE, name: 'mixed-duo', mode: 'strong', placement: twoRegions(), defaultTtlSeconds: 4 },
];

/** The namespaces of one run. Each has one client, which sends one request at a time. */
export function someNamespaces(random: SeededRandom): readonly MixedNamespace[] {
  return [...random.shuffled(EVENTUAL).slice(0, 2), random.pick(FORWARDED), random.pick(STRONG)];
}

export function defaultTtlMsOf({ defaultTtlSeconds = Number.POSITIVE_INFINITY }: MixedNamespace): number {
  return defaultTtlSeconds * 1_000;
}
