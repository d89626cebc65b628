import {
  type NamespaceId,
  NO_SEQUENCE,
  namespaceIdOf,
  type RecordKey,
  type Sequence,
  type StoreName,
} from '@meridian/core/base/ids';
import { decodeRegister } from '@meridian/core/consensus/codec/register-codec';
import { retainForRetriesUntilMs } from '@meridian/core/consensus/paxos/applied-requests';
import { type Ballot, sameBallot } from '@meridian/core/consensus/paxos/ballot';
import { type Floor, floorNeededToRemove, highestFloor } from '@meridian/core/consensus/paxos/floor';
import type { Members } from '@meridian/core/consensus/paxos/messages';
import {
  type Proposal,
  proposalAsRecord,
  type RegisterState,
  type RegisterValue,
} from '@meridian/core/consensus/paxos/register';
import { floorAfterRemoval, removableProposal } from '@meridian/core/consensus/paxos/removal';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import type { StoredRow, UpdateDecision, UpdateView } from '../../ports/store.ts';
import { FLOW } from '../links/traffic.ts';
import { Deadline } from '../runtime/deadline.ts';
import { inParallel } from '../runtime/timing.ts';
import type { ClusterView, NodeContext } from '../store/context.ts';
import { entriesToCountRemoval, entriesToRaiseFloor, readNamespaceFloor } from '../store/metadata/register-floors.ts';
import { summarizeRemovedRows } from '../store/metadata/removed-summaries.ts';
import type { Strong } from '../strong/strong.ts';
import type { WaitingRow } from './dead-rows.ts';
import type { RemovedKeys } from './removed-keys.ts';
import type { TombstoneRemovalProtocol } from './tombstone-removal-protocol.ts';
import type { WriteThrottle } from './write-throttle.ts';

type Dependencies = ClusterView & Pick<NodeContext, 'clock' | 'clusterClock' | 'links' | 'localStore' | 'storeChunks'>;

const READ_TIMEOUT_MS = 5_000;
/**
 * How many expired values are replaced concurrently. Each takes round trips to other regions, so a
 * lower limit would not keep up with writes.
 */
const EXPIRY_CONCURRENCY = 1_024;
/**
 * How many registers are removed in one batch. It is small enough that client requests do not wait long behind a batch.
 */
const REMOVAL_BATCH_SIZE = 256;
/**
 * How long a row that holds only a Paxos promise is retained while large requests from peers are arriving. One of them
 * may be the accept that follows the promise, which can take minutes on a low-bandwidth link.
 */
const PROMISES_KEPT_MS_MAX = 15 * 60_000;

/** Tracks which rows were written at least `keptMs` ago, by sampling the store's sequence at that interval. */
class SequenceAgeTracker {
  /** Rows with a sequence up to this one are old enough. */
  upTo = NO_SEQUENCE;
  readonly #keptMs: number;
  #next: { readonly atMs: number; readonly sequence: Sequence } | undefined;

  constructor(keptMs: number) {
    this.#keptMs = keptMs;
  }

  sample(atMs: number, sequence: Sequence): void {
    if (this.#next && atMs - this.#next.atMs < this.#keptMs) return;
    this.upTo = this.#next?.sequence ?? NO_SEQUENCE;
    this.#next = { atMs, sequence };
  }
}

/** A register that may be removable: a chosen delete, or a row that holds only a Paxos promise. */
interface Tombstone {
  readonly row: StoredRow;
  readonly state: RegisterState;
  /**
   * The ballot with which the tombstone was chosen. `undefined` if the row holds only Paxos promises and never accepted
   * a value.
   */
  readonly ballot: Ballot | undefined;
}

/**
 * Tombstones of one namespace that have the same replicas, so that the replicas can be asked about removing all of them
 * at once.
 */
interface TombstoneGroup {
  readonly id: NamespaceId;
  readonly stores: readonly StoreName[];
  readonly tombstones: Tombstone[];
}

/**
 * The tombstones that all replicas have agreed to remove, each with the highest round that any of the replicas had
 * promised.
 */
type AgreedRemovals = ReadonlyMap<Tombstone, number>;

interface Outcome {
  /** The rows that cannot be removed yet. */
  readonly left: readonly WaitingRow[];
  readonly removed: number;
}

interface Collaborators {
  readonly throttle: WriteThrottle;
  readonly proposer: Strong['proposer'];
  /** Remembers in memory which values Paxos has chosen, until their rows record it. */
  readonly chosenFlags: Strong['chosenFlags'];
  readonly removalProtocol: TombstoneRemovalProtocol;
  /** Remembers the recently removed keys, for the change feed. */
  readonly removedKeys: RemovedKeys;
  /** The minimum time for which a tombstone is retained. */
  readonly keptMs: number;
}

/**
 * Garbage-collects this store's registers (the Paxos state of keys in strong namespaces) that no longer hold a live
 * value. A tombstone is removed only after all replicas of its key have agreed; `consensus/paxos/removal.ts` has the
 * rules. An expired value is first replaced by a tombstone, through consensus.
 * Removing a row would erase its Paxos promise. So each removal raises the namespace's *floor*: the ballot that this
 * store treats as promised for every key without a row.
 */
export class RegisterGc {
  readonly #context: Dependencies;
  readonly #collaborators: Collaborators;
  readonly #pastRetention: SequenceAgeTracker;
  readonly #pastPromiseRetention = new SequenceAgeTracker(PROMISES_KEPT_MS_MAX);

  constructor(context: Dependencies, collaborators: Collaborators) {
    this.#context = context;
    this.#collaborators = collaborators;
    this.#pastRetention = new SequenceAgeTracker(collaborators.keptMs);
  }

  /**
   * Removes the eligible `rows`, each of which must be a register without a live value. Besides the outcome, returns:
   * - `onTheirWay`: how many rows will be removable within seconds. These are new tombstones, including the ones just
   *   made from expired values.
   * - `failed`: how many expired values could not be replaced, plus how many tombstones were due but stayed although
   *   none of their replicas is down.
   */
  async removeEligible(
    rows: readonly StoredRow[],
    mayRemove: () => boolean,
  ): Promise<Outcome & { readonly onTheirWay: number; readonly failed: number }> {
    const { clock, store, links } = this.#context;
    for (const old of [this.#pastRetention, this.#pastPromiseRetention])
      old.sample(clock.monotonicMs(), store.sequence);
    // Removing a promise-only row raises the floor, so the store would reject an accept that is still in flight. Keep
    // such rows longer while large requests are arriving.
    const promisesUpTo = (links.isArrivingFromAny(FLOW.requests) ? this.#pastPromiseRetention : this.#pastRetention)
      .upTo;
    const left: WaitingRow[] = [];
    const groups = new Map<string, TombstoneGroup>();
    const expired: RecordKey[] = [];
    let recentTombstones = 0;
    for (const row of rows) {
      const namespace = this.#context.catalog.byId(namespaceIdOf(row.key));
      // Skip the catalog's definitions, which are never removed, and rows of dropped namespaces, which are purged
      // separately.
      if (!namespace || namespace === 'dropped' || namespace.mode !== 'strong') continue;
      // `addChosen` adds what this node knows only in memory: which of the key's values Paxos has chosen.
      const state = this.#context.localStore.addChosen(row.key, decodeRegister(row.record));
      // Set only if the latest accepted value is a delete that is known to be chosen, and has no transaction markers.
      const tombstone = removableProposal(state);
      // None of these rows is live, so a value that still has a body has expired.
      if (state.accepted?.value?.body) expired.push(row.key);
      if (tombstone && row.sequence > this.#pastRetention.upTo) recentTombstones += 1;
      const isTooRecent =
        row.sequence > (state.accepted ? this.#pastRetention.upTo : promisesUpTo) ||
        (tombstone?.value && this.#holdsRetryResults(tombstone.value));
      if (isTooRecent || (state.accepted && !tombstone)) left.push({ ...row, blockingStores: [] });
      else addToGroup(groups, this.#storesOf(row.key), { row, state, ballot: tombstone?.ballot });
    }
    const reachableGroups = [...groups.values()].filter(({ stores }) => this.#downStoresOf(stores).length === 0);
    // Tell the throttle how much work is due. It slows the creation of keys while removal cannot keep up.
    this.#collaborators.throttle.onPage([
      ...expired,
      ...reachableGroups.flatMap(({ tombstones }) => tombstones.map(({ row }) => row.key)),
    ]);
    const { replaced, failed } = await this.#replaceExpiredValues(expired);
    const outcomes = await Promise.all([...groups.values()].map((group) => this.#removeGroup(group, mayRemove)));
    const unremoved = outcomes.flatMap((outcome) => outcome.left);
    return {
      left: [...left, ...unremoved],
      failed: failed + unremoved.filter(({ blockingStores }) => blockingStores.length === 0).length,
      removed: outcomes.reduce((sum, { removed }) => sum + removed, 0),
      onTheirWay: replaced + recentTombstones,
    };
  }

  /** Whether the tombstone must stay, because it stores the results of requests that clients may still retry. */
  #holdsRetryResults(value: RegisterValue): boolean {
    const { clusterClock } = this.#context;
    const untilMs = retainForRetriesUntilMs(value);
    return untilMs > 0 && (!clusterClock.knowsMajorityOfClocks || clusterClock.wallMs() <= untilMs);
  }

  #storesOf(key: RecordKey): readonly StoreName[] {
    return this.#context.catalog.replicasRequiredForGc(key).map(({ store }) => store);
  }

  /**
   * Turns expired values into tombstones. A strong read of an expired key does that as a side effect, so this reads
   * each key. To avoid duplicate work, a key is read only by its first live replica.
   */
  async #replaceExpiredValues(
    keys: readonly RecordKey[],
  ): Promise<{ readonly replaced: number; readonly failed: number }> {
    const { clock, self, peers } = this.#context;
    const assignedKeys = keys.filter(
      (key) => this.#storesOf(key).find((store) => store === self.store || peers.isStoreLive(store)) === self.store,
    );
    let failed = 0;
    await inParallel(assignedKeys, EXPIRY_CONCURRENCY, async (key) => {
      await this.#collaborators.proposer
        .read(key, 'removal', new Deadline(clock, READ_TIMEOUT_MS))
        .catch(() => failed++);
    });
    return { replaced: assignedKeys.length - failed, failed };
  }

  #downStoresOf(stores: readonly StoreName[]): readonly StoreName[] {
    const { peers, self } = this.#context;
    return stores.filter((store) => store !== self.store && !peers.isStoreLive(store));
  }

  async #removeGroup({ id, stores, tombstones }: TombstoneGroup, mayRemove: () => boolean): Promise<Outcome> {
    const downStores = this.#downStoresOf(stores);
    const members = this.#collaborators.removalProtocol.membersOf(stores);
    // A row that has only promised a Paxos ballot, and accepted nothing, can be removed without asking the
    // other replicas. Its promise is preserved by raising the namespace's floor.
    const tombstonesToAsk = tombstones.filter(({ ballot }) => ballot !== undefined);
    const agreed = new Map(
      members && downStores.length === 0 ? await this.#askForAgreement(id, members, tombstonesToAsk) : [],
    );
    const removable = tombstones.filter((tombstone) => tombstone.ballot === undefined || agreed.has(tombstone));
    const mayStillRemove = (): boolean => mayRemove() && this.#haveSameDisks(members, stores);
    const removed = new Set<Tombstone>();
    for (let at = 0; at < removable.length; at += REMOVAL_BATCH_SIZE)
      for (const one of await this.#remove(id, removable.slice(at, at + REMOVAL_BATCH_SIZE), agreed, mayStillRemove))
        removed.add(one);
    const left = tombstones.filter((tombstone) => !removed.has(tombstone));
    return { left: left.map(({ row }) => ({ ...row, blockingStores: downStores })), removed: removed.size };
  }

  /** Whether the stores still have the disks (`members`) that were asked about the removal. */
  #haveSameDisks(members: Members | undefined, stores: readonly StoreName[]): boolean {
    const currentMembers = this.#collaborators.removalProtocol.membersOf(stores);
    return members?.every(({ id }, at) => id === currentMembers?.[at]?.id) ?? false;
  }

  async #askForAgreement(id: NamespaceId, members: Members, tombstones: readonly Tombstone[]): Promise<AgreedRemovals> {
    // Keep the floors of all replicas close, by asking them to raise theirs to at least this store's. A store with a
    // much higher floor than the others would reject their ballots for new keys.
    const ownFloor = readNamespaceFloor(this.#context.store, id);
    const floor = highestFloor([ownFloor, ...tombstones.map(({ state }) => floorNeededToRemove(state))]);
    const tombstonesToAsk = tombstones.map(({ row, state }) => ({ key: row.key, ...(state.committed as Proposal) }));
    const agreements = await this.#collaborators.removalProtocol.requestAgreement(members, floor, tombstonesToAsk);
    return new Map(
      agreements.flatMap((round, at) => (round === undefined ? [] : [[tombstones[at] as Tombstone, round]])),
    );
  }

  async #remove(
    id: NamespaceId,
    tombstones: readonly Tombstone[],
    agreed: AgreedRemovals,
    mayStillRemove: () => boolean,
  ): Promise<readonly Tombstone[]> {
    const { localStore, storeChunks } = this.#context;
    const keys = tombstones.map(({ row }) => row.key);
    const removed = await localStore.update(keys, (view) =>
      this.#decideRemovals(view, id, tombstones, agreed, mayStillRemove),
    );
    storeChunks.onRemoved(removed.map(({ row }) => row.key));
    // Clear the in-memory flag that the tombstone is chosen. With the row gone, the flag would suggest that this store
    // had missed a chosen value. To clear it, report a row that has accepted the ballot and records it as chosen.
    for (const { row, ballot } of removed) this.#collaborators.chosenFlags.onRow(row.key, ballot, ballot);
    this.#collaborators.removedKeys.add(
      removed.flatMap(({ row, state }) => {
        const record = proposalAsRecord(state.committed);
        return record ? [{ ...row, record: encodeRecord({ ...record, siblings: [] }) }] : [];
      }),
    );
    return removed;
  }

  /**
   * Decides inside the transaction which rows to delete. It checks each row again, because a row may have changed since
   * the scan read it.
   */
  #decideRemovals(
    view: UpdateView,
    id: NamespaceId,
    tombstones: readonly Tombstone[],
    agreed: AgreedRemovals,
    mayStillRemove: () => boolean,
  ): UpdateDecision<readonly Tombstone[]> {
    const { store, localStore } = this.#context;
    if (view.store !== store.id || !mayStillRemove()) return { writes: [], result: [] };
    const floors: Floor[] = [];
    const removed = tombstones.filter((tombstone, at) => {
      const { row, ballot, state: scannedState } = tombstone;
      const bytes = view.record(at);
      const state = bytes && localStore.addChosen(row.key, decodeRegister(bytes));
      // `missed` is set if this replica may have missed a chosen value of the key.
      if (!state || state.missed) return false;
      if (ballot ? !sameBallot(removableProposal(state)?.ballot, ballot) : state.accepted) return false;
      // A new promise means that a Paxos write is in progress. The floor would reject that write, and its
      // proposer could not tell whether it took effect.
      if (!sameBallot(state.promised, scannedState.promised)) return false;
      floors.push(floorAfterRemoval(state, agreed.get(tombstone) ?? 0));
      return true;
    });
    // Remember which keys were removed, and at which Paxos round. Backups include this list, so that a restore can tell
    // a removed key from one that this store never received.
    const rounds = removed.flatMap(({ row, ballot }) => (ballot ? [[row.key, ballot.round] as const] : []));
    localStore.removedRegisters.add(view, id, rounds);
    const rows = removed.map(({ row }) => ({
      ...row,
      vector: EMPTY_VECTOR,
      // Watchers read the rows on disk. If this row's chosen value (`committed`) is still the old one, the deletion was
      // known only in memory, and watchers never saw it. Record when such a row was removed.
      unshownAtMs: decodeRegister(row.record).committed?.value?.body ? this.#context.clusterClock.wallMs() : undefined,
    }));
    return {
      writes: removed.map(({ row }) => ({ key: row.key, record: null })),
      // Metadata entries: the summary of removed keys, the raised floor, and the namespace's count of removals.
      // Snapshot reads use that count to rule out that a key was created and removed while they ran.
      metadataEntries: new Map([
        ...localStore.removedSummaries.entriesAfterRemoval(view, summarizeRemovedRows(rows)),
        ...entriesToRaiseFloor(view, id, highestFloor(floors)),
        ...(removed.some(({ ballot }) => ballot) ? entriesToCountRemoval(view, id) : []),
      ]),
      result: removed,
    };
  }
}

function addToGroup(groups: Map<string, TombstoneGroup>, stores: readonly StoreName[], tombstone: Tombstone): void {
  const id = namespaceIdOf(tombstone.row.key);
  const name = [id, ...stores].join('\0');
  const group = groups.get(name) ?? { id, stores, tombstones: [] };
  groups.set(name, group);
  group.tombstones.push(tombstone);
}
