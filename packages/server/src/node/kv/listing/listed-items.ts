import { MalformedBytes } from '@meridian/core/base/bytes';
import { plainKeyOf, type RecordKey, type StoreName } from '@meridian/core/base/ids';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { satisfiesQuorum } from '@meridian/core/cluster/placement/quorum';
import { isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { decodeRecord } from '@meridian/core/record/codec/record-codec';
import { EMPTY_RECORD, type VersionedRecord } from '@meridian/core/record/entries/record';
import { mergeRecords } from '@meridian/core/record/merge/merge';
import { contextOfWholeRecord } from '@meridian/core/record/view/contexts';
import {
  findProvenValue,
  type ProvenValue,
  type RowsByReplica,
} from '@meridian/core/replication/quorums/listing-proof';
import { type SessionToken, tokenAfterRead } from '@meridian/core/replication/quorums/session';
import { decodeRowAsRecord, hiddenFromReadsAtMs, isReadable } from '@meridian/core/replication/stored-record';
import type { ListItem, ReturnedValue } from '../../service/key-values.ts';
import type { NodeContext } from '../../store/context.ts';
import { corruptRecordError } from '../../store/store-errors.ts';
import type { KeyValues } from '../key-values.ts';
import { toSeenValues, type ValueReader, viewOptionsOf, winnerWithoutBody } from '../seen-values.ts';
import type { Tokens } from '../tokens.ts';
import type { MergedPages } from './listing-pages.ts';
import type { ListingProgress } from './listing-progress.ts';

type Dependencies = ValueReader & Pick<NodeContext, 'catalog' | 'localStore' | 'self'>;

/**
 * For each key of a page, its current value if the rows from a majority of its replicas establish ("prove") that
 * value. Otherwise `undefined`, and the key needs a separate read.
 */
export type Proofs = readonly (ProvenValue | undefined)[];

export interface ListedItem {
  readonly context: string;
  /** The key's version number. Only keys of strong namespaces have one. */
  readonly version?: number | undefined;
  readonly values: readonly ReturnedValue[];
  /** The writes that a client has seen by reading this item. They are added to its session token. */
  readonly seenWrites: SessionToken;
  /**
   * The size of the record's changes (CRDT entries). Applying them takes far longer than returning a plain value of
   * that size.
   */
  readonly changeBytes: number;
}

/**
 * How many keys a strong listing reads concurrently, when the replicas' pages do not establish their current values.
 * The messages are batched, so this many reads take about one round trip. The number is small enough that several
 * listings together stay below `CALLS_PENDING_MAX`, the limit on pending calls to one peer.
 */
export const CONCURRENT_READS = 256;

/** Converts the rows of several stores into the items of a listing. */
export class ListItemBuilder {
  readonly #context: Dependencies;
  readonly #keyValues: KeyValues;
  readonly #tokens: Tokens;

  constructor(context: Dependencies, keyValues: KeyValues, tokens: Tokens) {
    this.#context = context;
    this.#keyValues = keyValues;
    this.#tokens = tokens;
  }

  /** Yields one item per key, by merging the rows that its replicas returned. */
  *buildByMerging(progress: ListingProgress, rows: MergedPages['rows']): Generator<readonly [RecordKey, ListedItem]> {
    for (const [key, rowsByReplica] of rows)
      yield [key, this.#buildItem(progress, key, this.#mergeReadableRows(key, rowsByReplica))];
  }

  /**
   * Merges the replicas' copies of a key, skipping corrupt copies.
   * @throws REPLICA_UNAVAILABLE if all copies are corrupt
   */
  #mergeReadableRows(key: RecordKey, rowsByReplica: RowsByReplica): VersionedRecord {
    try {
      return mergeRows(rowsByReplica.values());
    } catch (error) {
      if (!(error instanceof MalformedBytes)) throw error;
      const readable = [...rowsByReplica].filter(([, bytes]) => isReadable(bytes));
      const { self, localStore } = this.#context;
      if (rowsByReplica.has(self.store) && readable.every(([store]) => store !== self.store)) localStore.onCorrupt(key);
      if (readable.length === 0) throw corruptRecordError(key);
      return mergeRows(readable.map(([, bytes]) => bytes));
    }
  }

  /**
   * Finds the keys of a listing that need no further read, because the rows from a majority of their
   * replicas prove their current value. Returns one entry per key: that value, or `undefined` if the key
   * needs a separate read. Returns `undefined` instead of a list if merging the rows is enough for all keys.
   */
  findProvenValues({ namespace, isStrong, options }: ListingProgress, rows: MergedPages['rows']): Proofs | undefined {
    if (isStrong) return rows.map(([key, rowsByReplica]) => this.#proveStrongValue(namespace, key, rowsByReplica));
    return options.level === 'quorum' ? this.#proveQuorumValues(namespace, rows) : undefined;
  }

  /**
   * At level `quorum`, a separate read is needed only for a value that too few replicas returned. The
   * other replicas may lack it because they have removed its tombstone meanwhile.
   */
  #proveQuorumValues(namespace: Namespace, rows: MergedPages['rows']): Proofs | undefined {
    const { catalog } = this.#context;
    const needsRead = rows.map(
      ([key, rowsByReplica]) =>
        !satisfiesQuorum(catalog.quorum(catalog.replicasIn(namespace, key)), rowsByReplica) &&
        // `hiddenFromReadsAtMs` is 0 only for a tombstone.
        [...rowsByReplica.values()].some((row) => hiddenFromReadsAtMs(row) !== 0),
    );
    if (!needsRead.includes(true)) return undefined;
    return rows.map(([key, rowsByReplica], at) =>
      needsRead[at] ? undefined : { record: this.#mergeReadableRows(key, rowsByReplica) },
    );
  }

  /**
   * Yields the items of a listing at level `strong` or `quorum`. `proofs` has the values that the replicas' rows have
   * already proven. Every other key is read separately.
   * @throws the error of the first key that cannot be read
   */
  async *buildFromProofsOrReads(
    progress: ListingProgress,
    rows: MergedPages['rows'],
    proofs: Proofs,
  ): AsyncGenerator<readonly [RecordKey, ListedItem]> {
    const unproven = rows.flatMap(([key], at) => (proofs[at] ? [] : [key]));
    let batch: readonly PromiseSettledResult<ListedItem>[] = [];
    let readCount = 0;
    for (const [at, [key]] of rows.entries()) {
      const proof = proofs[at];
      if (proof) {
        yield [key, this.#buildItem(progress, key, proof.record ?? EMPTY_RECORD)];
        continue;
      }
      if (readCount % CONCURRENT_READS === 0)
        batch = await this.#readSeparately(progress, unproven.slice(readCount, readCount + CONCURRENT_READS));
      const outcome = batch[readCount % CONCURRENT_READS] as PromiseSettledResult<ListedItem>;
      readCount += 1;
      if (outcome.status === 'rejected') throw outcome.reason;
      yield [key, outcome.value];
    }
  }

  /** Decompresses the values of a page in one batch, so that a page with many values does not block other requests. */
  async decompressValues(
    items: readonly ListItem[],
    onDecompress?: (bytes: number) => void,
  ): Promise<readonly ListItem[]> {
    const all = items.flatMap(({ values }) => values);
    // `plainBytes`, the uncompressed size, is set only on a value that is still compressed.
    if (all.every(({ plainBytes }) => plainBytes === undefined)) return items;
    const decompressedValues = await this.#context.valueCompressor.decompress(all, onDecompress);
    let next = 0;
    return items.map((item) => ({
      ...item,
      values: item.values.map(() => decompressedValues[next++] as ReturnedValue),
    }));
  }

  #buildItem(
    { namespace, withBodies, withConflicts }: ListingProgress,
    key: RecordKey,
    record: VersionedRecord,
  ): ListedItem {
    const viewOptions = viewOptionsOf(this.#context, namespace, record);
    // Keep a strong key's vector out of the session token: it holds the key's version number, whereas a token holds
    // sequences of stores.
    // The token gains only the writes that the value's writer had seen.
    const recordForSession = namespace.mode === 'strong' ? { ...record, vector: EMPTY_VECTOR } : record;
    return {
      // The second argument of `contextOfWholeRecord` says whether the context includes the totals of counter fields.
      // A listing without the values' bodies needs no read permission, so it must not reveal those totals. The
      // exception is a listing of only each key's winning value (`withConflicts` is false): it is internal, and its
      // contexts never leave the node.
      context: this.#tokens.signContext(key, contextOfWholeRecord(record, withBodies || !withConflicts)),
      version: namespace.mode === 'strong' ? versionOf(record) : undefined,
      values: withConflicts
        ? toSeenValues(this.#context, this.#tokens, key, record, viewOptions)
        : winnerWithoutBody(this.#context, record, viewOptions),
      changeBytes: record.changes?.bytes ?? 0,
      seenWrites: tokenAfterRead(EMPTY_VECTOR, recordForSession),
    };
  }

  #proveStrongValue(namespace: Namespace, key: RecordKey, rowsByReplica: RowsByReplica): ProvenValue | undefined {
    const replicas = this.#context.catalog.replicasIn(namespace, key);
    const isReplica = (store: StoreName): boolean => replicas.some((replica) => replica.store === store);
    // Count only the key's current replicas. Other stores may still hold copies from an earlier layout.
    const currentReplicaRows = [...rowsByReplica.keys()].every(isReplica)
      ? rowsByReplica
      : new Map([...rowsByReplica].filter(([store]) => isReplica(store)));
    return findProvenValue(currentReplicaRows, this.#context.catalog.quorum(replicas));
  }

  async #readSeparately(
    progress: ListingProgress,
    keys: readonly RecordKey[],
  ): Promise<readonly PromiseSettledResult<ListedItem>[]> {
    const { namespace, options } = progress;
    const readOptions = {
      ...options,
      level: progress.isStrong ? 'strong' : 'quorum',
      session: undefined,
      acceptsCompressed: () => true,
    } as const;
    let rounds = 0;
    const items = await Promise.allSettled(
      keys.map(async (key): Promise<ListedItem> => {
        const { head, values } = await this.#keyValues.get(namespace.name, plainKeyOf(key), readOptions);
        rounds = Math.max(rounds, head.receipt.rounds);
        return {
          context: head.context,
          version: head.version,
          values,
          seenWrites: this.#tokens.decodeSession(head.session),
          changeBytes: 0,
        };
      }),
    );
    progress.rounds += rounds;
    return items;
  }
}

/**
 * Combines the replicas' copies of a key. In an eventual namespace the records are merged. In a strong namespace the
 * copy with the highest chosen version wins. If no copy has a value that is known to be chosen, the result has no
 * values.
 */
function mergeRows(rows: Iterable<Uint8Array>): VersionedRecord {
  let record: VersionedRecord | undefined;
  for (const bytes of rows) {
    if (!isRegisterBytes(bytes)) {
      record = mergeRecords(record, decodeRecord(bytes)).record;
      continue;
    }
    const registerRecord = decodeRowAsRecord(bytes) ?? EMPTY_RECORD;
    if (!record || versionOf(record) < versionOf(registerRecord)) record = registerRecord;
  }
  return record ?? EMPTY_RECORD;
}

/**
 * A strong key's version number. When a register is decoded as a record, that number becomes the sequence of its dot.
 */
function versionOf(record: VersionedRecord): number {
  return record.siblings[0]?.dot.sequence ?? 0;
}
