import type { Sequence, StoreName } from '@meridian/core/base/ids';
import { isInCatalog } from '@meridian/core/cluster/definitions/namespace-definition';
import { isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { TIME_MS_MAX } from '@meridian/core/record/causality/hybrid-clock';
import { sequenceIn } from '@meridian/core/record/causality/version-vector';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { collectableFromMs, decodeRowAsRecord, hiddenFromReadsAtMs } from '@meridian/core/replication/stored-record';
import type { DeadRowCursor, RecordWrite, StoredRow } from '../../ports/store.ts';
import type { Peer } from '../cluster/peer.ts';
import type { Purge } from '../namespaces/purge.ts';
import { FULL_SCAN_BEHIND_AFTER_MS, Job, type PassResult } from '../runtime/job.ts';
import { pauseForElapsedTime, sleep } from '../runtime/timing.ts';
import type { ErasureService, ErasureStatus, ErasureStep } from '../service/erasure.ts';
import type { NodeContext } from '../store/context.ts';
import { type LackingStoresContext, refillAdvice, storesLackingRows } from '../store/losses/lacking-stores.ts';
import { eraseHiddenDataInLiveRows } from './erase-live-rows.ts';
import type { GarbageCollector } from './garbage-collector.ts';
import type { RowRetention } from './row-retention.ts';

type Dependencies = LackingStoresContext &
  Pick<NodeContext, 'catalog' | 'clock' | 'clusterClock' | 'lifecycle' | 'log' | 'valueCompressor'>;

interface Collaborators {
  readonly retention: RowRetention;
  readonly collector: GarbageCollector;
  /**
   * Removes the markers (such as intents) that transactions leave on strong keys. `trackCurrentBacklog` takes a
   * snapshot of the work that is pending now, and returns a function that says whether all of that work has been done.
   */
  readonly markerSweep: { trackCurrentBacklog(): () => boolean };
  /** Records in a strong key's row that Paxos has chosen its value. `trackCurrentBacklog` works as above. */
  readonly chosenFlags: { trackCurrentBacklog(): () => boolean };
  /** Deletes the rows of dropped namespaces. */
  readonly purge: Purge;
  /** Rewrites the store's files, which still contain the bytes of removed rows. */
  readonly leftoverBytes: { eraseNow(): Promise<void> };
}

const PAGE = { rowsMax: 256, bytesMax: 4 * 1024 * 1024 };
const POLL_INTERVAL_MS = 1_000;
/**
 * An erasure stops waiting if no row has been removed for this long. That is more than the longest
 * interval between garbage collection passes. The wait for replication has the same limit.
 */
const NO_PROGRESS_MS = 70_000;
/** The same timeout while some rows wait for a store that is down. That is one normal interval between passes. */
const NO_PROGRESS_WITH_STORE_DOWN_MS = 12_000;
/**
 * How long an erasure waits for transactions' markers to be removed, which is enough for any one transaction. A key
 * has markers for longer only if new transactions keep using it.
 */
const MARKER_WAIT_MS = 30_000;

/**
 * Physically erases the bytes of deleted and expired keys from this node's store. A delete alone leaves them in rows
 * that await garbage collection, and then in the store's files. An operator requests two steps:
 * - `remove` waits until garbage collection has removed the rows of those keys. The usual rules apply, except for the
 *   retention period that lets watchers see deletions.
 * - `erase` does the same, then blanks the old values of updated fields in live keys, and rewrites the store's files.
 * Both steps drop the ledgers of deleted and expired keys. An erasure is complete only when every node has done it:
 * until then, such a ledger can be merged back in from another replica.
 */
export class Erasure implements ErasureService {
  readonly job: Job;
  readonly #context: Dependencies;
  readonly #collaborators: Collaborators;
  /** `keysLeft` counts the rows that still await removal. `unerased` reports the old data that `erase` had to leave. */
  #state: Pick<ErasureStatus, 'phase' | 'keysLeft' | 'problem' | 'unerased'> = {
    phase: 'none',
    keysLeft: 0,
    problem: null,
  };
  /** The number of requested steps that have not ended. They run sequentially. */
  #pendingSteps = 0;
  /**
   * Until when some tombstones of strong keys must stay, because they store responses for clients that may retry. The
   * status reports this as `answersUntilMs`.
   */
  #responsesUntilMs: number | null = null;
  #lastStep: Promise<void> = Promise.resolve();

  constructor(context: Dependencies, collaborators: Collaborators) {
    this.#context = context;
    this.#collaborators = collaborators;
    this.job = new Job(context, {
      name: 'erasure',
      isDue: () => this.#pendingSteps > 0,
      backlog: () => (this.#pendingSteps > 0 ? this.#state.keysLeft : 0),
      behindAfterMs: FULL_SCAN_BEHIND_AFTER_MS,
    });
  }

  status(): ErasureStatus {
    const waitingFor = this.#state.keysLeft === 0 ? [] : this.#collaborators.collector.metrics().waitingFor;
    // Only a store with files of its own, such as LevelDB, can rewrite them (`eraseRemoved`).
    const hasOwnFiles = this.#context.store.eraseRemoved !== undefined;
    return {
      ...this.#state,
      hasOwnFiles,
      answersUntilMs: this.#responsesUntilMs,
      waitingFor: waitingFor.map(({ store }) => store),
    };
  }

  async begin(step: ErasureStep): Promise<ErasureStatus> {
    if (this.#pendingSteps++ === 0) this.#state = { phase: 'removing', keysLeft: 0, problem: null };
    this.#lastStep = this.#lastStep.then(() => this.job.runItem(() => this.#runStep(step)));
    // `unerased` names keys, and only a `status` call is filtered by which keys the caller may read.
    return { ...this.status(), unerased: undefined };
  }

  async #runStep(step: ErasureStep): Promise<PassResult> {
    const problem = await this.#eraseAndFindProblems(step).catch((error: unknown) => (error as Error).message);
    this.#state = { ...this.#state, problem, phase: --this.#pendingSteps === 0 ? 'ended' : 'removing' };
    if (problem !== null)
      return { problem: 'the erasure of deleted data is incomplete; run "meridian erase" to see why' };
    return { isUnfinished: this.#state.keysLeft > 0 };
  }

  /** Runs a step as far as possible. Returns the reason why the erasure is incomplete, or `null`. */
  async #eraseAndFindProblems(step: ErasureStep): Promise<string | null> {
    const { catalog, store } = this.#context;
    const { retention, leftoverBytes, purge } = this.#collaborators;
    await store.shared?.refresh();
    const startSequence = store.sequence;
    const problems = catalog.layout.isChanging ? ['the layout is changing'] : [];
    // Suspend the retention period of deleted and expired rows, so that garbage collection may remove them now.
    retention.isSuspended = true;
    try {
      await this.#waitForFormerValuesToGo();
      const behind = await this.#waitForReplication();
      if (behind.length > 0) problems.push(`this node's writes have not reached ${behind.join(', ')}`);
      for (const id of catalog.droppedNamespaceIds()) await purge.removeAll(id);
      await this.#waitForRowRemoval();
    } finally {
      retention.isSuspended = false;
    }
    if (step === 'erase') {
      this.#state = { ...this.#state, phase: 'rewriting' };
      const unerased = await eraseHiddenDataInLiveRows(this.#context, startSequence);
      this.#state = { ...this.#state, unerased };
      store.shared?.clearRowCache();
      await leftoverBytes.eraseNow();
      const copies = (await store.olderCopies?.()) ?? [];
      if (copies.length > 0)
        problems.push(
          `old copies of the data remain in this node's store directory until you delete them: ${copies.join(', ')}`,
        );
    }
    // A delete at such a store may have found nothing, and left the key at the other replicas.
    const lacking = storesLackingRows(this.#context);
    if (lacking.length > 0)
      problems.push(`deletes may have missed keys, so repeat them after a refill: ${refillAdvice(lacking)}`);
    return problems.join('; ') || null;
  }

  /**
   * Waits for strong keys to drop their former values. A row keeps its former value in two cases: until the markers of
   * the transaction that replaced it are removed, and until the row records that the next value is chosen.
   */
  async #waitForFormerValuesToGo(): Promise<void> {
    const { clock } = this.#context;
    for (const backlog of [this.#collaborators.markerSweep, this.#collaborators.chosenFlags]) {
      const [isBacklogDone, endMs] = [backlog.trackCurrentBacklog(), clock.monotonicMs() + MARKER_WAIT_MS];
      while (!isBacklogDone() && clock.monotonicMs() < endMs) await sleep(clock, POLL_INTERVAL_MS);
    }
  }

  /**
   * Waits for this store's writes to replicate, because a store that lacks a write still has the value
   * that the write replaced. Returns the stores that did not catch up in time.
   */
  async #waitForReplication(): Promise<readonly StoreName[]> {
    const { catalog, clock, lifecycle, peers, store } = this.#context;
    const [{ id, sequence }, startedAtMs] = [store, clock.monotonicMs()];
    const hasAllWrites = ({ claims }: Peer) => sequenceIn(claims, id) >= sequence;
    for (;;) {
      const behind = peers
        .otherStores()
        .flatMap(([name, nodes]) => (catalog.layout.isRetiredAndAway(name) || nodes.some(hasAllWrites) ? [] : name));
      const waitMs = behind.every((name) => peers.isStoreLive(name)) ? NO_PROGRESS_MS : NO_PROGRESS_WITH_STORE_DOWN_MS;
      if (behind.length === 0 || lifecycle.isStopping || clock.monotonicMs() - startedAtMs > waitMs) return behind;
      await sleep(clock, POLL_INTERVAL_MS);
    }
  }

  /**
   * Waits for the deleted and expired rows to be removed. Keys that are deleted or expire in the meantime are not
   * waited for, so that this ends under any load.
   */
  async #waitForRowRemoval(): Promise<void> {
    const { clock, clusterClock, peers, store } = this.#context;
    const atMs = Math.floor(clusterClock.wallMs());
    // First pass, over all rows that are deleted or have a TTL: drop ledgers, and find how long tombstones must stay.
    let responsesUntilMs = 0;
    await this.#forEachDeadPage(TIME_MS_MAX, (rows) => {
      // `hiddenFromReadsAtMs` is 0 for a deleted row. A deleted register keeps its responses for retries until
      // `collectableFromMs`.
      for (const { record } of rows)
        if (isRegisterBytes(record) && hiddenFromReadsAtMs(record) === 0)
          responsesUntilMs = Math.max(responsesUntilMs, collectableFromMs(record) ?? 0);
      return this.#dropLedgers(rows, atMs);
    });
    this.#responsesUntilMs = responsesUntilMs > atMs ? responsesUntilMs : null;
    const startSequence: Sequence = store.sequence;
    // Then poll until garbage collection has removed the rows, or has stopped making progress.
    let [fewestKeysLeft, lastProgressMs] = [Number.POSITIVE_INFINITY, 0];
    for (;;) {
      let keysLeft = 0;
      await this.#forEachDeadPage(atMs, async (rows) => {
        // The catalog holds no client data, and keeps its rows.
        const clientRows = rows.filter(({ key }) => !isInCatalog(key));
        // Count every row except the tombstones that were written after `startSequence`. `collectableFromMs` is 0 for
        // a tombstone, and the expiry time for an expired row.
        keysLeft += clientRows.filter(
          ({ sequence, record }) => sequence <= startSequence || collectableFromMs(record) !== 0,
        ).length;
      });
      this.#state = { ...this.#state, keysLeft };
      if (keysLeft < fewestKeysLeft) [fewestKeysLeft, lastProgressMs] = [keysLeft, clock.monotonicMs()];
      const waitsForDownStore = this.status().waitingFor.some((name) => !peers.isStoreLive(name));
      if (
        keysLeft === 0 ||
        clock.monotonicMs() - lastProgressMs > (waitsForDownStore ? NO_PROGRESS_WITH_STORE_DOWN_MS : NO_PROGRESS_MS)
      )
        return;
      await sleep(clock, POLL_INTERVAL_MS);
    }
  }

  /** Pages through the rows that are deleted, or expire by `atMs`. */
  async #forEachDeadPage(atMs: number, onPage: (rows: readonly StoredRow[]) => Promise<void>): Promise<void> {
    const { clock, lifecycle, store } = this.#context;
    let position: DeadRowCursor | undefined;
    do {
      if (lifecycle.isStopping)
        throw new Error(
          'the erasure was interrupted, because the node is stopping; run "meridian erase" again after its restart',
        );
      const startedAtMs = clock.monotonicMs();
      const page = await store.deadRows(atMs, position, PAGE);
      await onPage(page.rows);
      position = page.next;
      await pauseForElapsedTime(clock, startedAtMs);
    } while (position !== undefined);
  }

  /**
   * Drops the ledgers of keys without a value. Such a key would otherwise stay for as long as its ledger has values
   * that lost a conflict.
   */
  async #dropLedgers(rows: readonly StoredRow[], atMs: number): Promise<void> {
    const keys = rows.filter(({ record }) => withoutLedger(record, atMs)).map(({ key }) => key);
    if (keys.length === 0) return;
    await this.#context.store.update(keys, (view) => ({
      writes: keys.flatMap((key, at): RecordWrite[] => {
        const record = withoutLedger(view.record(at), atMs);
        return record ? [{ key, record }] : [];
      }),
      result: undefined,
    }));
  }
}

/** The record without its ledger. `undefined` unless the record has a ledger, and no value at that time. */
function withoutLedger(bytes: Uint8Array | undefined, atMs: number): Uint8Array | undefined {
  const record = bytes && !isRegisterBytes(bytes) ? decodeRowAsRecord(bytes) : undefined;
  if (!record || record.ledger.length === 0) return undefined;
  const ledgerlessRecord = encodeRecord({ ...record, ledger: [] });
  return (collectableFromMs(ledgerlessRecord) ?? Number.POSITIVE_INFINITY) <= atMs ? ledgerlessRecord : undefined;
}
