import type { RecordKey } from '@meridian/core/base/ids';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import type { RecordWrite, Store } from '@meridian/server/ports/store';
import { SeededRandom } from '../simulation/ports/seeded-random.ts';

export const WRITERS = Array.from({ length: 12 }, (_none, writer) => writer);
const KEYS_EACH = 12;
const BYTES_MAX = [50, 500, 3_000];
/** Longer than a segment of the log, if that is as short as in tests of segment rotation. */
const LONG_BYTES = 70_000;
const EXPIRES_AT_MS = 1_000;

const captionOf = (writer: number): string => `writer-${writer}`;

/** The number of the last update that a store has of a writer. */
export function numberIn(store: Store, writer: number): number {
  return Number(store.metadataEntry(captionOf(writer)) ?? 0);
}

/** An update is the same each time, so a test knows from its number what a store must hold. Writers share no keys. */
function updateOf(writer: number, number: number): readonly RecordWrite[] {
  const random = new SeededRandom(writer * 1_000_000 + number);
  const first = random.below(KEYS_EACH);
  return Array.from({ length: 1 + random.below(3) }, (_none, at) => ({
    key: `writer-${writer}-${(first + at) % KEYS_EACH}` as RecordKey,
    record: random.chance(0.3) ? null : recordOf(random, number),
  }));
}

function recordOf(random: SeededRandom, number: number): Uint8Array {
  const bytes = random.chance(0.005) ? LONG_BYTES : random.below(random.pick(BYTES_MAX));
  const changes = {
    body: random.chance(0.1) ? null : new Uint8Array(bytes).fill(number),
    expiresAtMs: random.chance(0.3) ? EXPIRES_AT_MS : null,
  };
  return encodeRecord(record([sibling(dot('us-1.a', number), 1, changes)]));
}

/** What a writer's updates leave, up to this number. */
export function rowsOf(writer: number, upTo: number): ReadonlyMap<RecordKey, Uint8Array> {
  const last = new Map<RecordKey, Uint8Array | null>();
  for (let number = upTo; number > 0 && last.size < KEYS_EACH; number--)
    for (const { key, record: bytes } of updateOf(writer, number)) if (!last.has(key)) last.set(key, bytes);
  return new Map([...last].flatMap(([key, bytes]) => (bytes ? [[key, bytes]] : [])));
}

/** Each writer makes so many updates, one after another. Reports each that was acknowledged. */
export async function makeUpdates(store: Store, each: number, report: (acknowledged: string) => void): Promise<void> {
  const update = async (writer: number): Promise<void> => {
    for (let count = 0; count < each; count++) {
      const number = numberIn(store, writer) + 1;
      const writes = updateOf(writer, number);
      const metadataEntries = new Map([[captionOf(writer), String(number)]]);
      await store.update(
        writes.map(({ key }) => key),
        () => ({ writes, metadataEntries, result: undefined }),
      );
      report(`${writer} ${number} ${store.sequence}`);
    }
  };
  await Promise.all(WRITERS.map(update));
}
