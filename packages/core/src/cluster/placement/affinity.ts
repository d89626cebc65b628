// Weighted rendezvous hashing: scores each store's affinity to each partition. A `Coroutine` is a generator that yields
// between steps, so that the caller can interleave other work.

import type { Coroutine } from '../../base/coroutine.ts';
import type { LayoutStore } from './layout.ts';
import { type Hash64, PARTITIONS } from './partition.ts';
import { capacityShares } from './token-counts.ts';

/**
 * The factor by which affinities (the scores of rendezvous hashing) are scaled before they are rounded to integers. Integers are used so
 * that sums are exact and equal on all machines.
 */
const AFFINITY_UNIT = 2 ** 30;

/**
 * Computes each store's *affinity* to each partition: a pseudo-random score. The store with the highest score wins the partition.
 *
 * This is weighted rendezvous hashing. Each store draws an exponentially distributed "wait" for each partition, and the smallest `wait /
 * capacity` gives the highest affinity. So a store's chance to win is proportional to its capacity. The affinity is
 * `sqrt(share / wait)`, where `share` is the store's fraction of the total capacity. The root does not change who wins.
 *
 * The waits are not drawn independently. Every store uses the same 1,024 values, shuffled by a generator seeded with its name. They are the
 * expected order statistics of an exponential distribution (Rényi: sums of 1 / (n - i)). Compared with independent draws, this halves the
 * variance of the stores' shares. It also needs no logarithm, whose last bit may differ between JavaScript engines.
 */
export function* computeAffinities(stores: readonly LayoutStore[], hash: Hash64): Coroutine<Float64Array[]> {
  const waits = new Float64Array(PARTITIONS);
  for (let at = 0, wait = 0; at < PARTITIONS; at++) waits[at] = wait += 1 / (PARTITIONS - at);
  const shares = capacityShares(stores);
  const affinitiesByStore: Float64Array[] = [];
  for (const [at, { name }] of stores.entries()) {
    const order = drawOrder(hash(`ring\0${name}`));
    const affinities = new Float64Array(PARTITIONS);
    for (let partition = 0; partition < PARTITIONS; partition++) {
      affinities[partition] = Math.round(AFFINITY_UNIT * Math.sqrt(shares[at]! / waits[order[partition]!]!));
    }
    affinitiesByStore.push(affinities);
    yield;
  }
  return affinitiesByStore;
}

const IN_ORDER = Uint16Array.from({ length: PARTITIONS }, (_none, at) => at);
/** How many outputs of the random generator are discarded at first, because they still correlate with the seed. */
const WARM_UP = 12;

/** A permutation of 0 to 1,023, by a Fisher-Yates shuffle with the generator sfc32 (Doty-Humphrey, PractRand). */
function drawOrder(seed: bigint): Uint16Array {
  const order = IN_ORDER.slice();
  let a = Number(seed & 0xffffffffn) | 0;
  let b = Number(seed >> 32n) | 0;
  let c = 0;
  for (let counter = 1, last = PARTITIONS - 1 + WARM_UP; last > 0; counter++, last--) {
    const random = (a + b + counter) | 0;
    a = b ^ (b >>> 9);
    b = (c + (c << 3)) | 0;
    c = (((c << 21) | (c >>> 11)) + random) | 0;
    if (last >= PARTITIONS) continue;
    const other = Math.floor(((random >>> 0) * (last + 1)) / 2 ** 32);
    const swapped = order[last]!;
    order[last] = order[other]!;
    order[other] = swapped;
  }
  return order;
}
