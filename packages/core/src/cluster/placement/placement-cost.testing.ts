import type { Region, RoundTrips } from './placement-cost.ts';

const RTT_MS: Readonly<Record<string, number>> = {
  'eu|us': 90,
  'ap|us': 165,
  'ap|eu': 230,
  'sa|us': 115,
  'eu|sa': 205,
  'ap|sa': 260,
  'au|us': 200,
  'au|eu': 250,
  'ap|au': 105,
  'au|sa': 310,
};

/** Between Washington (us), Frankfurt (eu), Tokyo (ap), São Paulo (sa) and Sydney (au). */
export const worldRttMs: RoundTrips = (one, other) => RTT_MS[[one, other].sort().join('|')];

/** Regions with these numbers of stores. */
export function regionsWith(stores: Readonly<Record<string, number>>): readonly Region[] {
  return Object.entries(stores).map(([name, length]) => ({ name, stores: Array.from({ length }) }));
}
