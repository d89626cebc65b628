import type { NodeName, RecordKey } from '@meridian/core/base/ids';
import type { Call, Result } from '@meridian/core/protocol/calls';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { mergeRecords } from '@meridian/core/record/merge/merge';
import type { SessionToken } from '@meridian/core/replication/quorums/session';
import { decodeRowAsRecord } from '@meridian/core/replication/stored-record';
import type { Peer } from '../cluster/peer.ts';
import { forwardHedgeDelayFor } from '../routing/forward.ts';
import type { ReadOutcome } from '../routing/outcomes.ts';
import { finishedHop } from '../routing/peer-reads.ts';
import { runHedged } from '../routing/replica-reads.ts';
import type { Deadline, RunningRequest } from '../runtime/deadline.ts';
import { noReplicaHere, noReplicaReached, noReplicaRespondedInTime } from '../runtime/errors.ts';
import type { HedgedAttempt } from '../runtime/timing.ts';
import { checkStepBytesLimit, NotAtomic, stepTooLarge } from '../service/several-keys.ts';
import type { NodeContext } from '../store/context.ts';
import { stalenessAfterTrip } from '../store/freshness/staleness.ts';
import { type DeciderContext, routeToDecider } from './deciders.ts';
import type { KeyReservations } from './key-reservations.ts';
import { catchUpWithNeighbours, mayLagNeighbours } from './neighbours.ts';
import { NO_TOKEN, type RecordReads } from './record-reads.ts';

type Dependencies = DeciderContext &
  Pick<
    NodeContext,
    'calls' | 'clock' | 'incompleteStores' | 'lifecycle' | 'localStore' | 'lostKeys' | 'sharedCalls' | 'sleeps'
  >;

type Outcomes = readonly ReadOutcome[];
/** A callback that receives the number of bytes read so far, and may abort the read by throwing. `undefined` for a single-key read. */
type ByteCounter = ((bytes: number) => void) | undefined;

/**
 * Reads keys of an eventual namespace at their *decider*: the one replica in each region that orders a key's writes
 * (`deciders.ts`). Only it can take a reservation, or a snapshot of several keys. If this store is the decider and need not wait, a read returns its result without a promise.
 *
 * A read at another node is a `readStep` call (a *step* is an atomic operation on several keys). A call with a
 * reservation's name also reserves its keys (`KeyReservations`) or, if it has no keys, ends that reservation.
 */
export class DeciderReads {
  readonly #context: Dependencies;
  readonly #reads: RecordReads;
  readonly #reservations: KeyReservations;

  constructor(context: Dependencies, reads: RecordReads, reservations: KeyReservations) {
    this.#context = context;
    this.#reads = reads;
    this.#reservations = reservations;
  }

  /** Reads one key under a reservation. The result includes the decider's record, and whatever the consistency level guarantees. */
  readReserved(key: RecordKey, token: SessionToken, request: RunningRequest): ReadOutcome | Promise<ReadOutcome> {
    const { level } = request;
    // `undefined`: a single-key read has no `ByteCounter`.
    const deciderOutcomes = this.#readAtDecider([key], { ...request, level: 'eventual' }, undefined);
    if (level !== 'eventual') return this.#mergeWithReadAtLevel(deciderOutcomes, key, token, request);
    return deciderOutcomes instanceof Promise
      ? deciderOutcomes.then(([found]) => found as ReadOutcome)
      : (deciderOutcomes[0] as ReadOutcome);
  }

  async #mergeWithReadAtLevel(
    deciderOutcomes: Outcomes | Promise<Outcomes>,
    key: RecordKey,
    token: SessionToken,
    request: RunningRequest,
  ): Promise<ReadOutcome> {
    const deciderRecord = (await deciderOutcomes)[0]?.record;
    const levelOutcome = await this.#reads.read(key, token, request);
    return {
      ...levelOutcome,
      record:
        deciderRecord && levelOutcome.record
          ? mergeRecords(deciderRecord, levelOutcome.record).record
          : (deciderRecord ?? levelOutcome.record),
    };
  }

  /** Reads a consistent snapshot of keys that have the same decider. */
  readTogether(
    keys: readonly RecordKey[],
    request: RunningRequest,
    countBytes: NonNullable<ByteCounter>,
  ): Outcomes | Promise<Outcomes> {
    const { catalog } = this.#context;
    const isHere = !keys[0] || catalog.isSoleRegionalReplicaOfKey(keys[0]);
    return isHere ? this.#readHere(keys, request, countBytes) : this.#readAtDecider(keys, request, countBytes);
  }

  /** Ends a reservation under which nothing was written. If that fails, the reservation soon expires by itself. */
  endReservation(
    keys: readonly RecordKey[],
    reservation: string,
    { requestId, timeoutMs }: Pick<RunningRequest, 'requestId' | 'timeoutMs'>,
  ): void {
    const { calls } = this.#context;
    this.#reservations.end(reservation);
    const [peer] = keys.length > 0 ? routeToDecider(this.#context, keys).peers : [];
    if (peer)
      calls
        .call(peer.node, requestId, timeoutMs, { kind: 'readStep', keys: [], reservationName: reservation })
        .catch(() => undefined);
  }

  /** Serves a peer's `readStep`. */
  async onCall(
    from: NodeName,
    { keys, reservationName: reservation }: Call<'readStep'>,
    requestId: string,
    deadline: Deadline,
  ): Promise<Result<'readStep'>> {
    const { catalog, localStore, peers } = this.#context;
    if (reservation !== undefined && keys.length === 0) this.#reservations.end(reservation);
    if (!keys.every((key) => catalog.isReplicaHere(key))) throw noReplicaHere();
    const { timeoutMs } = deadline;
    const request = {
      requestId,
      level: 'eventual',
      timeoutMs,
      deadline,
      reservationName: reservation,
    } as const;
    if (
      reservation !== undefined &&
      keys.length > 0 &&
      peers.nodesSharingOwnStore().some(({ node }) => node === from)
    ) {
      // The caller shares this store, and reads the database itself. So it gets the reservation, but no records.
      await this.#reservations.takeOnThisNode(reservation, keys, request);
      return { storeId: localStore.storeId, stalenessMs: null, records: [] };
    }
    try {
      // `true` is `isForPeer`. `checkStepBytesLimit` throws `NotAtomic` once too many bytes have been read.
      const found = await this.#readHere(keys, request, keys.length === 1 ? undefined : checkStepBytesLimit, true);
      const records = found.map(({ record }) => (record ? encodeRecord(record) : null));
      return { storeId: localStore.storeId, stalenessMs: found[0]?.stalenessMs ?? null, records };
    } catch (error) {
      // `null` tells the caller that the records are too large for one response.
      if (error instanceof NotAtomic) return null;
      throw error;
    }
  }

  #readAtDecider(
    keys: readonly RecordKey[],
    request: RunningRequest,
    countBytes: ByteCounter,
  ): Outcomes | Promise<Outcomes> {
    // The route lists the peers to try, in order. With `endsAtLocalStore`, this store is tried last.
    const { peers, endsAtLocalStore } = routeToDecider(this.#context, keys);
    if (endsAtLocalStore && peers.length === 0) return this.#readHere(keys, request, countBytes);
    const attempts: HedgedAttempt<Outcomes | null>[] = peers.map((peer) => ({
      hedgeDelayMs: forwardHedgeDelayFor(peer),
      run: () => this.#readAtPeer(peer, keys, request, countBytes),
    }));
    if (endsAtLocalStore)
      attempts.push({ hedgeDelayMs: 0, run: async () => await this.#readHere(keys, request, countBytes) });
    if (attempts.length === 0)
      throw noReplicaReached(this.#context.catalog.replicas(keys[0] as RecordKey), 'Nothing was read.');
    return runHedged(this.#context, attempts, request.deadline, noReplicaRespondedInTime).then(
      (found) => found ?? Promise.reject(stepTooLarge()),
    );
  }

  async #readAtPeer(
    peer: Peer,
    keys: readonly RecordKey[],
    request: RunningRequest,
    countBytes: ByteCounter,
  ): Promise<Outcomes | null> {
    const { calls, clock } = this.#context;
    const { requestId, deadline, reservationName } = request;
    const startedAtMs = clock.monotonicMs();
    const result = await calls.call(peer.node, requestId, deadline.leftMs, { kind: 'readStep', keys, reservationName });
    // `null` means that the records are too large for one response.
    if (!result) return null;
    const { storeId: store, stalenessMs: peerStalenessMs, records } = result;
    countBytes?.(records.reduce((sum, bytes) => sum + (bytes?.length ?? 0), 0));
    const hops = [finishedHop(this.#context, peer, startedAtMs)];
    const stalenessMs = stalenessAfterTrip(peerStalenessMs, clock.monotonicMs() - startedAtMs);
    // How the read was served: one replica was asked and responded, in one round of messages.
    const served = { node: peer.node, region: peer.region, store, asked: 1, answered: 1, hops, rounds: 1, stalenessMs };
    return records.map((bytes) => ({ ...served, record: bytes ? decodeRowAsRecord(bytes) : undefined }));
  }

  /**
   * Reads from this store. First takes the request's reservation, and fetches any writes that this store may lack from
   * its *neighbours*, the key's other replicas in this region. If that fetch fails, a peer's read is rejected, so that
   * the peer tries the next replica. This node's own read proceeds, because no replica is left to try.
   */
  #readHere(
    keys: readonly RecordKey[],
    request: RunningRequest,
    countBytes: ByteCounter,
    isForPeer = false,
  ): Outcomes | Promise<Outcomes> {
    const read = (): Outcomes | Promise<Outcomes> => {
      if (countBytes) return this.#reads.readTogether(keys, request, countBytes);
      const found = this.#reads.read(keys[0] as RecordKey, NO_TOKEN, request);
      return found instanceof Promise ? found.then((later) => [later]) : [found];
    };
    const { reservationName: reservation } = request;
    const laggingKeys = keys.filter((key) => mayLagNeighbours(this.#context, key));
    if (keys.length === 0 || (reservation === undefined && laggingKeys.length === 0)) return read();
    const prepare = async (): Promise<void> => {
      if (reservation !== undefined) await this.#reservations.take(reservation, keys, request);
      if (laggingKeys.length > 0)
        await catchUpWithNeighbours(this.#context, laggingKeys, request).catch((error: unknown) => {
          if (isForPeer) throw error;
        });
    };
    return prepare().then(read);
  }
}
