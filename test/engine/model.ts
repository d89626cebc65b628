import type { RecordKey, Sequence } from '@meridian/core/base/ids';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { SeededRandom } from '../simulation/ports/seeded-random.ts';

/** They hold about 25 MB. LevelDB's first sorted level has room for 10 MB, so tables keep moving down. */
export const KEYS = Array.from({ length: 900 }, (_, at) => `key:${String(at).padStart(4, '0')}` as RecordKey);
const VALUE_BYTES_MAX = 400_000;
const NOISE = new SeededRandom(1).bytes(2 * VALUE_BYTES_MAX);

/** One row that was written. A moment is the number of updates that have been made. */
export interface Version {
  readonly key: RecordKey;
  readonly sequence: Sequence;
  readonly bytes: number;
  readonly expiresAtMs: number | null;
  readonly from: number;
  /** The moment at which it was replaced or removed. */
  until: number;
}

export function recordOf({ sequence, bytes, expiresAtMs }: Version): Uint8Array {
  const body = NOISE.subarray(sequence % VALUE_BYTES_MAX).subarray(0, bytes);
  return encodeRecord(record([sibling(dot('us-1.a', sequence), 1, { body, expiresAtMs })]));
}

/** A plain map that remembers its past. The seed fixes all updates, so a process can rebuild it after a kill. */
export class Model {
  readonly #random: SeededRandom;
  readonly #versions = new Map(KEYS.map((key) => [key, [] as Version[]]));
  #sequence = 0;
  /** The moment of the last update that was drawn. */
  latest = 0;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
  }

  /** Draws the next update, and returns the keys that it writes or removes. */
  advance(): readonly RecordKey[] {
    const random = this.#random;
    const from = ++this.latest;
    const keys = new Set(Array.from({ length: 1 + random.below(6) }, () => random.pick(KEYS)));
    for (const key of keys) {
      const before = this.get(key, from);
      if (before) before.until = from;
      if (random.chance(0.2)) continue;
      const bytes = 1 + random.below(random.chance(0.12) ? VALUE_BYTES_MAX : random.pick([200, 50_000]));
      const expiresAtMs = random.chance(0.3) ? 1 + random.below(1_000) : null;
      const sequence = ++this.#sequence as Sequence;
      this.#versions.get(key)?.push({ key, sequence, bytes, expiresAtMs, from, until: Number.POSITIVE_INFINITY });
    }
    return [...keys];
  }

  get(key: RecordKey, moment: number): Version | undefined {
    const version = this.#versions.get(key)?.findLast(({ from }) => from <= moment);
    return version && moment < version.until ? version : undefined;
  }

  /** In the order of the keys. */
  rows(moment: number): Version[] {
    return KEYS.flatMap((key) => this.get(key, moment) ?? []);
  }
}
