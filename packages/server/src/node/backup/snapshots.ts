// Each store is backed up on its own: a job, its *copy*, uploads the store's rows in write order to a *target* (a
// directory or bucket). If the copies ended at different times, a restore could get only half of a transaction. So the
// nodes end their copies together, in a cluster-wide snapshot called a *cut* (rule 11 of
// docs/internals/transactions.md).
//
// One node leads the cut, and takes all nodes through these steps (`lead-cut.ts`):
// 1. `prepare`: each copy catches up with its store, so that the next steps are short.
// 2. `hold`: each store delays the writes that finish committed transactions, for at most `HOLD_MS_MAX`. No transaction
//    can then be finished and cleaned up between the reads of two stores (`node/store/metadata/backup-holds.ts`).
// 3. `copy`: each store's remaining rows, its *part* of the cut, are read into memory.
// 4. `release`, or `abandon` for a store that is left out of the cut: the hold ends.
// The parts are uploaded only afterwards, so a hold never waits for the target. Each node reports its finished upload
// to the others with the step `stored`.

import { compareKeys, type NodeName } from '@meridian/core/base/ids';
import { HOLD_MS_MAX } from '@meridian/core/protocol/backup-names';
import type { Call, Result } from '@meridian/core/protocol/calls';
import { pollUntil, withTimeout } from '../runtime/timing.ts';
import type { ClusterView, NodeContext } from '../store/context.ts';
import {
  hasEverHadBackupHold,
  placeBackupHold,
  recordBackupHoldsInUse,
  releaseBackupHold,
} from '../store/metadata/backup-holds.ts';
import type { ChainReadPosition, OnReadToEnd } from './cut-buffer.ts';
import { filterStrongNamespaces, storesCoverNamespaces } from './enough-stores.ts';
import { BUSY_REMARK, type CallStep, leadCut, PREPARE_MS } from './lead-cut.ts';
import type { StoredCuts } from './stored-cuts.ts';

type Dependencies = ClusterView & Pick<NodeContext, 'calls' | 'clock' | 'clusterClock' | 'hashes'>;

/** The timeout for asking a leader for a cut. It allows for a cut that is already running, and then the new one. */
const LEAD_CALL_MS = 25_000;
/** How many times a manually requested backup asks for a cut, until it gets one that includes this node's store. */
const ATTEMPTS_MAX = 3;
/** A scheduled backup reuses a cut that is younger than this fraction of its interval. Below 1 to allow for jitter. */
const CUT_INTERVAL_FRACTION_MIN = 0.9;

/** In `prepare`, a copy catches up if it is more than this many writes behind its store. */
const WRITES_IN_HOLD_MAX = 500;

/**
 * Whether this store can join a cut.
 * - `copying`: not yet, because its copy has not reached the end of the store.
 * - `busy`: not yet, because its part of an earlier cut is not uploaded.
 * - `unable`: no, and waiting would not help. For example, the node is stopping.
 * - `ready`: yes. The store was read up to the sequence `upTo`. `cut` is the id of the cut that ends there, if any.
 */
export type CutReadiness =
  { readonly state: 'copying' | 'busy' | 'unable' } | ({ readonly state: 'ready' } & ChainReadPosition);

/** The interface through which cuts control the copies of this node's store, one per target. */
export interface CutCopies {
  /** The interval of scheduled backups to the target, or 0 if it has no schedule. */
  backupIntervalMs(target: string): number;
  readiness(target: string): CutReadiness;
  /** Starts a copy, unless one is running. */
  catchUp(target: string): void;
  /** Reads the rest of the store into memory, calls `onRead` if that succeeded, and then starts the upload. */
  read(target: string, onRead: OnReadToEnd): Promise<void>;
  /** The record of which stores have uploaded their parts of the recent cuts. */
  storedCuts(target: string): StoredCuts | undefined;
}

/** The state of this store's participation in one cut, from the `copy` step until the release. */
interface Participation {
  readonly id: string;
  /** Resolves with whether the store was read to its end. */
  readonly wasRead: PromiseWithResolvers<boolean>;
  /** Resolves with whether the hold lasted until the leader released it, and the leader included this store. */
  readonly holdLasted: PromiseWithResolvers<boolean>;
}

/** A cut that this node leads. `members` resolves with the nodes whose stores are in it. */
interface LedCut {
  readonly askedAtMs: number;
  readonly members: Promise<readonly NodeName[]>;
  hasBegun: boolean;
}

/**
 * Requests cuts, leads them, and performs their steps on this node's store.
 *
 * After its own backup, a node asks the live node whose name sorts first to lead a cut. Nodes need not agree on the
 * leader, because each cut has its own id and its own holds.
 */
export class BackupSnapshots {
  readonly #context: Dependencies;
  readonly #copies: CutCopies;
  /** These three collections are keyed by backup target. */
  readonly #participations = new Map<string, Participation>();
  readonly #led = new Map<string, LedCut>();
  readonly #requestedCuts = new Map<string, Promise<void>>();
  #hasSeenTransactions = false;
  #lastCutMs = 0;

  constructor(context: Dependencies, copies: CutCopies) {
    this.#context = context;
    this.#copies = copies;
  }

  /** Called when a backup reads a key that has been in a transaction. From then on, backups need cuts. */
  readonly onTransactionSeen = (): void => {
    const wereNeeded = this.needsCuts;
    this.#hasSeenTransactions = true;
    // Persist that cuts are needed, because after a restart the copy resumes past this key's row. A failure is ignored:
    // a store that accepts no writes cannot be held either.
    if (!wereNeeded && this.needsCuts) recordBackupHoldsInUse(this.#context.store).catch(() => undefined);
  };

  /** Cuts are needed once there have been transactions. The backup of a cluster's only store is consistent anyway. */
  get needsCuts(): boolean {
    const { store, peers } = this.#context;
    return (this.#hasSeenTransactions || hasEverHadBackupHold(store)) && peers.otherStores().length > 0;
  }

  /** Whether a manually requested backup to this target is still waiting for its cut. */
  isAwaited(target: string): boolean {
    return this.#requestedCuts.has(target);
  }

  /**
   * Asks the leader for a cut, if cuts are needed. `isRequested` is set for a manually requested backup, which needs a
   * new cut (`lead-now`). A scheduled backup can reuse a recent one (`lead`).
   */
  requestCut(target: string, isRequested: boolean): void {
    if (!this.needsCuts) return;
    const lead = async (): Promise<void> => {
      for (let attemptsLeft = isRequested ? ATTEMPTS_MAX : 1; attemptsLeft > 0; attemptsLeft--) {
        const [leader = this.#context.self.node] = this.#liveNodes();
        // The cut's id is empty, because the leader chooses it.
        const step = isRequested ? 'lead-now' : 'lead';
        const response = await this.#call(leader, { kind: 'cut', step, target, id: '' }, LEAD_CALL_MS);
        if (response?.isDone) return;
      }
    };
    const asking = lead().then(() => {
      if (this.#requestedCuts.get(target) === asking) this.#requestedCuts.delete(target);
    });
    if (isRequested) this.#requestedCuts.set(target, asking);
  }

  /**
   * Handles a request to lead a cut, or one step of a cut. For a request to lead, `isDone` says whether the cut
   * includes the caller's store. For a step, it says whether the step succeeded.
   * @throws StoreFullError, StoreFailedError
   */
  async onCall(from: NodeName, { step, target, id }: Call<'cut'>): Promise<Result<'cut'>> {
    this.#hasSeenTransactions = true;
    const { store, clusterClock } = this.#context;
    switch (step) {
      case 'lead':
      case 'lead-now': {
        const members = await this.#lead(from, target, step === 'lead-now');
        return { isDone: members.includes(from), remark: null };
      }
      case 'prepare':
        return this.#prepare(target);
      case 'hold':
        await placeBackupHold(store, id, clusterClock.wallMs());
        return { isDone: true, remark: null };
      case 'copy':
        return { isDone: await this.#copy(target, id), remark: null };
      case 'stored':
        return this.#onStored(from, target, id);
      default:
        return { isDone: await this.#release(target, id, step === 'release'), remark: null };
    }
  }

  /**
   * Lets this store's copy catch up, and responds whether it is ready. If the store has not changed since an earlier
   * cut, the response includes that cut's id, so that the leader can reuse the cut.
   */
  async #prepare(target: string): Promise<Result<'cut'>> {
    const { clock, store } = this.#context;
    const requiredSequence = store.sequence - WRITES_IN_HOLD_MAX;
    await pollUntil(clock, PREPARE_MS, () => {
      const readiness = this.#copies.readiness(target);
      if (readiness.state !== 'ready') return readiness.state === 'unable';
      if (readiness.upTo < requiredSequence) this.#copies.catchUp(target);
      return readiness.upTo >= requiredSequence;
    });
    const readiness = this.#copies.readiness(target);
    if (readiness.state !== 'ready') return { isDone: false, remark: readiness.state === 'busy' ? BUSY_REMARK : null };
    return { isDone: true, remark: (readiness.upTo === store.sequence && readiness.cut) || null };
  }

  /** The `copy` step. Returns whether the store was read to its end within `HOLD_MS_MAX`. */
  async #copy(target: string, id: string): Promise<boolean> {
    const part: Participation = { id, wasRead: Promise.withResolvers(), holdLasted: Promise.withResolvers() };
    const onRead: OnReadToEnd = async () => {
      part.wasRead.resolve(true);
      return (await this.#resultWithin(HOLD_MS_MAX, part.holdLasted.promise)) ? part.id : undefined;
    };
    this.#participations.get(target)?.holdLasted.resolve(false);
    this.#participations.set(target, part);
    void this.#copies.read(target, onRead).then(() => part.wasRead.resolve(false));
    return (await this.#resultWithin(HOLD_MS_MAX, part.wasRead.promise)) ?? false;
  }

  /**
   * A peer reports that it has uploaded its part of a cut. Responds whether this store has uploaded its part too.
   */
  #onStored(from: NodeName, target: string, id: string): Result<'cut'> {
    const { peers } = this.#context;
    const [peer, stored] = [peers.get(from), this.#copies.storedCuts(target)];
    return {
      isDone: Boolean(peer && !peers.isRetired(peer) && stored?.onPeerStored(peer.storeName, id)),
      remark: null,
    };
  }

  async #release(target: string, id: string, isIncluded: boolean): Promise<boolean> {
    const hasLasted = await releaseBackupHold(this.#context.store, id);
    const part = this.#participations.get(target);
    if (part?.id !== id) return false;
    this.#participations.delete(target);
    part.holdLasted.resolve(hasLasted && isIncluded);
    return hasLasted;
  }

  /**
   * Leads a cut, and returns the nodes whose stores are in it. Cuts for one target run one at a time, and all callers
   * that need a new cut while one is running share the next one.
   */
  async #lead(from: NodeName, target: string, isRequested: boolean): Promise<readonly NodeName[]> {
    const { clock } = this.#context;
    const last = this.#led.get(target);
    const isRecent =
      last && clock.monotonicMs() - last.askedAtMs < CUT_INTERVAL_FRACTION_MIN * this.#copies.backupIntervalMs(target);
    if (isRecent && !isRequested && (await last.members).includes(from)) return last.members;
    const previousCut = this.#led.get(target);
    if (previousCut && !previousCut.hasBegun) return previousCut.members;
    const members = Promise.resolve(previousCut?.members).then(() => {
      ledCut.hasBegun = true;
      // The id encodes the time of the cut, so it is generated only once the stores are prepared.
      let id = '';
      const call: CallStep = (node, step, timeoutMs) => {
        if (step !== 'prepare') id ||= this.#newId();
        return this.#call(node, { kind: 'cut', step, target, id }, timeoutMs);
      };
      return leadCut(
        this.#liveNodes(),
        call,
        () => clock.monotonicMs(),
        (nodes) => this.#areEnough(nodes),
      );
    });
    const ledCut: LedCut = { askedAtMs: clock.monotonicMs(), members, hasBegun: false };
    this.#led.set(target, ledCut);
    return members;
  }

  #areEnough(members: readonly NodeName[]): boolean {
    const { catalog, peers, self } = this.#context;
    const stores = new Set(members.map((node) => (node === self.node ? self.store : peers.get(node)?.storeName)));
    return storesCoverNamespaces(filterStrongNamespaces(catalog.all()), stores, this.#context);
  }

  /** Makes a unique id for a cut from the time and a hash of this node's name. */
  #newId(): string {
    const { clusterClock, hashes, self } = this.#context;
    this.#lastCutMs = Math.max(this.#lastCutMs + 1, Math.floor(clusterClock.wallMs()));
    return `${this.#lastCutMs}${BigInt.asUintN(40, hashes.text(self.node)).toString(36)}`;
  }

  #liveNodes(): readonly NodeName[] {
    const { peers, self } = this.#context;
    const live = [...peers.all()].filter((peer) => peers.isLive(peer) && !peers.isRetired(peer));
    return [self.node, ...live.map(({ node }) => node)].sort(compareKeys);
  }

  #call(node: NodeName, call: Call<'cut'>, timeoutMs: number): Promise<Result<'cut'> | undefined> {
    const { self, calls } = this.#context;
    if (node === self.node) return this.#resultWithin(timeoutMs, this.onCall(node, call));
    // `'cut'` is the request id that appears in the logs.
    return calls.call(node, 'cut', timeoutMs, call).catch(() => undefined);
  }

  /** Resolves with the result of `work`, or with `undefined` if `work` fails or times out. */
  #resultWithin<Result>(timeoutMs: number, work: Promise<Result>): Promise<Result | undefined> {
    return withTimeout(
      this.#context.clock,
      timeoutMs,
      work,
      () => new Error('this node did not finish its part of a backup snapshot in time'),
    ).catch(() => undefined);
  }
}
