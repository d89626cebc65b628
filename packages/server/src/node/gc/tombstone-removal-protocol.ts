import { type NamespaceId, namespaceIdOf, type RecordKey, type StoreName } from '@meridian/core/base/ids';
import { decodeRegister, encodeRegister, isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import type { Ballot } from '@meridian/core/consensus/paxos/ballot';
import { type Floor, raisePromiseToFloor } from '@meridian/core/consensus/paxos/floor';
import type { Member, Members } from '@meridian/core/consensus/paxos/messages';
import type { Proposal } from '@meridian/core/consensus/paxos/register';
import { agreesToRemove, promisedRoundOf } from '@meridian/core/consensus/paxos/removal';
import type { Call, Result } from '@meridian/core/protocol/calls';
import { isReadable } from '@meridian/core/replication/stored-record';
import type { RecordWrite, UpdateDecision } from '../../ports/store.ts';
import type { Peer } from '../cluster/peer.ts';
import { buildChosenValueRow } from '../namespaces/chosen-rows.ts';
import type { NodeContext } from '../store/context.ts';
import { entriesToCountRemoval, entriesToRaiseFloor, readFloorForKey } from '../store/metadata/register-floors.ts';
import { sendRows } from '../store/rows/send-rows.ts';
import type { Strong } from '../strong/strong.ts';

type Dependencies = Pick<NodeContext, 'calls' | 'catalog' | 'localStore' | 'peers' | 'self' | 'status' | 'store'>;

const TIMEOUT_MS = 5_000;
/** The request options for sending tombstones to a replica that rejected their removal. */
const OPTIONS = { requestId: 'removal', level: 'eventual', timeoutMs: TIMEOUT_MS } as const;
/** The maximum number of tombstones per call. The responding store reads them all in one transaction. */
const KEYS_MAX = 512;

/** The tombstone of a Paxos register, known to be chosen, whose removal the other replicas are asked to agree to. */
export interface TombstoneToRemove extends Proposal {
  readonly key: RecordKey;
}

/**
 * `undefined` if a removal is rejected. Otherwise an upper bound on the rounds (ballot numbers) that the agreeing
 * replicas have promised for the key. The asking store raises its floor to this round when it removes the row.
 */
type Agreement = number | undefined;

/**
 * Both sides of the protocol by which the replicas of a Paxos register agree that its tombstone may be removed. All
 * must agree, because a single replica with an older value could revive the key.
 *
 * Removing a row also erases its Paxos promise and its value's version. So each store keeps a *floor* per namespace, an
 * upper bound on the rounds and versions of removed rows, which counts as promised for every key without a row. A
 * replica raises its floor on disk before it agrees. See "Removing deleted keys" in docs/internals/registers.md.
 */
export class TombstoneRemovalProtocol {
  readonly #context: Dependencies;
  readonly #knownStores: Strong['knownStores'];

  constructor(context: Dependencies, knownStores: Strong['knownStores']) {
    this.#context = context;
    this.#knownStores = knownStores;
  }

  /**
   * Pairs each store name with the store's current id, which identifies its disk. Returns `undefined` if any id is
   * unknown.
   */
  membersOf(stores: readonly StoreName[]): Members | undefined {
    const members = stores.flatMap((name): Member[] => {
      const id = this.#knownStores.idOf(name);
      return id ? [{ name, id }] : [];
    });
    return members.length === stores.length ? members : undefined;
  }

  /**
   * Asks the other replicas in `members` whether the tombstones may be removed. Returns one `Agreement` per
   * tombstone, which is `undefined` unless all replicas agree. A missing response counts as a rejection. A replica that
   * agrees raises its floor to at least `floor`.
   * A replica may reject a removal because it holds the same tombstone under an earlier Paxos ballot. Neither
   * replication nor anti-entropy would repair that, so the rejecting replica is sent this store's copy.
   */
  async requestAgreement(
    members: Members,
    floor: Floor,
    tombstones: readonly TombstoneToRemove[],
  ): Promise<readonly Agreement[]> {
    const { self, peers } = this.#context;
    const otherMembers = members.filter(({ name }) => name !== self.store);
    const responses = await Promise.all(
      otherMembers.map(async ({ name, id }) => {
        const peer = peers.bestNodeOfStore(name);
        return peer?.storeId === id ? this.#askReplica(peer, members, floor, tombstones) : [];
      }),
    );
    return tombstones.map((_tombstone, at) => {
      const rounds = responses.map((response) => response[at]);
      return rounds.every((round) => round !== undefined) ? Math.max(0, ...rounds) : undefined;
    });
  }

  async #askReplica(
    { node, storeId }: Peer,
    members: Members,
    floor: Floor,
    tombstones: readonly TombstoneToRemove[],
  ): Promise<readonly Agreement[]> {
    const { calls } = this.#context;
    const askBatch = async (batch: readonly TombstoneToRemove[]): Promise<readonly Agreement[]> => {
      const sent = batch.map(({ key, ballot: { round, proposer } }) => ({ key, round, proposer }));
      const call: Call<'tombstones'> = { kind: 'tombstones', members, floor, tombstones: sent };
      const response = await calls.call(node, 'removal', TIMEOUT_MS, call).catch(() => undefined);
      if (!response || response.storeId !== storeId || response.agreed.length !== batch.length)
        return batch.map(() => undefined);
      const { agreed, promisedRound } = response;
      const rejected = batch.filter((_tombstone, at) => !agreed[at]);
      const rows = rejected.map(({ key, ballot, value }) => buildChosenValueRow(key, ballot, value));
      // A failure can be ignored: the replica will reject the removal again in the next pass, and the tombstones are
      // then resent.
      await sendRows(calls, node, rows, OPTIONS).catch(() => undefined);
      return agreed.map((agrees) => (agrees ? promisedRound : undefined));
    };
    const responses: Promise<readonly Agreement[]>[] = [];
    for (let at = 0; at < tombstones.length; at += KEYS_MAX)
      responses.push(askBatch(tombstones.slice(at, at + KEYS_MAX)));
    return (await Promise.all(responses)).flat();
  }

  /** Handles another replica's `requestAgreement`. This store raises its floor, but removes no rows. */
  async handleRemovalRequest({ members, floor, tombstones }: Call<'tombstones'>): Promise<Result<'tombstones'>> {
    const { store, catalog, localStore } = this.#context;
    const { id } = store;
    const ids = new Map(members.map((member) => [member.name, member.id]));
    return await localStore.update(
      tombstones.map(({ key }) => key),
      (view): UpdateDecision<Result<'tombstones'>> => {
        // Agree to nothing after this store's id has changed, while it does not count toward quorums, or while the
        // layout changes. During a layout change, other stores may be copying these keys.
        if (view.store !== id || catalog.layout.isChanging || !this.#context.status.countsTowardQuorum)
          return { writes: [], result: { storeId: id, agreed: [], promisedRound: 0 } };
        const namespaces = new Set<NamespaceId>();
        const writes: RecordWrite[] = [];
        let promisedRound = 0;
        const agreed = tombstones.map(({ key, round: tombstoneRound, proposer }, at) => {
          if (!catalog.isHeldHere(key) || !this.#includesAllReplicas(ids, key)) return false;
          if (!this.#agrees(key, view.record(at), { round: tombstoneRound, proposer })) return false;
          namespaces.add(namespaceIdOf(key));
          // Backups include the list of removed keys, so that a restore can tell them from keys that never arrived.
          localStore.removedRegisters.add(view, namespaceIdOf(key), [[key, tombstoneRound]]);
          const bytes = view.record(at);
          const state = bytes && decodeRegister(bytes);
          promisedRound = Math.max(promisedRound, promisedRoundOf(state, readFloorForKey(view, key)));
          // The floor protects only keys without a row. A row that holds just a lower promise must be raised too.
          const stateWithRaisedPromise = raisePromiseToFloor(state, floor);
          if (stateWithRaisedPromise) writes.push({ key, record: encodeRegister(stateWithRaisedPromise) });
          return true;
        });
        // Also count the removal. A snapshot read that finds the count unchanged knows that no key was created and
        // removed while it ran.
        const metadata = new Map(
          [...namespaces].flatMap((namespace) => [
            ...entriesToRaiseFloor(view, namespace, floor),
            ...entriesToCountRemoval(view, namespace),
          ]),
        );
        return { writes, metadataEntries: metadata, result: { storeId: id, agreed, promisedRound } };
      },
    );
  }

  /**
   * Whether the disks that the peer is asking (`ids`) are exactly the key's replicas as this store knows them.
   * Example: replica C got a new disk, and copied the key's old value from this store. A peer that still knows only C's
   * former disk would remove the tombstone while the new disk has that value. This store detects the mismatch, because
   * it records a disk's id before sending it any rows.
   */
  #includesAllReplicas(ids: ReadonlyMap<StoreName, string>, key: RecordKey): boolean {
    const replicas = this.#context.catalog.replicasRequiredForGc(key);
    return (
      replicas.length === ids.size && replicas.every(({ store }) => this.#knownStores.idOf(store) === ids.get(store))
    );
  }

  #agrees(key: RecordKey, bytes: Uint8Array | undefined, tombstone: Ballot): boolean {
    if (bytes === undefined) return true;
    // Reject the removal if the local row is corrupt. The row will be repaired from the other replicas, so they must
    // keep their copies.
    if (!isRegisterBytes(bytes) || !isReadable(bytes)) return false;
    // `addChosen` marks the row's value as chosen, if this node knows that only in memory so far.
    return agreesToRemove(this.#context.localStore.addChosen(key, decodeRegister(bytes)), tombstone);
  }
}
