import { namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import { isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { isReadable } from '@meridian/core/replication/stored-record';
import type { UpdateDecision, UpdateView } from '../../ports/store.ts';
import { Job, type PassResult } from '../runtime/job.ts';
import type { ClusterView, NodeContext } from '../store/context.ts';
import { type MergeRules, mergeRows, type RowToMerge } from '../store/rows/merge-rows.ts';

type Dependencies = ClusterView & Pick<NodeContext, 'calls' | 'clock' | 'clusterClock' | 'log' | 'metrics'>;

/**
 * The maximum number of corrupt keys that are queued for repair. Any further keys are found again when
 * the background scan next reads them.
 */
const KEYS_MAX = 10_000;
const REPLACE_EVERY_MS = 5_000;
const FETCH_TIMEOUT_MS = 10_000;
/**
 * How long a corrupt Paxos register waits before it is replaced by the copies of the other replicas. The corruption has
 * erased the promises that this replica made, and a running Paxos round may rely on them. Once a round has ended,
 * its outcome is safe with the other replicas. So the wait must outlast every round that was running at the time.
 */
const REGISTER_WAIT_MS = 5 * 60_000;

/** Repairs single records that can no longer be decoded, by replacing them with the merged copies of the other replicas. */
export class CorruptRecords {
  readonly job: Job;
  readonly #context: Dependencies;
  /** When each corrupt key was found, in monotonic time. */
  readonly #foundAtMs = new Map<RecordKey, number>();
  #lastUnrepairedAtMs = 0;

  /** `reportForMs` is how long the metrics still show the corruption after its repair. */
  constructor(context: Dependencies, reportForMs: number) {
    this.#context = context;
    this.job = new Job(context, {
      name: 'damaged-records',
      everyMs: () => REPLACE_EVERY_MS,
      retryMs: { min: REPLACE_EVERY_MS, max: 2 * REPLACE_EVERY_MS },
      onCheck: () => this.#resetMetricIfRepaired(reportForMs),
      isDue: () => this.#foundAtMs.size > 0,
      pass: () => this.#replaceEach(),
      backlog: () => this.#foundAtMs.size,
      behindAfterMs: 2 * REGISTER_WAIT_MS,
    });
  }

  /** Reports that the record of `key` cannot be decoded, and queues it for repair. */
  onCorrupt(key: RecordKey): void {
    if (this.#foundAtMs.has(key) || this.#foundAtMs.size >= KEYS_MAX) return;
    const { clock, log, metrics } = this.#context;
    this.#foundAtMs.set(key, clock.monotonicMs());
    metrics.recordsCorrupt += 1;
    metrics.recordsCorruptRecently += 1;
    log.error(
      { event: 'store.record_corrupt', namespaceId: namespaceIdOf(key) },
      'a record on disk is corrupt; repairing it from the other replicas',
    );
  }

  /** Resets the metric of recent corruption once no record has awaited repair for `reportForMs`. */
  #resetMetricIfRepaired(reportForMs: number): void {
    const { clock, metrics } = this.#context;
    if (this.#foundAtMs.size > 0) this.#lastUnrepairedAtMs = clock.monotonicMs();
    else if (clock.monotonicMs() - this.#lastUnrepairedAtMs > reportForMs) metrics.recordsCorruptRecently = 0;
  }

  /**
   * Attempts to repair each corrupt record, even if some attempts fail. Records that cannot be replaced
   * yet stay queued for the next pass.
   */
  async #replaceEach(): Promise<PassResult> {
    const errors: unknown[] = [];
    for (const key of [...this.#foundAtMs.keys()]) {
      if (this.job.isStopped) break;
      if (await this.#replace(key).catch((error: unknown) => void errors.push(error))) this.#foundAtMs.delete(key);
    }
    if (errors.length > 0) throw errors[0];
    return { isUnfinished: this.#foundAtMs.size > 0 };
  }

  /** Returns whether the key needs no further repair. */
  async #replace(key: RecordKey): Promise<boolean> {
    const { store, clock, metrics, clusterClock } = this.#context;
    const rows = await this.#fetch(key);
    // A record that cannot be replaced may be gone by now, for example with its namespace.
    if (!rows) return !isCorrupt(await store.get(key));
    const isRegister = rows.some(({ bytes }) => isRegisterBytes(bytes));
    const waitedMs = clock.monotonicMs() - (this.#foundAtMs.get(key) as number);
    if (isRegister && waitedMs < REGISTER_WAIT_MS) return false;
    const isReplaced = await store.update([key], (view) => decideReplacement(view, key, rows, clusterClock.wallMs()));
    if (isReplaced) metrics.recordsReplaced += 1;
    return true;
  }

  /**
   * Fetches the key from all other replicas. Returns `undefined` if any of them is down or still
   * bootstrapping, because that replica may be the only one with the latest value. Replication would
   * never resend that value, because this store claims to have merged it already.
   */
  async #fetch(key: RecordKey): Promise<readonly RowToMerge[] | undefined> {
    const { catalog, self, peers, calls } = this.#context;
    // `replicasRequiredForGc` returns all replicas that are not retired.
    const others = catalog.replicasRequiredForGc(key).filter(({ store }) => store !== self.store);
    const rows: RowToMerge[] = [];
    for (const { store } of others) {
      const peer = peers.bestNodeOfStore(store);
      if (!peer?.isBootstrapped || !peers.isLive(peer)) return undefined;
      const found = await calls.call(
        peer.node,
        'scrub',
        { timeoutMs: FETCH_TIMEOUT_MS },
        { kind: 'fetch', keys: [key] },
      );
      rows.push(...found.map(([, bytes]) => ({ key, bytes })));
    }
    // If the key has no other replica, keep the corrupt record, because there is nothing to replace it with.
    return others.length > 0 ? rows : undefined;
  }
}

function isCorrupt(record: Uint8Array | undefined): boolean {
  return record !== undefined && !isReadable(record);
}

/** Replaces the corrupt record with the merge of `rows`, unless it was overwritten meanwhile. If no replica has the key, it is deleted. */
function decideReplacement(
  view: UpdateView,
  key: RecordKey,
  rows: readonly RowToMerge[],
  wallMs: number,
): UpdateDecision<boolean> {
  if (!isCorrupt(view.record(0))) return { writes: [], result: false };
  if (rows.length === 0) return { writes: [{ key, record: null }], result: true };
  // Merge into an empty view without claims. With this store's real claims, the merge would drop every value as already seen.
  const empty: UpdateView = {
    store: view.store,
    nextSequence: view.nextSequence,
    claims: EMPTY_VECTOR,
    record: () => undefined,
    position: () => undefined,
    metadataEntry: () => undefined,
  };
  const rules: MergeRules = {
    wallMs,
    // These rules make the merge keep everything in `rows`, as in a bootstrap, and drop nothing as already deleted.
    // The two hooks do nothing: `addChosen` marks no Paxos value as chosen, and `isArriving` reports no layout change.
    isBootstrap: true,
    ignoresRemovalFloor: true,
    addChosen: (_key, state) => state,
    isArriving: () => false,
    missingRecords: { isBootstrapCopying: () => true, removedWrites: () => undefined },
  };
  return { writes: mergeRows(empty, rows, rules).writes, result: true };
}
