import { invalidBody, MeridianError } from '@meridian/core/base/errors';
import { recordKey, type Sequence, type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { sequenceIn } from '@meridian/core/record/causality/version-vector';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import type { VersionedRecord } from '@meridian/core/record/entries/record';
import { holdsValue } from '@meridian/core/record/view/key-parts';
import type { Peer } from '../cluster/peer.ts';
import type { PlannedWrite, QuotaCheck } from '../kv/quota-check.ts';
import type { Namespaces } from '../namespaces/namespaces.ts';
import type { ImportService, PortableRecord, ReplicateResult } from '../service/replication.ts';
import type { RequestOptions } from '../service/request.ts';
import type { NodeContext } from '../store/context.ts';
import { scheduleComparisons } from '../store/metadata/comparison-schedule.ts';
import type { RowToMerge } from '../store/rows/merge-rows.ts';
import { type SendRowsResult, sendRows } from '../store/rows/send-rows.ts';
import { rethrowAsMeridianError } from '../store/store-errors.ts';
import { type ImportedRecord, rejectMisplacedDots } from './misplaced-dots.ts';
import { parsePortableRecord } from './portable-record.ts';

type Dependencies = Pick<
  NodeContext,
  'appliedSequences' | 'calls' | 'catalog' | 'clock' | 'localStore' | 'metrics' | 'peers' | 'self' | 'store'
>;

/** Rows that go to the same replicas. */
interface RowGroup {
  /** Whether this store is one of the replicas. */
  readonly isHere: boolean;
  /** The other replicas that can be reached. */
  readonly others: readonly Peer[];
  /** Replicas that cannot be reached. */
  readonly missing: readonly StoreName[];
  readonly rows: RowToMerge[];
}

/**
 * Two counts are inherited. `applied`: the rows that changed a replica. `concurrent`: the applied rows whose key now
 * has a conflict.
 */
interface ImportCounts extends SendRowsResult {
  /** The number of rows that no replica has confirmed. */
  readonly unconfirmed: number;
  /** Replicas that may lack rows that this store has. */
  readonly behind: readonly StoreName[];
}

/** Imports versioned records (POST /replicate): from an export, a backup or another cluster. */
export class RecordImport implements ImportService {
  readonly #context: Dependencies;
  #importsInProgress = 0;
  readonly #namespaces: Namespaces;
  readonly #quotaCheck: QuotaCheck;

  constructor(context: Dependencies, namespaces: Namespaces, quotaCheck: QuotaCheck) {
    this.#context = context;
    this.#namespaces = namespaces;
    this.#quotaCheck = quotaCheck;
  }

  /**
   * Merges the records at every reachable replica. When the promise resolves, each record is on at least one disk. Replication
   * streams do not carry other clusters' writes, so replicas that missed records get them through anti-entropy with this store.
   * @throws REPLICA_UNAVAILABLE if nothing was written; OUTCOME_UNKNOWN if no replica confirmed some of the records;
   * QUOTA_EXCEEDED; INVALID_BODY for a record with a write that its store has not made, or has made for another key
   */
  async importRecords(records: readonly PortableRecord[], options: RequestOptions): Promise<ReplicateResult> {
    const rows: RowToMerge[] = [];
    const importedRecords: ImportedRecord[] = [];
    const highestSequences = new Map<StoreId, Sequence>();
    const writesByNamespace = new Map<Namespace, PlannedWrite[]>();
    for (const portable of records) {
      const namespace = await this.#namespaces.find(portable.namespace, options);
      if (namespace.mode === 'strong')
        throw new MeridianError(
          'NAMESPACE_CONFLICT',
          'Records cannot be imported into a strong namespace, because its values are chosen by consensus. Write its keys one by one.',
          { namespace: namespace.name },
        );
      const record = parsePortableRecord(portable);
      collectSequences(record, highestSequences);
      const key = recordKey(namespace.id, portable.key);
      importedRecords.push({ key, record });
      if (holdsValue(record)) {
        const writes = writesByNamespace.get(namespace) ?? [];
        writesByNamespace.set(namespace, writes);
        writes.push({ key, valueBytes: totalValueBytes(record) });
      }
      rows.push({ key, bytes: encodeRecord(record) });
    }
    await this.#rejectFutureWrites(highestSequences, options);
    for (const [namespace, writes] of writesByNamespace) {
      const rejection = await this.#quotaCheck.checkWrites(namespace, writes, options);
      if (rejection) throw rejection;
    }
    await rejectMisplacedDots(this.#context, importedRecords, options);
    const { applied, concurrent, unconfirmed } = await this.#mergeEverywhere(rows, options);
    if (unconfirmed > 0)
      throw new MeridianError(
        'OUTCOME_UNKNOWN',
        'Some of the imported records were not confirmed by any replica, so they may or may not have been written. Import them again.',
        {
          records: unconfirmed,
        },
      );
    return { applied, ignored: records.length - applied, concurrent };
  }

  /**
   * Rejects imported records that reference a write that has not been made yet. Suppose that a record names write 900
   * of store A, which has made only 500. A's next writes to the key would appear superseded. Also, a client that read
   * the record would get write 900 in its session token, and its later reads would wait for a write that nobody has.
   */
  async #rejectFutureWrites(highestSequences: ReadonlyMap<StoreId, Sequence>, options: RequestOptions): Promise<void> {
    for (const [store, sequence] of highestSequences) {
      const issued = await this.#findLatestSequence(store, sequence, options);
      if (issued !== undefined && sequence > issued) {
        throw invalidBody(
          'An imported record refers to a write that a store of this cluster has not made: its sequence number is too high. Check that the records were exported unchanged, and from the right cluster.',
          {
            store,
            sequence,
            issued,
          },
        );
      }
    }
  }

  /**
   * The latest sequence of a store, for validating imported records. The store's nodes are queried only if
   * the locally known sequence is below `requiredSequence`. Returns `undefined` if no store of this cluster has the
   * id, in which case no future write can collide with the import.
   */
  async #findLatestSequence(
    store: StoreId,
    requiredSequence: Sequence,
    options: RequestOptions,
  ): Promise<Sequence | undefined> {
    const { peers, calls, appliedSequences } = this.#context;
    if (store === this.#context.store.id) return this.#latestLocalSequence(requiredSequence);
    const peer = peers.bestNodeOfStore(storeNameOf(store));
    // No store has this name, or the store of this name now has another id, because its disk was replaced.
    if (!peer || (peer.storeId !== undefined && peer.storeId !== store)) return undefined;
    const knownSequence = Math.max(
      appliedSequences.appliedSequenceOf(store),
      peer.storeId === store ? peer.sequence : 0,
    ) as Sequence;
    if (knownSequence >= requiredSequence) return knownSequence;
    const unreachableError = new MeridianError(
      'REPLICA_UNAVAILABLE',
      'An imported record cannot be validated, because the store that wrote it cannot be reached. Nothing was written. Try again later.',
      { store },
    );
    // This peer has not announced its store id since this node started, so it may be the store in question.
    if (peer.storeId === undefined) throw unreachableError;
    // Ask all live nodes of the store, because nodes that share a store may know different sequences.
    const nodes = peers.nodesOf(peer.storeName).filter((node) => node === peer || peers.isLive(node));
    const responses = await Promise.allSettled(
      nodes.map(({ node }) => calls.call(node, options.requestId, options.timeoutMs, { kind: 'status' })),
    );
    const sequences = responses
      .filter((response) => response.status === 'fulfilled')
      .map(({ value }) => value.sequence);
    if (sequences.length === 0) throw unreachableError;
    return Math.max(...sequences) as Sequence;
  }

  /**
   * The latest sequence of this store. A shared store is reread if it seems to be below `requiredSequence`, to include
   * the writes of its other nodes.
   * @throws STORE_UNAVAILABLE
   */
  async #latestLocalSequence(requiredSequence: Sequence): Promise<Sequence> {
    const { store } = this.#context;
    if (store.sequence < requiredSequence) await store.shared?.refresh().catch(rethrowAsMeridianError);
    return store.sequence;
  }

  /** Groups the rows by their replicas. */
  #groupByReplicas(rows: readonly RowToMerge[]): readonly RowGroup[] {
    const { catalog, self, peers } = this.#context;
    const groups = new Map<string, RowGroup>();
    for (const row of rows) {
      const isHere = catalog.isHeldHere(row.key);
      const others: Peer[] = [];
      const missing: StoreName[] = [];
      for (const { store } of catalog.replicas(row.key)) {
        if (store === self.store) continue;
        const peer = peers.bestNodeOfStore(store);
        if (peer && peers.isLive(peer)) others.push(peer);
        else missing.push(store);
      }
      const name = JSON.stringify([isHere, others.map(({ node }) => node), missing]);
      const group = groups.get(name);
      if (group) group.rows.push(row);
      else groups.set(name, { isHere, others, missing, rows: [row] });
    }
    return [...groups.values()];
  }

  /** Whether an import is in progress, so that some replicas may have imported records that others still lack. */
  get isImporting(): boolean {
    return this.#importsInProgress > 0;
  }

  async #mergeEverywhere(rows: readonly RowToMerge[], options: RequestOptions): Promise<ImportCounts> {
    this.#importsInProgress += 1;
    try {
      return await this.#mergeAndSend(rows, options);
    } finally {
      this.#importsInProgress -= 1;
    }
  }

  /** Merges the rows into this store where it is a replica, and sends them to the other replicas. */
  async #mergeAndSend(rows: readonly RowToMerge[], options: RequestOptions): Promise<ImportCounts> {
    const { localStore } = this.#context;
    const groups = this.#groupByReplicas(rows);
    const rowsWithoutReplica = groups
      .filter(({ isHere, others }) => !isHere && others.length === 0)
      .flatMap((group) => group.rows);
    if (rowsWithoutReplica.length > 0)
      throw new MeridianError(
        'REPLICA_UNAVAILABLE',
        'No replica can be reached for some of the records. Nothing was written. Try again later.',
        {
          records: rowsWithoutReplica.length,
        },
      );
    const { changed } = await localStore.merge(groups.filter(({ isHere }) => isHere).flatMap((group) => group.rows));
    const remoteCounts = await Promise.all(groups.map((group) => this.#sendGroup(group, options)));
    const counts = remoteCounts.reduce(addCounts, {
      applied: changed.length,
      concurrent: changed.filter(({ isConflict }) => isConflict).length,
      unconfirmed: 0,
      behind: [],
    });
    if (counts.behind.length > 0) await this.#scheduleComparisons(counts.behind);
    return counts;
  }

  /** Durably schedules anti-entropy with the stores that missed some of the records. */
  async #scheduleComparisons(stores: readonly StoreName[]): Promise<void> {
    await scheduleComparisons(this.#context.store, stores).catch(() => {
      throw new MeridianError(
        'OUTCOME_UNKNOWN',
        'The imported records may not have reached all replicas, and their repair could not be scheduled. Import them again.',
        {
          stores: [...new Set(stores)],
        },
      );
    });
  }

  /**
   * Sends a group of rows to its other replicas. If this store holds the rows, they are durable already. Otherwise at least one replica
   * must confirm them.
   */
  async #sendGroup({ isHere, others, missing, rows }: RowGroup, options: RequestOptions): Promise<ImportCounts> {
    const outcomes = await Promise.allSettled(
      others.map((peer) => sendRows(this.#context.calls, peer.node, rows, options)),
    );
    const failed = others.filter((_peer, at) => outcomes[at]?.status === 'rejected').map(({ storeName }) => storeName);
    // The local merge has already counted these rows as `applied` or `concurrent`.
    if (isHere) return { applied: 0, concurrent: 0, unconfirmed: 0, behind: [...missing, ...failed] };
    const confirmed = outcomes.filter((outcome) => outcome.status === 'fulfilled').map(({ value }) => value);
    if (confirmed.length === 0) return { applied: 0, concurrent: 0, unconfirmed: rows.length, behind: [] };
    // The replicas may report different counts. Use those of the replica that applied the most rows.
    const highestCounts = confirmed.reduce((one, other) => (other.applied > one.applied ? other : one));
    return { ...highestCounts, unconfirmed: 0, behind: [] };
  }
}

function totalValueBytes({ siblings, changes }: VersionedRecord): number {
  return siblings.reduce((sum, { body }) => sum + (body?.length ?? 0), changes?.bytes ?? 0);
}

function addCounts(left: ImportCounts, right: ImportCounts): ImportCounts {
  return {
    applied: left.applied + right.applied,
    concurrent: left.concurrent + right.concurrent,
    unconfirmed: left.unconfirmed + right.unconfirmed,
    behind: [...left.behind, ...right.behind],
  };
}

/**
 * Collects in `highestSequences`, per store, the highest sequence that imported records reference. Examines this
 * record's version vector, and the session tokens of its values.
 */
function collectSequences(record: VersionedRecord, highestSequences: Map<StoreId, Sequence>): void {
  const siblings = [...record.siblings, ...record.ledger.map(({ sibling }) => sibling)];
  const sessions = [...siblings, ...(record.changes?.keyLevelChanges ?? [])].flatMap((one) =>
    'session' in one ? one.session : [],
  );
  for (const vector of [record.vector, ...sessions]) {
    for (const [store, sequence] of vector)
      if (sequence > sequenceIn(highestSequences, store)) highestSequences.set(store, sequence);
  }
}
