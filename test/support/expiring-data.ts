import { randomBytes } from 'node:crypto';
import type { RecordKey } from '@meridian/core/base/ids';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { type Store, StoreFullError } from '@meridian/server/ports/store';

const EXPIRED_MS = 1_000;
const NOW_MS = 2_000;
const AT_ONCE = 20;
/** The store cannot compress it. */
const VALUE = randomBytes(20_000);

function write(store: Store, name: string, bytes: number, expiresAtMs: number | null): Promise<void> {
  const key = name as RecordKey;
  return store.update([key], ({ nextSequence }) => {
    const value = sibling(dot('us-1.a', nextSequence), 1, {
      body: bytes === 0 ? null : VALUE.subarray(0, bytes),
      expiresAtMs,
    });
    return { writes: [{ key, record: encodeRecord(record([value])) }], result: undefined };
  });
}

/** Removes dead rows until there are none. */
async function removeDead(store: Store): Promise<void> {
  let place: string | undefined;
  do {
    const { rows, next } = await store.deadRows(NOW_MS, place, { rowsMax: 200, bytesMax: 4_000_000 });
    const keys = rows.map(({ key }) => key);
    if (keys.length > 0)
      await store.update(keys, () => ({ writes: keys.map((key) => ({ key, record: null })), result: undefined }));
    place = next;
  } while (place !== undefined);
}

/** Fills the disk with expired values, then removes them. Others go on writing meanwhile. Returns how many values each round had room for. */
export async function fillAndRemove(store: Store, rounds: number): Promise<readonly number[]> {
  const filled: number[] = [];
  for (let round = 0; round < rounds; round++) {
    let count = 0;
    const fill = async (writer: number) => {
      for (;;) {
        const isFull = await write(store, `${round}-${writer}-${count}`, 20_000, EXPIRED_MS).then(
          () => false,
          (error: unknown) => {
            if (error instanceof StoreFullError) return true;
            throw error;
          },
        );
        if (isFull) return;
        count++;
      }
    };
    await Promise.all(Array.from({ length: AT_ONCE }, (_none, writer) => fill(writer)));
    filled.push(count);
    const removing = removeDead(store);
    const others = Array.from({ length: AT_ONCE }, (_none, writer) => write(store, `live-${writer}`, 20_000, null));
    await Promise.allSettled(others);
    await removing;
  }
  return filled;
}
