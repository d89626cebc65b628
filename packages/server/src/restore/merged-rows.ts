import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import {
  endOfNamespace,
  type NamespaceId,
  namespaceIdOf,
  plainKeyOf,
  type RecordKey,
  recordKey,
  type StoreName,
  storeNameOf,
} from '@meridian/core/base/ids';
import {
  ACCESS_NAME,
  type AccessDefinition,
  NO_ACCESS_DEFINITION,
} from '@meridian/core/cluster/definitions/access-definition';
import { LAYOUT_NAME, type LayoutDefinition, placedIn } from '@meridian/core/cluster/definitions/layout-definition';
import {
  CATALOG_NAMESPACE,
  DEFAULT_DEFINITION,
  type Definition,
  definitionKey,
  isNamespaceKey,
  namespaceIdFor,
  namespaceNameOf,
} from '@meridian/core/cluster/definitions/namespace-definition';
import { DEFAULT_NAMESPACE } from '@meridian/core/cluster/placement/namespace';
import { decodeRegister, isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { compareBallots } from '@meridian/core/consensus/paxos/ballot';
import { type Proposal, registerRecord } from '@meridian/core/consensus/paxos/register';
import { pastOf, type RegisterPast } from '@meridian/core/consensus/paxos/restored-requests';
import { hasTrace, resolved } from '@meridian/core/consensus/transactions/traces';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import { decodeRecord, encodeRecord } from '@meridian/core/record/codec/record-codec';
import type { Sibling } from '@meridian/core/record/entries/record';
import { mergeRecords } from '@meridian/core/record/merge/merge';
import { decompressed } from '@meridian/core/record/values/compressed-value';
import { isPlainRecord } from '@meridian/core/record/view/key-parts';
import { shownValues } from '@meridian/core/record/view/whole-values';
import { isReadable } from '@meridian/core/replication/stored-record';
import { decompress } from '../adapters/compression/codings.ts';
import { LevelHandle } from '../adapters/leveldb/level-handle.ts';
import { type BackupRow, isTransacted } from '../node/backup/segment.ts';
import type { Backup } from '../ports/backup-target.ts';
import type { OutdatedRows } from './outdated-rows.ts';
import { readSegments } from './read-segments.ts';
import { lastGapOf, type StorePoint } from './restore-point.ts';

const ROWS_AT_ONCE = 2_000;
/** The rows of many small segments are merged in one step. */
const WAITING_BYTES_MAX = 16 * 1024 * 1024;
/** With larger buffers and files than by default, LevelDB writes each row fewer times. */
const LEVEL_OPTIONS = { writeBufferSize: 32 * 1024 * 1024, maxFileSize: 16 * 1024 * 1024 };

export type Wants = (namespace: string, key: string) => boolean;

/** A key as a backup has it. */
export interface BackupKey {
  readonly key: string;
  /** Its concurrent values, with the winner first. */
  readonly values: readonly Sibling[];
  /** Of a strong key. */
  readonly past?: RegisterPast | undefined;
  /** Of an eventual key that was changed in place: the writes that its values include. */
  readonly includes?: VersionVector | undefined;
}

/** A namespace as it was defined at the moment that was read. */
export interface BackupNamespace {
  readonly name: string;
  readonly id: NamespaceId;
  readonly definition: Definition;
}

/**
 * The keys of a cluster at one moment: the rows that its stores had then, merged as replicas merge them. They are kept in
 * a temporary LevelDB, so that a large backup takes no more memory than a small one. `close` removes it.
 */
export class MergedRows {
  readonly #folder: string;
  readonly #rows: LevelHandle;
  readonly #wants: Wants;
  /** The namespaces in which some key has been in a transaction, and those of which some key is wanted. */
  readonly #transacted = new Set<NamespaceId>();
  readonly #wanted = new Set<NamespaceId>();
  /** The namespaces whose keys are taken from an earlier cut. */
  readonly #cuts = new Map<NamespaceId, MergedRows>();
  /** The copies that were read. */
  readonly point: readonly StorePoint[];
  /** When the last of the stores was copied. What had expired by then is left out. */
  readonly atMs: number;
  /** When the first of the stores was copied. Writes after this time may be missing. */
  earliestAtMs: number;
  /** How many rows a disk had damaged before they were copied. They are left out. */
  damaged = 0;
  /** The stores of which an object is missing or damaged, each with the sequence at which the last damage ends. Their other objects were read. */
  readonly brokenStores = new Map<StoreName, number>();

  private constructor(folder: string, rows: LevelHandle, point: readonly StorePoint[], wants: Wants) {
    this.#wants = wants;
    this.point = point;
    this.#folder = folder;
    this.#rows = rows;
    for (const one of point) if (lastGapOf(one) > 0) this.#noteDamage(one.store, lastGapOf(one));
    const times = point.map(({ atMs }) => atMs);
    this.atMs = Math.max(...times);
    this.earliestAtMs = Math.min(...times);
  }

  /**
   * Reads the segments of `point`, and keeps the keys that `wants` selects. The definitions of namespaces are always kept.
   * `onRead` gets the size of each object that was read.
   * @throws BackupTargetError, UnknownSegmentFormat
   */
  static async read(
    backup: Backup,
    point: readonly StorePoint[],
    wants: Wants,
    parentFolder: string,
    onRead: (bytes: number) => void = () => {},
    outdated?: OutdatedRows,
  ): Promise<MergedRows> {
    const folder = await mkdtemp(join(parentFolder, 'meridian-restore-'));
    const rows = await LevelHandle.open(folder, LEVEL_OPTIONS).catch(async (error: unknown) => {
      await rm(folder, { recursive: true, force: true });
      throw error;
    });
    const merged = new MergedRows(folder, rows, point, wants);
    try {
      const wanted: BackupRow[] = [];
      let wantedBytes = 0;
      const listed = (outdated?.point ?? point).flatMap(({ segments }) => segments);
      for await (const { segment, rows: found, bytes } of readSegments(backup, listed)) {
        if (!found) merged.#noteDamage(storeNameOf(segment.store), segment.upTo);
        const before = wanted.length;
        for (const row of found ?? []) {
          if (outdated?.isOutdated(segment, row) || !merged.#keeps(row)) continue;
          if (isReadable(row.record)) wanted.push(row);
          else merged.damaged += 1;
        }
        // A row keeps its whole segment in memory.
        if (wanted.length > before) wantedBytes += wanted.at(-1)?.record.buffer.byteLength ?? 0;
        if (wanted.length >= ROWS_AT_ONCE || wantedBytes >= WAITING_BYTES_MAX) {
          await merged.#addAll(wanted.splice(0));
          wantedBytes = 0;
        }
        onRead(bytes);
      }
      await merged.#addAll(wanted);
      return merged;
    } catch (error) {
      await merged.close();
      throw error;
    }
  }

  #noteDamage(store: StoreName, upTo: number): void {
    this.brokenStores.set(store, Math.max(upTo, this.brokenStores.get(store) ?? 0));
  }

  /** A key that has been in a transaction is kept even if it is not wanted, because it may decide the intent of one that is. */
  #keeps({ key, record }: BackupRow): boolean {
    const id = namespaceIdOf(key);
    if (id === CATALOG_NAMESPACE) return true;
    const isWanted = this.#wants(namespaceNameOf(id), plainKeyOf(key));
    if (isWanted) this.#wanted.add(id);
    if (!isTransacted(record)) return isWanted;
    this.#transacted.add(id);
    return true;
  }

  /** Whether keys of this namespace are wanted, and it has had transactions. */
  needsCut(id: NamespaceId): boolean {
    return this.#wanted.has(id) && this.#transacted.has(id);
  }

  /** From now on, the keys of this namespace are those of `cut`, which is closed together with these rows. */
  takeFrom(cut: MergedRows, id: NamespaceId): void {
    this.#cuts.set(id, cut);
    this.earliestAtMs = Math.min(this.earliestAtMs, cut.earliestAtMs);
  }

  /** The rows from which the keys of this namespace are taken: these, or those of a cut. */
  sourceOf(id: NamespaceId): MergedRows {
    return this.#cuts.get(id) ?? this;
  }

  async #addAll(rows: readonly BackupRow[]): Promise<void> {
    for (let at = 0; at < rows.length; at += ROWS_AT_ONCE) await this.#add(rows.slice(at, at + ROWS_AT_ONCE));
  }

  async #add(rows: readonly BackupRow[]): Promise<void> {
    const found = await this.#rows.getMany(rows.map(({ key }) => key));
    const changed = new Map<RecordKey, Uint8Array>();
    for (const [at, { key, record }] of rows.entries()) {
      const before = changed.get(key) ?? found[at];
      const merged = mergedBytes(before, record);
      // Replicas mostly hold the same rows, so most rows of a further store need not be written again.
      if (merged !== before) changed.set(key, merged);
    }
    const batch = this.#rows.batch();
    for (const [key, bytes] of changed) batch.put(key, bytes);
    await batch.write({ sync: false });
  }

  /** The layout that the cluster had agreed on. The first releases have not stored one. */
  layout(): Promise<LayoutDefinition | undefined> {
    return this.#definition(LAYOUT_NAME);
  }

  /** The roles and tokens that were created while the cluster ran. */
  async access(): Promise<AccessDefinition> {
    return (await this.#definition<AccessDefinition>(ACCESS_NAME)) ?? NO_ACCESS_DEFINITION;
  }

  /** Whether a namespace of this name had been created, even if it was dropped. */
  async hasDefinition(name: string): Promise<boolean> {
    return (await this.#definition(name)) !== undefined;
  }

  async #definition<Stored>(name: string): Promise<Stored | undefined> {
    const [bytes] = await this.#rows.getMany([definitionKey(name)]);
    const body = bytes && this.#valuesOf(bytes)[0]?.body;
    return body ? (JSON.parse(Buffer.from(body).toString('utf8')) as Stored) : undefined;
  }

  /** The namespaces that existed at that moment, without the dropped ones. */
  async namespaces(): Promise<readonly BackupNamespace[]> {
    const found = new Map([[DEFAULT_NAMESPACE, DEFAULT_DEFINITION]]);
    for await (const page of this.#in(CATALOG_NAMESPACE)) {
      for (const [key, bytes] of page) {
        const body = isNamespaceKey(key) ? this.#valuesOf(bytes)[0]?.body : undefined;
        if (body) found.set(plainKeyOf(key), JSON.parse(Buffer.from(body).toString('utf8')) as Definition);
      }
    }
    const running = (await this.layout())?.running;
    return [...found]
      .filter(([, { isDropped }]) => !isDropped)
      .map(([name, defined]) => {
        const id = namespaceIdFor(name, defined.generation);
        // The layout has the placement of a namespace that was moved.
        const { placement } = running ? placedIn(running, id, defined.placement) : defined;
        return { name, id, definition: { ...defined, placement } };
      });
  }

  /** The keys of a namespace that had a value, in order. */
  async *keys(namespace: Pick<BackupNamespace, 'id' | 'definition'>): AsyncGenerator<BackupKey> {
    for await (const key of this.records(namespace)) if (key.values.length > 0) yield key;
  }

  /** Like `keys`, with the keys that had no value but remembered idempotency keys. The idempotency records of transactions are such keys. */
  async *records(namespace: Pick<BackupNamespace, 'id' | 'definition'>): AsyncGenerator<BackupKey> {
    for await (const page of this.#pages(namespace))
      for (const key of page) yield { ...key, values: key.values.map((value) => decompressed(value, decompress)) };
  }

  /** Counts the keys of a namespace that had a value, and the bytes that they and their values take in a store. */
  async sizeOf(namespace: BackupNamespace): Promise<{ readonly keys: number; readonly bytes: number }> {
    const size = { keys: 0, bytes: 0 };
    for await (const page of this.#pages(namespace)) {
      for (const { key, values } of page) {
        if (values.length === 0) continue;
        size.keys += 1;
        size.bytes += values.reduce((sum, { body }) => sum + (body?.length ?? 0), key.length);
      }
    }
    return size;
  }

  /** Yields the keys of `records`, a page at a time. Large values are still compressed, as they were stored. */
  async *#pages({ id, definition }: Pick<BackupNamespace, 'id' | 'definition'>): AsyncGenerator<readonly BackupKey[]> {
    const cut = this.#cuts.get(id);
    if (cut) return yield* cut.#pages({ id, definition });
    const hasTransactions = this.#transacted.has(id);
    for await (const page of this.#in(id)) {
      const keys: BackupKey[] = [];
      for (const [stored, bytes] of page) {
        const key = plainKeyOf(stored);
        if (hasTransactions && !this.#wants(namespaceNameOf(id), key)) continue;
        const found = isRegisterBytes(bytes)
          ? this.#strongKey(key, await this.#decided(id, decodeRegister(bytes).accepted))
          : this.#eventualKey(key, bytes, definition.conflict === 'lww');
        if (found.values.length > 0 || found.past?.requests.length) keys.push(found);
      }
      yield keys;
    }
  }

  #strongKey(key: string, proposal: Proposal | undefined): BackupKey {
    const values = shownValues(registerRecord(proposal), { nowMs: this.atMs, isLww: false, decompress });
    return { key, values, past: pastOf(proposal?.value ?? null, this.atMs) };
  }

  #eventualKey(key: string, bytes: Uint8Array, isLww: boolean): BackupKey {
    const record = decodeRecord(bytes);
    const values = shownValues(record, { nowMs: this.atMs, isLww, decompress });
    return { key, values, includes: isPlainRecord(record) ? undefined : record.vector };
  }

  /** Applies the intent of a register, if it has one and all keys of that attempt have a trace of it. */
  async #decided(id: NamespaceId, accepted: Proposal | undefined): Promise<Proposal | undefined> {
    const attempt = accepted?.value?.traces?.intent?.attempt;
    if (!accepted?.value || !attempt) return accepted;
    const rows = await this.#rows.getMany(attempt.keys.map((key) => recordKey(id, key)));
    if (!rows.every((row) => row && hasTrace(decodeRegister(row).accepted?.value ?? null, attempt.id))) return accepted;
    return { ballot: accepted.ballot, value: resolved(accepted.value) };
  }

  async *#in(id: NamespaceId): AsyncGenerator<readonly (readonly [RecordKey, Uint8Array])[]> {
    const [rows] = this.#rows.cursors({ gte: recordKey(id, ''), lt: endOfNamespace(id) });
    try {
      for (let page = await rows.nextv(ROWS_AT_ONCE); page.length > 0; page = await rows.nextv(ROWS_AT_ONCE))
        yield page as [RecordKey, Buffer][];
    } finally {
      await rows.close();
    }
  }

  /** The values that a read of this row would have returned at that moment. */
  #valuesOf(bytes: Uint8Array): readonly Sibling[] {
    const record = isRegisterBytes(bytes) ? registerRecord(decodeRegister(bytes).accepted) : decodeRecord(bytes);
    return shownValues(record, { nowMs: this.atMs, isLww: false, decompress });
  }

  async close(): Promise<void> {
    for (const cut of new Set(this.#cuts.values())) await cut.close();
    await this.#rows.close();
    await rm(this.#folder, { recursive: true, force: true });
  }
}

function mergedBytes(before: Uint8Array | undefined, incoming: Uint8Array): Uint8Array {
  if (!before) return incoming;
  if (isRegisterBytes(incoming)) return isNewer(incoming, before) ? incoming : before;
  const { changed, isIncoming, record } = mergeRecords(decodeRecord(before), decodeRecord(incoming));
  if (!changed) return before;
  return isIncoming ? incoming : encodeRecord(record);
}

/**
 * Of two copies of a register, the one with the higher accepted ballot wins. If consensus had chosen a value, that copy
 * holds this value or one that was proposed after it.
 */
function isNewer(register: Uint8Array, other: Uint8Array): boolean {
  const [one, two] = [register, other].map((bytes) => decodeRegister(bytes).accepted?.ballot);
  return one !== undefined && (two === undefined || compareBallots(one, two) > 0);
}
