import type { SimulatedNamespace } from '../targets.ts';

export interface CompanyNamespace extends SimulatedNamespace {
  readonly defaultTtlSeconds?: number;
  readonly quotaBytes?: number;
}

const EVERYWHERE = { placement: 'all', conflict: 'siblings', mode: 'eventual' } as const;
/** The third region has no replica, so its nodes forward. */
const TWO_REGIONS = { 'us-east': 1, 'eu-central': 1 };

/** Each has one client, which sends one request at a time. */
export const NAMESPACES: readonly CompanyNamespace[] = [
  { ...EVERYWHERE, name: 'default' },
  { ...EVERYWHERE, name: 'second' },
  { ...EVERYWHERE, name: 'third' },
  { ...EVERYWHERE, name: 'last', conflict: 'lww' },
  { ...EVERYWHERE, name: 'pair', placement: TWO_REGIONS },
  { ...EVERYWHERE, name: 'last-pair', conflict: 'lww', placement: TWO_REGIONS, defaultTtlSeconds: 4 },
  { ...EVERYWHERE, name: 'brief', defaultTtlSeconds: 2 },
  { ...EVERYWHERE, name: 'small', quotaBytes: 600 },
  { ...EVERYWHERE, name: 'exact', mode: 'strong' },
  { ...EVERYWHERE, name: 'duo', mode: 'strong', placement: TWO_REGIONS, defaultTtlSeconds: 4 },
];

export function defaultTtlMsOf({ defaultTtlSeconds = Number.POSITIVE_INFINITY }: CompanyNamespace): number {
  return defaultTtlSeconds * 1_000;
}
