/** The distributions by which YCSB chooses records. Each maps `draw`, a random number in [0, 1), to a record's index, counted from 0. */

/** The record of rank n is chosen in proportion to 1 / n^SKEW. */
const SKEW = 0.99;
/** As in YCSB, this many ranks are hashed onto the records, so the most popular record gets about 4% of the draws in a set of any size. */
const SCATTERED_RANKS = 1e10;
const TERMS_SUMMED = 32;

const firstSums = [0];
for (let rank = 1; rank <= TERMS_SUMMED; rank++) firstSums.push((firstSums.at(-1) as number) + rank ** -SKEW);

/** The sum of 1 / n^SKEW for n from 1 to `count`. An integral approximates all but the first terms, so this takes constant time. */
export function zeta(count: number): number {
  if (count <= TERMS_SUMMED) return firstSums[count] as number;
  const rest = ((count + 0.5) ** (1 - SKEW) - (TERMS_SUMMED + 0.5) ** (1 - SKEW)) / (1 - SKEW);
  return zeta(TERMS_SUMMED) + rest;
}

/** Rank 0 is the most popular. The method is that of Gray et al., "Quickly Generating Billion-Record Synthetic Databases" (1994). */
function zipfianRank(count: number, draw: number): number {
  const sum = zeta(count);
  if (draw * sum < 1) return 0;
  if (draw * sum < zeta(2)) return 1;
  const eta = (1 - (2 / count) ** (1 - SKEW)) / (1 - zeta(2) / sum);
  return Math.min(count - 1, Math.floor(count * (1 - eta * (1 - draw)) ** (1 / (1 - SKEW))));
}

/** Chooses one of `count` records, so that a few records are popular, and these are scattered over the whole range. */
export function chooseZipfianRecord(count: number, draw: number): number {
  return hashUint32(zipfianRank(SCATTERED_RANKS, draw)) % count;
}

/** Chooses one of `count` records, so that the newest record is the most popular, and popularity falls with age. */
export function chooseRecentRecord(count: number, draw: number): number {
  return count - 1 - zipfianRank(count, draw);
}

/** Hashes the lowest 32 bits of a number. Each step is reversible, so different 32-bit inputs never collide. */
export function hashUint32(number: number): number {
  let bits = Math.imul(number + 1, 0x9e3779b1);
  bits = Math.imul(bits ^ (bits >>> 15), 0x85ebca6b);
  return (bits ^ (bits >>> 13)) >>> 0;
}
