import type { RegionName, StoreName } from '@meridian/core/base/ids';

/** Replicas on these stores, each in a region of the same name. */
export const replicasOn = (...stores: readonly string[]) =>
  stores.map((name) => ({ store: name as StoreName, region: name as RegionName }));
