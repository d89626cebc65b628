// The data that a restore has read from a backup. `read/` fills it and removes deleted keys, `plan/` counts its keys,
// and `write/` sends them to the cluster. See "Backups" in docs/internals/storage.md.
//
// Each store has its own backup, a *copy*, which consists of objects called *segments*. A *restore point* selects one
// state of each copy. The rows of these states are merged as replicas would merge them, into one row per key.
//
// The stores were backed up at slightly different times, so the merged rows may contain half of a transaction. A
// namespace with transactions is therefore taken from a *cut*: a restore point that the stores have coordinated, so
// that no transaction in it is partial. A cut is read into a `MergedRows` of its own (see `switchNamespaceTo`).

import {
  type NamespaceId,
  namespaceIdOf,
  plainKeyOf,
  type RecordKey,
  recordKey,
  type StoreId,
  type StoreName,
} from '@meridian/core/base/ids';
import {
  ACCESS_DEFINITION_NAME,
  type AccessDefinition,
  NO_ACCESS_DEFINITION,
} from '@meridian/core/cluster/definitions/access-definition';
import {
  effectivePlacement,
  LAYOUT_DEFINITION_NAME,
  type LayoutDefinition,
} from '@meridian/core/cluster/definitions/layout-definition';
import {
  CATALOG_NAMESPACE,
  DEFAULT_DEFINITION,
  type Definition,
  definitionKey,
  isNamespaceDefinitionKey,
  namespaceIdFor,
  namespaceNameOf,
} from '@meridian/core/cluster/definitions/namespace-definition';
import { DEFAULT_NAMESPACE } from '@meridian/core/cluster/placement/namespace';
import { decodeBallots, decodeRegister, isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { type Proposal, proposalAsRecord } from '@meridian/core/consensus/paxos/register';
import { extractRestoredMetadata, type RestoredMetadata } from '@meridian/core/consensus/paxos/restored-requests';
import { applyCommittedIntent, hasMarker } from '@meridian/core/consensus/transactions/markers';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import { decodeRecord } from '@meridian/core/record/codec/record-codec';
import type { Sibling } from '@meridian/core/record/entries/record';
import { decompressed } from '@meridian/core/record/values/compressed-value';
import { isPlainRecord } from '@meridian/core/record/view/key-parts';
import { shownValues } from '@meridian/core/record/view/whole-values';
import { isReadable } from '@meridian/core/replication/stored-record';
import { decompress } from '../../adapters/compression/codings.ts';
import { type BackupRow, wasRowInTransaction } from '../../node/backup/segment.ts';
import type { Backup } from '../../ports/backup-target.ts';
import type { DataLossCaveat } from '../contract/dependencies.ts';
import type { RiskReason } from '../contract/restore-risk.ts';
import { readSegments } from '../points/read-segments.ts';
import type { StorePoint } from '../points/restore-point.ts';
import { HashRingCache, ReplicaMap } from './replica-map.ts';
import { RestoreRisks } from './restore-risks.ts';
import { BATCH_ROWS_MAX, type CopiedRow, mergeEncodedRows, RowTable } from './row-table.ts';
import { StoreCopy } from './store-copy.ts';

/** The rows of many small segments are buffered up to this size, and merged in one batch. */
const BUFFERED_BYTES_MAX = 16 * 1024 * 1024;
const LAYOUT_KEY = definitionKey(LAYOUT_DEFINITION_NAME);

/** Selects the keys to restore, which this file calls *wanted*. */
export type KeyFilter = (namespace: string, key: string) => boolean;

/** A key as stored in a backup. */
export interface BackupKey {
  readonly key: string;
  /** The key's concurrent values, with the winner first. */
  readonly values: readonly Sibling[];
  /**
   * For a strong key: its version, and its past requests that had idempotency keys. They are restored too, so that a
   * retry of such a request is not applied twice.
   */
  readonly past?: RestoredMetadata | undefined;
  /** For an eventual key with CRDT updates, such as increments: the writes whose effect is already in `values`. */
  readonly includes?: VersionVector | undefined;
  /** Set if the key's ledger has values that lost a conflict. They are not among `values`. */
  readonly hasLedgerValues?: true | undefined;
}

/** Counts the keys of a namespace that had a value. */
export interface NamespaceSize {
  readonly keys: number;
  /** The size of these keys and their values in a store. */
  readonly bytes: number;
  /** The keys whose TTL has expired since the backup, and the keys whose TTL is still running. */
  readonly expired: number;
  readonly expiring: number;
  /** The keys whose ledger has values that lost a conflict. */
  readonly withLedger: number;
}

/** A namespace as it was defined at the restore point. */
export interface BackupNamespace {
  readonly name: string;
  readonly id: NamespaceId;
  readonly definition: Definition;
}

/**
 * The loss of disks that formed a majority for some keys of a strong namespace. The cluster may have continued without
 * writes that it had acknowledged, which breaks the namespace's history.
 */
export interface HistoryBreak {
  /** The last copies of the lost disks. */
  readonly disks: readonly StoreCopy[];
  /** Whether clients have written to the namespace since. */
  readonly isWrittenSinceLoss: boolean;
  /** Whether the copies of the other disks have a key of the namespace that has been in a transaction. */
  readonly hasSurvivingTransactions: boolean;
}

/**
 * A cluster's keys at one restore point. The rows are in a temporary database (`table`), so the caller must close it.
 */
export class MergedRows {
  readonly table: RowTable;
  /** The table identifies each copy by its index in this list. */
  readonly copies: StoreCopy[] = [];
  /** The last copies of lost disks whose stores have not been backed up since. Each stands in for its store. */
  readonly lostDiskStandIns: StoreCopy[] = [];
  /** The namespaces in which some rows were taken from lost disks. */
  readonly recoveredNamespaces = new Set<NamespaceId>();
  /** The latest break per namespace. */
  readonly historyBreaks = new Map<NamespaceId, HistoryBreak>();
  /** The reasons why a namespace may be restored wrongly. */
  readonly risks = new RestoreRisks();
  /** Warnings about the effects of lost disks on the namespaces. They are shown again when the restore has finished. */
  readonly caveats: DataLossCaveat[] = [];
  readonly #rings = new HashRingCache();
  readonly #corruptKeys = new Set<RecordKey>();
  readonly #wants: KeyFilter;
  /** The namespaces in which some key has been in a transaction, and those of which some key is wanted. */
  readonly #namespacesWithTransactions = new Set<NamespaceId>();
  readonly #wantedNamespaces = new Set<NamespaceId>();
  /** The namespaces whose keys are taken from another restore point, usually an earlier cut. */
  readonly #cutByNamespace = new Map<NamespaceId, MergedRows>();
  /** When the last of the stores was backed up. Values that had expired by then are omitted. */
  atMs = 0;
  /** When the first of the stores was backed up. Writes after this time may be missing. */
  earliestAtMs = Number.POSITIVE_INFINITY;
  /** The number of rows that were corrupt on a disk before they were backed up. They are omitted. */
  corruptRowCount = 0;

  private constructor(table: RowTable, wants: KeyFilter) {
    this.table = table;
    this.#wants = wants;
  }

  /** The result keeps the keys that `wants` selects, and all definitions. */
  static async open(parentDirectory: string, wants: KeyFilter): Promise<MergedRows> {
    return new MergedRows(await RowTable.open(parentDirectory), wants);
  }

  /** For each of `copies`: its store, its time and its segments. */
  get storePoints(): readonly StorePoint[] {
    return this.copies.map(({ point }) => point);
  }

  /** The stores with a missing or corrupt backup object. Their other objects were read. */
  get storesWithCorruptCopy(): ReadonlySet<StoreName> {
    return new Set(this.copies.flatMap(({ corruptUpTo, point }) => (corruptUpTo > 0 ? point.store : [])));
  }

  /**
   * Reads and merges a restore point, given as one `StorePoint` per store. `onRead` gets the size of each segment.
   * `incomplete` has the ids of the stores that are known to have lost rows.
   * @throws BackupTargetError, UnknownSegmentFormat
   */
  async readCopies(
    backup: Backup,
    point: readonly StorePoint[],
    onRead: (bytes: number, rows: number) => void = () => {},
    incomplete?: ReadonlySet<StoreId>,
  ): Promise<void> {
    for (const one of point) {
      this.atMs = Math.max(this.atMs, one.atMs);
      this.earliestAtMs = Math.min(this.earliestAtMs, one.atMs);
      await this.#readCopy(backup, new StoreCopy(one, incomplete?.has(one.id)), onRead);
    }
  }

  async #readCopy(backup: Backup, copy: StoreCopy, onRead: (bytes: number, rows: number) => void): Promise<void> {
    const number = this.copies.push(copy) - 1;
    const bufferedRows: CopiedRow[] = [];
    let bufferedBytes = 0;
    let layout: Uint8Array | undefined;
    let intactUpTo = 0;
    for await (const { segment, rows, summary, bytes } of readSegments(backup, copy.point.segments)) {
      // Track how much of the copy is intact. A segment covers the sequences above `after`, up to `upTo`, and has no
      // `rows` if it is unreadable. `corruptUpTo` must then be at least 1, because 0 means no corruption. `intactUpTo`
      // stops at the first gap, so `intactUntilMs` ends up at the last restorable state (`isEnd`) before that gap.
      if (!rows) copy.corruptUpTo = Math.max(copy.corruptUpTo, segment.upTo, 1);
      else if (segment.after <= intactUpTo) {
        intactUpTo = segment.upTo;
        if (segment.isEnd) copy.intactUntilMs = segment.atMs;
      }
      // A *summary* records the store's claims, tombstone removals and known disk losses.
      if (summary) copy.onSummary(summary, segment.atMs);
      const keptRows = rows?.filter((row) => this.shouldMergeRow(row)) ?? [];
      // The merged row does not show which copies had the key. So the table also keeps a *holding* per copy and key,
      // which says what that copy had: normally an intact row, backed up at `atMs`.
      const holding = { atMs: segment.atMs };
      for (const row of keptRows) {
        const copiedRow = this.#toCopiedRow(row, holding);
        if (copiedRow.key === LAYOUT_KEY && copiedRow.record) layout = mergeEncodedRows(layout, copiedRow.record);
        if (isNamespaceDefinitionKey(copiedRow.key)) this.#recordNamespaces(copy, copiedRow);
        bufferedRows.push(copiedRow);
      }
      // A row keeps its whole segment in memory.
      bufferedBytes += keptRows[0]?.record.buffer.byteLength ?? 0;
      if (bufferedRows.length >= BATCH_ROWS_MAX || bufferedBytes >= BUFFERED_BYTES_MAX) {
        await this.table.merge(number, bufferedRows.splice(0));
        bufferedBytes = 0;
      }
      onRead(bytes, rows?.length ?? 0);
    }
    await this.table.merge(number, bufferedRows);
    copy.layout = this.#parseDefinition(layout);
  }

  /** Adds the ids in a namespace's definition to the namespaces that the copy's store knew. */
  #recordNamespaces(copy: StoreCopy, { key, record }: CopiedRow): void {
    const definition = this.#parseDefinition<Definition>(record);
    if (!definition) return;
    // A namespace's id consists of its name and a generation, which changes when the name is reused. `kept` lists
    // dropped generations whose data is retained. It also lists any that a restore is still writing (`isFilling`).
    const dropped = definition.kept?.filter(({ isFilling }) => !isFilling) ?? [];
    for (const { generation } of [definition, ...dropped])
      copy.namespaces.add(namespaceIdFor(plainKeyOf(key), generation));
  }

  #toCopiedRow({ key, record }: BackupRow, holding: CopiedRow['holding']): CopiedRow {
    if (!isReadable(record)) {
      this.corruptRowCount += 1;
      this.#corruptKeys.add(key);
      return { key, record: undefined, holding: { isCorrupt: true } };
    }
    if (!isRegisterBytes(record) || decodeBallots(record).accepted) return { key, record, holding };
    // A register with only a Paxos promise has no value to merge.
    return { key, record: undefined, holding: { promised: decodeRegister(record).promised.round } };
  }

  /**
   * Records why a wanted key may be restored wrongly. `copies` are the copies that cause the risk, if any. If `row` is
   * given and has no value, nothing is recorded.
   */
  flagRisk(reason: RiskReason, key: RecordKey, copies: readonly StoreCopy[], row?: Uint8Array): void {
    if (row && !this.hasValue(row)) return;
    if (this.isWanted(key)) this.risks.add(namespaceIdOf(key), reason, copies, plainKeyOf(key));
  }

  hasValue(row: Uint8Array, atMs = this.atMs): boolean {
    return this.#valuesOf(row, atMs).length > 0;
  }

  isWanted(key: RecordKey): boolean {
    return this.#wants(namespaceNameOf(namespaceIdOf(key)), plainKeyOf(key));
  }

  /** Records a risk for each corrupt key of which no copy has an intact row. Call it once all copies have been read. */
  async flagCorruptKeys(): Promise<void> {
    const keys = [...this.#corruptKeys];
    if (keys.length === 0) return;
    const found = await Promise.all(this.copies.map((_copy, number) => this.table.holdings(number, keys)));
    // Only the holding of an intact row with data has `atMs`.
    for (const [at, key] of keys.entries())
      if (!found.some((holdings) => 'atMs' in (holdings[at] ?? {}))) this.flagRisk('damaged-records', key, []);
  }

  async replicaMap(id: NamespaceId, copies: readonly StoreCopy[] = this.copies): Promise<ReplicaMap> {
    const definition = (await this.#readDefinition<Definition>(namespaceNameOf(id))) ?? DEFAULT_DEFINITION;
    return new ReplicaMap(id, definition, copies, await this.layout(), this.#rings);
  }

  /**
   * Whether each key of a namespace is in a complete copy. Without a layout, it is unknown which stores hold the same
   * keys.
   */
  async hasEveryKey(id: NamespaceId, copies = [...this.copies, ...this.lostDiskStandIns]): Promise<boolean> {
    if (!(await this.layout())) return this.storesWithCorruptCopy.size === 0;
    return (await this.replicaMap(id, copies)).hasEveryKey;
  }

  /**
   * Whether to merge this row. A key that has been in a transaction is kept even if it is not wanted, because it may
   * show whether the transaction's pending write (*intent*) to a wanted key was committed.
   */
  shouldMergeRow({ key, record }: BackupRow): boolean {
    const id = namespaceIdOf(key);
    if (id === CATALOG_NAMESPACE) return true;
    const isWanted = this.#wants(namespaceNameOf(id), plainKeyOf(key));
    if (isWanted) this.#wantedNamespaces.add(id);
    if (!wasRowInTransaction(record)) return isWanted;
    this.#namespacesWithTransactions.add(id);
    return true;
  }

  hasTransactions(id: NamespaceId): boolean {
    return this.#namespacesWithTransactions.has(id);
  }

  /** Whether the namespace must be restored from a cut: some of its keys are wanted, and it has had transactions. */
  needsCut(id: NamespaceId): boolean {
    return this.#wantedNamespaces.has(id) && this.#namespacesWithTransactions.has(id);
  }

  /** From now on, the keys of this namespace are those of `cut`, which is closed together with these rows. */
  switchNamespaceTo(cut: MergedRows, id: NamespaceId): void {
    this.#cutByNamespace.set(id, cut);
    this.earliestAtMs = Math.min(this.earliestAtMs, cut.earliestAtMs);
  }

  /** The rows from which the keys of this namespace are taken: these, or those of a cut. */
  rowsForNamespace(id: NamespaceId): MergedRows {
    return this.#cutByNamespace.get(id)?.rowsForNamespace(id) ?? this;
  }

  /** The layout that the cluster had agreed on. The earliest releases did not store one. */
  layout(): Promise<LayoutDefinition | undefined> {
    return this.#readDefinition(LAYOUT_DEFINITION_NAME);
  }

  /** The roles and tokens that were created while the cluster ran. */
  async readRolesAndTokens(): Promise<AccessDefinition> {
    return (await this.#readDefinition<AccessDefinition>(ACCESS_DEFINITION_NAME)) ?? NO_ACCESS_DEFINITION;
  }

  /** Whether a namespace of this name had been created, even if it was dropped. */
  async hasDefinition(name: string): Promise<boolean> {
    return (await this.#readDefinition(name)) !== undefined;
  }

  /** When the namespace of this name was dropped, if it was. After its data was purged, this is only an upper bound. */
  async droppedAtMs(name: string): Promise<number | undefined> {
    const [bytes] = await this.table.get([definitionKey(name)]);
    const definition = this.#parseDefinition<Definition>(bytes);
    if (!bytes || !definition?.isDropped) return undefined;
    const drop = definition.kept?.find(({ generation }) => generation === definition.generation);
    return drop?.droppedAtMs ?? this.#valuesOf(bytes)[0]?.timeMs;
  }

  async #readDefinition<Stored>(name: string): Promise<Stored | undefined> {
    const [bytes] = await this.table.get([definitionKey(name)]);
    return this.#parseDefinition(bytes);
  }

  #parseDefinition<Stored>(bytes: Uint8Array | undefined): Stored | undefined {
    const body = bytes && this.#valuesOf(bytes)[0]?.body;
    return body ? (JSON.parse(Buffer.from(body).toString('utf8')) as Stored) : undefined;
  }

  /** The namespaces that existed at the restore point, excluding dropped ones. */
  async namespaces(): Promise<readonly BackupNamespace[]> {
    const found = new Map([[DEFAULT_NAMESPACE, DEFAULT_DEFINITION]]);
    for await (const page of this.table.pages(CATALOG_NAMESPACE)) {
      for (const [key, bytes] of page) {
        const body = isNamespaceDefinitionKey(key) ? this.#valuesOf(bytes)[0]?.body : undefined;
        if (body) found.set(plainKeyOf(key), JSON.parse(Buffer.from(body).toString('utf8')) as Definition);
      }
    }
    // The state of the latest layout change, if there was one.
    const running = (await this.layout())?.running;
    return [...found]
      .filter(([, { isDropped }]) => !isDropped)
      .map(([name, storedDefinition]) => {
        const id = namespaceIdFor(name, storedDefinition.generation);
        // The layout has the placement of a namespace that was moved.
        const { placement } = running ? effectivePlacement(running, id, storedDefinition.placement) : storedDefinition;
        return { name, id, definition: { ...storedDefinition, placement } };
      });
  }

  /** The keys of a namespace that had a value, in order. */
  async *keys(namespace: Pick<BackupNamespace, 'id' | 'definition'>): AsyncGenerator<BackupKey> {
    for await (const key of this.records(namespace)) if (key.values.length > 0) yield key;
  }

  /**
   * Like `keys`, but also yields the strong keys that have only past requests (`past`) and no value. An example is the
   * key in which a transaction stores its response for retries.
   */
  async *records(namespace: Pick<BackupNamespace, 'id' | 'definition'>): AsyncGenerator<BackupKey> {
    for await (const page of this.#pages(namespace))
      for (const key of page) yield { ...key, values: key.values.map((value) => decompressed(value, decompress)) };
  }

  async sizeOf(namespace: BackupNamespace, nowMs: number): Promise<NamespaceSize> {
    const size = { keys: 0, bytes: 0, expired: 0, expiring: 0, withLedger: 0 };
    for await (const page of this.#pages(namespace)) {
      for (const { key, values, hasLedgerValues } of page) {
        if (values.length === 0) continue;
        const lastExpiryMs = Math.max(...values.map(({ expiresAtMs }) => expiresAtMs ?? Number.POSITIVE_INFINITY));
        if (Number.isFinite(lastExpiryMs)) size[lastExpiryMs > nowMs ? 'expiring' : 'expired'] += 1;
        if (hasLedgerValues) size.withLedger += 1;
        size.keys += 1;
        size.bytes += values.reduce((sum, { body }) => sum + (body?.length ?? 0), key.length);
      }
    }
    return size;
  }

  /** Yields what `records` yields, but a page at a time, and without decompressing the values. */
  async *#pages({ id, definition }: Pick<BackupNamespace, 'id' | 'definition'>): AsyncGenerator<readonly BackupKey[]> {
    const cut = this.#cutByNamespace.get(id);
    if (cut) return yield* cut.#pages({ id, definition });
    const hasTransactions = this.#namespacesWithTransactions.has(id);
    for await (const page of this.table.pages(id)) {
      const keys: BackupKey[] = [];
      for (const [storedKey, bytes] of page) {
        const key = plainKeyOf(storedKey);
        if (hasTransactions && !this.#wants(namespaceNameOf(id), key)) continue;
        const found = isRegisterBytes(bytes)
          ? this.#strongKey(key, await this.applyCommittedIntent(id, decodeRegister(bytes).accepted))
          : this.#eventualKey(key, bytes, definition.conflict === 'lww');
        if (found.values.length > 0 || found.past?.requests.length) keys.push(found);
      }
      yield keys;
    }
  }

  #strongKey(key: string, proposal: Proposal | undefined): BackupKey {
    const values = shownValues(proposalAsRecord(proposal), { nowMs: this.atMs, isLww: false, decompress });
    return { key, values, past: extractRestoredMetadata(proposal?.value ?? null, this.atMs) };
  }

  #eventualKey(key: string, bytes: Uint8Array, isLww: boolean): BackupKey {
    const record = decodeRecord(bytes);
    const values = shownValues(record, { nowMs: this.atMs, isLww, decompress });
    const hasLedger =
      record.ledger.some(({ keepUntilMs }) => keepUntilMs > this.atMs) ||
      (isLww && record.siblings.filter(({ body }) => body !== null).length > 1);
    return {
      key,
      values,
      includes: isPlainRecord(record) ? undefined : record.vector,
      hasLedgerValues: hasLedger || undefined,
    };
  }

  /**
   * Applies a register's intent, if its transaction committed. A try to commit (an *attempt*) leaves a marker with its
   * id on each of its keys, and has committed if all of them have that marker.
   */
  async applyCommittedIntent(id: NamespaceId, accepted: Proposal | undefined): Promise<Proposal | undefined> {
    const attempt = accepted?.value?.markers?.intent?.attempt;
    if (!accepted?.value || !attempt) return accepted;
    const rows = await this.table.get(attempt.keys.map((key) => recordKey(id, key)));
    if (!rows.every((row) => row && hasMarker(decodeRegister(row).accepted?.value ?? null, attempt.id)))
      return accepted;
    return { ballot: accepted.ballot, value: applyCommittedIntent(accepted.value) };
  }

  /** The values that a read of this row would have returned at the restore point. */
  #valuesOf(bytes: Uint8Array, nowMs = this.atMs): readonly Sibling[] {
    const record = isRegisterBytes(bytes) ? proposalAsRecord(decodeRegister(bytes).accepted) : decodeRecord(bytes);
    return shownValues(record, { nowMs, isLww: false, decompress });
  }

  async close(): Promise<void> {
    for (const cut of new Set(this.#cutByNamespace.values())) await cut.close();
    await this.table.close();
  }
}
