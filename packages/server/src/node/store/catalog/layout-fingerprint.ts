import { layoutFingerprint, type PlacedRegion } from '@meridian/core/cluster/placement/layout';
import type { Hashes } from '../../../ports/hash.ts';

/** Caches the fingerprint of each list of regions, because the same fingerprints are needed on every tick. */
const fingerprints = new WeakMap<readonly PlacedRegion[], number>();

/** A 32-bit hash of the way in which these regions place keys. */
export function fingerprintOfRegions(regions: readonly PlacedRegion[], hashes: Hashes): number {
  const fingerprint =
    fingerprints.get(regions) ?? Number(BigInt.asUintN(32, hashes.text(layoutFingerprint({ regions }))));
  fingerprints.set(regions, fingerprint);
  return fingerprint;
}
