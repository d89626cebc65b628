// A backup has one *copy* per store. A restore numbers the copies, and merges their rows into one row per key.
// The merged row does not show which copies had the key, and a key's absence from a copy can mean that it was deleted.
// So the restore also keeps a *holding* per copy and key, which says what that copy had.

import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { endOfNamespace, type NamespaceId, type RecordKey, recordKey } from '@meridian/core/base/ids';
import {
  decodeBallots,
  decodeRegister,
  encodeRegister,
  isRegisterBytes,
} from '@meridian/core/consensus/codec/register-codec';
import { compareBallots } from '@meridian/core/consensus/paxos/ballot';
import { decodeRecord, encodeRecord } from '@meridian/core/record/codec/record-codec';
import { mergeRecords } from '@meridian/core/record/merge/merge';
import { LevelHandle } from '../../adapters/leveldb/level-handle.ts';

export const BATCH_ROWS_MAX = 2_000;
/** With larger buffers and files than the defaults, LevelDB has less write amplification. */
const LEVEL_OPTIONS = { writeBufferSize: 32 * 1024 * 1024, maxFileSize: 16 * 1024 * 1024 };

export type KeyedRow = readonly [RecordKey, Uint8Array];

/**
 * What a copy has for a key. One of:
 * - an intact row, which was backed up at `atMs`
 * - a register that has accepted nothing, and has only promised a Paxos ballot whose round is `promised`
 * - a row that cannot be decoded
 */
export type CopyHolding = { readonly atMs: number } | { readonly promised: number } | { readonly isCorrupt: true };

export interface CopiedRow {
  readonly key: RecordKey;
  /** The encoded record or register. `undefined` if there is nothing to merge: only a promise, or a corrupt row. */
  readonly record: Uint8Array | undefined;
  readonly holding: CopyHolding;
}

/** The LevelDB key of a `CopyHolding`. It cannot collide with a row, because no namespace id starts with U+0001. */
const holdingKey = (copy: number, key: RecordKey): string => `\u0001${copy} ${key}`;

/** Where the last known row of a deleted key is kept. No namespace id starts with U+0002 either. */
export const deletedRowKey = (key: RecordKey): RecordKey => `\u0002${key}` as RecordKey;

/**
 * Keeps the merged rows and the holdings in a temporary LevelDB, so that a large backup takes no more memory than a
 * small one. `close` removes the database.
 */
export class RowTable {
  readonly #directory: string;
  readonly #level: LevelHandle;

  private constructor(directory: string, level: LevelHandle) {
    this.#directory = directory;
    this.#level = level;
  }

  static async open(parentDirectory: string): Promise<RowTable> {
    const directory = await mkdtemp(join(parentDirectory, 'meridian-restore-'));
    const level = await LevelHandle.open(directory, LEVEL_OPTIONS).catch(async (error: unknown) => {
      await rm(directory, { recursive: true, force: true });
      throw error;
    });
    return new RowTable(directory, level);
  }

  /** Merges rows of the copy with this number into the table, as a replica would. */
  async merge(copy: number, incomingRows: readonly CopiedRow[]): Promise<void> {
    for (let from = 0; from < incomingRows.length; from += BATCH_ROWS_MAX) {
      const rows = incomingRows.slice(from, from + BATCH_ROWS_MAX);
      const found = await this.get(rows.map(({ key }) => key));
      const changedRows = new Map<string, Uint8Array | undefined>();
      const encodedHoldings = new Map<CopyHolding, Uint8Array>();
      for (const [at, { key, record, holding }] of rows.entries()) {
        const existingRow = changedRows.get(key) ?? found[at];
        const merged = record ? mergeEncodedRows(existingRow, record) : existingRow;
        // Replicas mostly hold the same rows, so most rows of an additional store need not be rewritten.
        if (merged !== existingRow) changedRows.set(key, merged);
        if (!encodedHoldings.has(holding)) encodedHoldings.set(holding, Buffer.from(JSON.stringify(holding)));
        changedRows.set(holdingKey(copy, key), encodedHoldings.get(holding));
      }
      await this.replace(changedRows);
    }
  }

  /** `undefined` removes a row. */
  async replace(rows: ReadonlyMap<string, Uint8Array | undefined>): Promise<void> {
    if (rows.size === 0) return;
    const batch = this.#level.batch();
    for (const [key, bytes] of rows) {
      if (bytes) batch.put(key, bytes);
      else batch.del(key);
    }
    await batch.write({ sync: false });
  }

  get(keys: RecordKey[]): Promise<readonly (Uint8Array | undefined)[]> {
    return this.#level.getMany(keys);
  }

  async holdings(copy: number, keys: readonly RecordKey[]): Promise<readonly (CopyHolding | undefined)[]> {
    const found = await this.#level.getMany(keys.map((key) => holdingKey(copy, key)));
    return found.map((bytes) => bytes && (JSON.parse(Buffer.from(bytes).toString()) as CopyHolding));
  }

  /** Yields a namespace's rows in key order. No cursor stays open between two pages, so the caller may replace rows. */
  async *pages(id: NamespaceId): AsyncGenerator<readonly KeyedRow[]> {
    for (let from: string = recordKey(id, ''); ;) {
      const [cursor] = this.#level.openCursors({ gte: from, lt: endOfNamespace(id) });
      const page = (await cursor.nextv(BATCH_ROWS_MAX).finally(() => cursor.close())) as [RecordKey, Buffer][];
      const last = page.at(-1);
      if (!last) return;
      yield page;
      from = `${last[0]}\0`;
    }
  }

  async close(): Promise<void> {
    await this.#level.close();
    await rm(this.#directory, { recursive: true, force: true });
  }
}

/** Merges two encoded rows of one key. Returns `existingRow` itself if `incoming` adds nothing. */
export function mergeEncodedRows(existingRow: Uint8Array | undefined, incoming: Uint8Array): Uint8Array {
  if (!existingRow) return incoming;
  if (isRegisterBytes(incoming))
    return isNewer(incoming, existingRow) ? inheritTombstone(existingRow, incoming) : existingRow;
  const { changed, equalsIncoming, record } = mergeRecords(decodeRecord(existingRow), decodeRecord(incoming));
  if (!changed) return existingRow;
  return equalsIncoming ? incoming : encodeRecord(record);
}

/**
 * Of two replicas' states of a register, the one with the higher accepted ballot wins. If consensus had chosen
 * a value, the winner holds this value or a later proposal.
 */
function isNewer(register: Uint8Array, other: Uint8Array): boolean {
  const [one, two] = [register, other].map((bytes) => decodeBallots(bytes).accepted);
  return one !== undefined && (two === undefined || compareBallots(one, two) > 0);
}

/**
 * Returns `newer`, but keeps it from erasing the evidence of a delete. Say that `older` has a tombstone, which is a
 * value with `body: null`. After garbage collection has removed the tombstone, a request can make Paxos accept "never
 * written" (`value: null`) under a higher ballot. With that row alone, the key would look lost rather than deleted, so
 * the row is given the tombstone. An `intent` marks an unfinished transaction, whose row is not used in this way.
 */
function inheritTombstone(older: Uint8Array, newer: Uint8Array): Uint8Array {
  const state = decodeRegister(newer);
  if (state.accepted?.value !== null) return newer;
  const value = decodeRegister(older).accepted?.value;
  if (value?.body !== null || value.markers?.intent) return newer;
  return encodeRegister({ ...state, accepted: { ballot: state.accepted.ballot, value }, committed: undefined });
}
