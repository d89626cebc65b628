// Validates the store history in a cluster file. Each store has the layout version in which it `joined` its region, and
// each entry of `formerStores` also the version in which it `left`.

import type { ConfigErrorFactory } from './setting-error.ts';

interface RegionStores {
  readonly nodes: readonly { readonly storeName: string; readonly joined: number }[];
  readonly formerStores: readonly { readonly name: string; readonly joined: number; readonly left: number }[];
}

/** The range of layout versions in which a store was in its region: from `joined` (inclusive) to `left` (exclusive). */
interface Membership {
  readonly name: string;
  readonly joined: number;
  readonly left: number;
  /** The entry's path in the cluster file, for error messages. */
  readonly at: string;
}

/**
 * Validates the current and former stores of each region: each left after it joined, and no layout version has
 * the same store twice. Throws the error that `errorAt` returns for the first violation.
 */
export function checkStoreHistory(regions: readonly RegionStores[], errorAt: ConfigErrorFactory): void {
  for (const [r, { nodes, formerStores }] of regions.entries()) {
    const currentMemberships = nodes.map(
      ({ storeName, joined }, n): Membership => ({
        name: storeName,
        joined,
        left: Infinity,
        at: `regions[${r}].nodes[${n}]`,
      }),
    );
    const formerMemberships = formerStores.map(
      (store, f): Membership => ({ ...store, at: `regions[${r}].formerStores[${f}]` }),
    );
    for (const [f, { name, joined, left, at }] of formerMemberships.entries()) {
      if (left <= joined) throw errorAt(`${at}.left`, `must be above 'joined', which is ${joined}, found ${left}`);
      const others = [...currentMemberships, ...formerMemberships.slice(0, f)].filter((other) => other.name === name);
      const overlapping = others.find((other) => joined < other.left && other.joined < left);
      if (!overlapping) continue;
      const version = Math.max(joined, overlapping.joined);
      throw errorAt(
        at,
        `${overlapping.at} has the store '${name}' in layout version ${version} too; if the store came back, its 'joined' must say when, and if it never left, delete this entry`,
      );
    }
  }
}
