import type { RecordKey, StoreId } from '@meridian/core/base/ids';
import { type BatchedUpdate, CommitBatch } from '@meridian/server/adapters/commit-batch';
import type { SharedDatabase, SharedState } from '@meridian/server/adapters/shared-store/shared-database';
import type { RecordWrite, TransactionRef } from '@meridian/server/ports/store';

/** What a reader passes as its latest transaction if it has seen none. */
export const NOTHING_SEEN: TransactionRef = { id: '' as StoreId, version: 0, transaction: '' };

type Look = (at: number) => string | undefined;

/**
 * Runs one transaction that writes the results of `make` for the found texts. `undefined` keeps the value of a key, and
 * `null` deletes it.
 */
export function change(
  database: SharedDatabase,
  keys: readonly string[],
  make: (found: Look, at: number) => string | null | undefined,
): Promise<SharedState> {
  const asked = keys as readonly RecordKey[];
  return database.transact(
    asked,
    (transaction) => {
      const batch = new CommitBatch(transaction, transaction.state);
      const request: BatchedUpdate = {
        keys: asked,
        decide: (view) => {
          const found: Look = (at) => text(view.record(at));
          const writes: RecordWrite[] = [];
          asked.forEach((key, at) => {
            const made = make(found, at);
            if (made !== undefined) writes.push({ key, record: made === null ? null : new TextEncoder().encode(made) });
          });
          return { writes, result: undefined };
        },
        amend: undefined,
        result: undefined,
        hasFailed: false,
        onlyRemoves: false,
      };
      batch.run(request);
      if (request.hasFailed) throw request.result;
      return batch.changes();
    },
    () => NOTHING_SEEN,
  );
}

export function put(database: SharedDatabase, key: string, value: string): Promise<SharedState> {
  return change(database, [key], () => value);
}

export async function read(database: SharedDatabase, key: string): Promise<string | undefined> {
  return text((await database.get([key as RecordKey], NOTHING_SEEN)).rows.get(key as RecordKey)?.record);
}

/** Adds a word to the list under a key. The list shows if an append was applied twice or not at all. */
export function append(database: SharedDatabase, key: string, word: string): Promise<SharedState> {
  return change(database, [key], (found) => [...wordsIn(found(0)), word].join(' '));
}

export function wordsIn(list: string | undefined): string[] {
  return list === undefined ? [] : list.split(' ');
}

function text(record: Uint8Array | undefined): string | undefined {
  return record === undefined ? undefined : new TextDecoder().decode(record);
}
