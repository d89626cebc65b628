import type { Sequence, StoreName } from '@meridian/core/base/ids';
import { isInCatalog } from '@meridian/core/cluster/definitions/namespace-definition';
import { isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { TIME_MS_MAX } from '@meridian/core/record/causality/hybrid-clock';
import { sequenceIn } from '@meridian/core/record/causality/version-vector';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { deadFromMs, decodeStored, unseenFromMs } from '@meridian/core/replication/stored-record';
import type { DeadPlace, RecordWrite, StoredRow } from '../../ports/store.ts';
import type { Peer } from '../cluster/peer.ts';
import type { Purge } from '../namespaces/purge.ts';
import { Job, type PassEnd, WHOLE_STORE_MS } from '../runtime/job.ts';
import { restAfter, sleep } from '../runtime/timing.ts';
import type { ErasureService, ErasureStatus, ErasureStep } from '../service/erasure.ts';
import type { NodeContext } from '../store/context.ts';
import { eraseLiveRows } from './erase-live-rows.ts';
import type { GarbageCollector } from './garbage-collector.ts';
import type { KeptRows } from './kept-rows.ts';

type Dependencies = Pick<
  NodeContext,
  'catalog' | 'clock' | 'clusterClock' | 'lifecycle' | 'log' | 'peers' | 'store' | 'valueCompressor'
>;

interface Collaborators {
  readonly keptRows: KeptRows;
  readonly removal: GarbageCollector;
  /**
   * `markerSweep` removes the markers (such as intents) that transactions leave on strong keys. `chosenFlags` records
   * on disk that Paxos has chosen a value. `watchPresent` returns a test of whether their current backlog is done.
   */
  readonly markerSweep: { watchPresent(): () => boolean };
  readonly chosenFlags: { watchPresent(): () => boolean };
  readonly purge: Purge;
  readonly leftoverBytes: { eraseNow(): Promise<void> };
}

const PAGE = { rowsMax: 256, bytesMax: 4 * 1024 * 1024 };
const POLL_INTERVAL_MS = 1_000;
/**
 * An erasure stops waiting if no row has been removed for this long. That is more than the longest
 * interval between garbage collection passes.
 */
const STUCK_MS = 70_000;
/** The same timeout while some rows wait for a store that is down. That is one normal interval between passes. */
const ABSENT_MS = 12_000;
/**
 * How long an erasure waits for transactions' markers to be removed, which is enough for any one transaction. A key
 * has markers for longer only if new transactions keep using it.
 */
const SETTLE_MS = 30_000;

/**
 * Physically erases the bytes of deleted and expired keys from this node's store. Garbage collection removes their rows by its
 * usual rules, except that it skips the retention period that lets watchers see deletions. Then the old values of
 * updated fields are blanked in live keys, and the store rewrites its files.
 * Replicas merge their ledgers, so an erasure is complete only when every node has done it.
 */
export class Erasure implements ErasureService {
  readonly job: Job;
  readonly #context: Dependencies;
  readonly #collaborators: Collaborators;
  #state: Pick<ErasureStatus, 'phase' | 'keysLeft' | 'problem' | 'unerased'> = {
    phase: 'none',
    keysLeft: 0,
    problem: null,
  };
  /** The number of requested steps that have not ended. They run sequentially. */
  #pendingSteps = 0;
  /** Until when some tombstones of strong keys must stay, because they store responses for clients that may retry. */
  #responsesUntilMs: number | null = null;
  #lastStep: Promise<void> = Promise.resolve();

  constructor(context: Dependencies, collaborators: Collaborators) {
    this.#context = context;
    this.#collaborators = collaborators;
    this.job = new Job(context, {
      name: 'erasure',
      isDue: () => this.#pendingSteps > 0,
      backlog: () => (this.#pendingSteps > 0 ? this.#state.keysLeft : 0),
      behindAfterMs: WHOLE_STORE_MS,
    });
  }

  status(): ErasureStatus {
    const waitingFor = this.#state.keysLeft === 0 ? [] : this.#collaborators.removal.metrics().waitingFor;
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
    this.#lastStep = this.#lastStep.then(() => this.job.track(() => this.#runStep(step)));
    // Omit the key names, because only `status` checks who may see them.
    return { ...this.status(), unerased: undefined };
  }

  async #runStep(step: ErasureStep): Promise<PassEnd> {
    const problem = await this.#run(step).catch((error: unknown) => (error as Error).message);
    this.#state = { ...this.#state, problem, phase: --this.#pendingSteps === 0 ? 'ended' : 'removing' };
    if (problem !== null) return { problem: 'it is incomplete, and "meridian erase" says why' };
    return { isUnfinished: this.#state.keysLeft > 0 };
  }

  /** Runs a step as far as possible. Returns the reason why the erasure is incomplete, or `null`. */
  async #run(step: ErasureStep): Promise<string | null> {
    const { catalog, store } = this.#context;
    const { keptRows, leftoverBytes, purge } = this.#collaborators;
    await store.shared?.refresh();
    const upTo = store.sequence;
    const problems = catalog.layout.isChanging ? ['the layout is changing'] : [];
    keptRows.isWaived = true;
    try {
      await this.#untilSettled();
      const behind = await this.#untilReplicated();
      if (behind.length > 0) problems.push(`its writes have not reached ${behind.join(', ')}`);
      for (const id of catalog.dropped()) await purge.removeAll(id);
      await this.#untilRemoved();
    } finally {
      keptRows.isWaived = false;
    }
    if (step === 'erase') {
      this.#state = { ...this.#state, phase: 'rewriting' };
      const unerased = await eraseLiveRows(this.#context, upTo);
      this.#state = { ...this.#state, unerased };
      store.shared?.forgetRows();
      await leftoverBytes.eraseNow();
      const copies = (await store.olderCopies?.()) ?? [];
      if (copies.length > 0)
        problems.push(`older copies stay in its store's directory until you delete them: ${copies.join(', ')}`);
    }
    return problems.join('; ') || null;
  }

  /**
   * Waits for strong keys to drop their former values. A row keeps its former value until a transaction's markers are
   * gone, and the next value is marked as chosen.
   */
  async #untilSettled(): Promise<void> {
    const { clock } = this.#context;
    for (const part of [this.#collaborators.markerSweep, this.#collaborators.chosenFlags]) {
      const [isSettled, endMs] = [part.watchPresent(), clock.monotonicMs() + SETTLE_MS];
      while (!isSettled() && clock.monotonicMs() < endMs) await sleep(clock, POLL_INTERVAL_MS);
    }
  }

  /**
   * Waits for this store's writes to replicate, because a store that lacks a write still has the value
   * that the write replaced. Returns the stores that did not catch up in time.
   */
  async #untilReplicated(): Promise<readonly StoreName[]> {
    const { catalog, clock, lifecycle, peers, store } = this.#context;
    const [{ id, sequence }, startedAtMs] = [store, clock.monotonicMs()];
    const hasAll = ({ applied }: Peer) => sequenceIn(applied, id) >= sequence;
    for (;;) {
      const behind = peers
        .otherStores()
        .flatMap(([name, nodes]) => (catalog.layout.isRetiredAndAway(name) || nodes.some(hasAll) ? [] : name));
      const waitMs = behind.every((name) => peers.isStoreLive(name)) ? STUCK_MS : ABSENT_MS;
      if (behind.length === 0 || lifecycle.isStopping || clock.monotonicMs() - startedAtMs > waitMs) return behind;
      await sleep(clock, POLL_INTERVAL_MS);
    }
  }

  /**
   * Waits for the dead rows to be removed. Keys that are deleted or expire in the meantime are not
   * waited for, so that this ends under any load.
   */
  async #untilRemoved(): Promise<void> {
    const { clock, clusterClock, peers, store } = this.#context;
    const atMs = Math.floor(clusterClock.wallMs());
    let answersUntilMs = 0;
    await this.#eachPage(TIME_MS_MAX, (rows) => {
      for (const { record } of rows)
        if (isRegisterBytes(record) && unseenFromMs(record) === 0)
          answersUntilMs = Math.max(answersUntilMs, deadFromMs(record) ?? 0);
      return this.#dropLedgers(rows, atMs);
    });
    this.#responsesUntilMs = answersUntilMs > atMs ? answersUntilMs : null;
    const upTo: Sequence = store.sequence;
    let [fewest, lastProgressMs] = [Number.POSITIVE_INFINITY, 0];
    for (;;) {
      let keysLeft = 0;
      await this.#eachPage(atMs, async (rows) => {
        // The catalog holds no client data, and keeps its rows.
        const ofClients = rows.filter(({ key }) => !isInCatalog(key));
        keysLeft += ofClients.filter(({ sequence, record }) => sequence <= upTo || deadFromMs(record) !== 0).length;
      });
      this.#state = { ...this.#state, keysLeft };
      if (keysLeft < fewest) [fewest, lastProgressMs] = [keysLeft, clock.monotonicMs()];
      const waitsForDownStore = this.status().waitingFor.some((name) => !peers.isStoreLive(name));
      if (keysLeft === 0 || clock.monotonicMs() - lastProgressMs > (waitsForDownStore ? ABSENT_MS : STUCK_MS)) return;
      await sleep(clock, POLL_INTERVAL_MS);
    }
  }

  async #eachPage(atMs: number, onPage: (rows: readonly StoredRow[]) => Promise<void>): Promise<void> {
    const { clock, lifecycle, store } = this.#context;
    let place: DeadPlace | undefined;
    do {
      if (lifecycle.isStopping) throw new Error('the node is stopping');
      const startedAtMs = clock.monotonicMs();
      const page = await store.deadRows(atMs, place, PAGE);
      await onPage(page.rows);
      place = page.next;
      await restAfter(clock, startedAtMs);
    } while (place !== undefined);
  }

  /**
   * Drops the ledgers of keys without a value. Such a key would otherwise stay for as long as its ledger has values that lost a conflict.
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
  const record = bytes && !isRegisterBytes(bytes) ? decodeStored(bytes) : undefined;
  if (!record || record.ledger.length === 0) return undefined;
  const bare = encodeRecord({ ...record, ledger: [] });
  return (deadFromMs(bare) ?? Number.POSITIVE_INFINITY) <= atMs ? bare : undefined;
}
