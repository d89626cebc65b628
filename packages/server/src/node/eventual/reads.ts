import { mergeRecords } from '@meridian/core/causality/merge';
import { EMPTY_VECTOR, type VersionVector } from '@meridian/core/causality/version-vector';
import type { SessionToken } from '@meridian/core/coordination/session';
import { namespaceIdOf, type RecordKey } from '@meridian/core/ids';
import { MalformedBytes } from '@meridian/core/wire/bytes';
import type { ReadCall } from '@meridian/core/wire/calls';
import { MeridianError } from '@meridian/core/wire/errors';
import { decodeStored } from '@meridian/core/wire/stored-record';
import { vectorOf } from '@meridian/core/wire/vector-entries';
import type { RecentRecord } from '../../ports/store.ts';
import { claimsOf, type Peer } from '../cluster/peer.ts';
import type { NodeContext } from '../context.ts';
import { noneInTime, noReplicaHere, noReplicaReached, notCovered, storeTooSlow } from '../errors.ts';
import { HEDGE_MS } from '../limits.ts';
import type { Hop } from '../service/key-values.ts';
import type { RequestOptions } from '../service/request.ts';
import { isCounted, stalenessMs } from '../store/readiness.ts';
import { damagedRecord } from '../store/store-errors.ts';
import { type Attempt, firstSuccess, within } from '../timing.ts';
import type { AbsentRecords } from './absent-records.ts';
import { isFreshEnough, refuseBoundOnMajority, tooStale } from './freshness.ts';
import type { ReadOutcome } from './outcomes.ts';
import { hopTo, liveReplicas, readFromPeer } from './peer-reads.ts';
import { readQuorum } from './quorum-reads.ts';

/** Reads a key in an eventual namespace, at any level. Reads from a majority are in quorum-reads.ts. */
export class Reads {
  readonly #context: NodeContext;
  readonly #absentRecords: AbsentRecords;
  readonly #visible: (key: RecordKey, bytes: Uint8Array) => Uint8Array;

  /** `visible` adds to the row of a register what this node knows to be chosen. */
  constructor(
    context: NodeContext,
    absentRecords: AbsentRecords,
    visible: (key: RecordKey, bytes: Uint8Array) => Uint8Array,
  ) {
    this.#context = context;
    this.#absentRecords = absentRecords;
    this.#visible = visible;
  }

  /** Answers without a promise where the store can: most local reads are quicker than one. */
  read(key: RecordKey, token: SessionToken, options: RequestOptions): ReadOutcome | Promise<ReadOutcome> {
    const { catalog, filling } = this.#context;
    if (options.level === 'eventual') {
      if (!catalog.isReplicaHere(key)) return this.#readNearest(key, options);
      const here = this.#readHereFirst(key, null, options);
      return filling.isFilled() ? here : this.#mergeWithFilled(key, null, options, here);
    }
    return options.level === 'session' ? this.#readSession(key, token, options) : this.readQuorum(key, options);
  }

  /** Like `read`, but if that answer may be staler than `options` allow, the nearest replica answers that is fresh enough. @throws TOO_STALE */
  async readFresh(key: RecordKey, token: SessionToken, options: RequestOptions): Promise<ReadOutcome> {
    refuseBoundOnMajority(options);
    const { clock } = this.#context;
    const untilMs = clock.monotonicMs() + options.timeoutMs;
    const nearest = await this.read(key, token, options);
    if (isFreshEnough(nearest.stalenessMs, options)) return nearest;
    const cover = options.level === 'session' ? token : null;
    const others = liveReplicas(this.#context, key).filter(({ node }) => node !== nearest.node);
    const refusal = () => tooStale(nearest.stalenessMs, options);
    const attempts = others.map((peer) => {
      const attempt = this.#attempt(peer, key, cover, options);
      const checked = (found: ReadOutcome) =>
        isFreshEnough(found.stalenessMs, options) ? found : Promise.reject(refusal());
      return { ...attempt, run: () => attempt.run().then(checked) };
    });
    if (attempts.length === 0) throw refusal();
    return this.#hedged(attempts, untilMs - clock.monotonicMs(), refusal).catch(() => Promise.reject(refusal()));
  }

  #readHere(key: RecordKey, isEnough?: (claims: VersionVector) => boolean): ReadOutcome | Promise<ReadOutcome> {
    // Taken first: what arrives during the read may not be in its result.
    const behindMs = stalenessMs(this.#context, namespaceIdOf(key));
    return this.#context.localStore.readRecent(key, isEnough, (found) => this.#foundHere(found, behindMs));
  }

  #foundHere({ record, ageMs }: RecentRecord, behindMs: number | null): ReadOutcome {
    const { self, localStore, metrics } = this.#context;
    metrics.readsLocal += 1;
    return {
      record: record && decodeStored(record),
      node: self.node,
      region: self.region,
      store: localStore.storeId,
      asked: 1,
      answered: 1,
      hops: NO_HOPS,
      rounds: 0,
      stalenessMs: behindMs === null ? null : behindMs + ageMs,
    };
  }

  /** While this store is being filled, merges what it holds with what a filled one does: either may lack something. */
  async #mergeWithFilled(
    key: RecordKey,
    token: SessionToken | null,
    options: RequestOptions,
    here: ReadOutcome | Promise<ReadOutcome>,
  ): Promise<ReadOutcome> {
    const [there, own] = await Promise.all([this.readFilled(key, token, options), here]);
    if (!there) return own;
    if (!there.record) return { ...own, record: this.#absentRecords.leftOf(key, own.record, there.mergedBefore) };
    return { ...there, record: own.record ? mergeRecords(own.record, there.record).record : there.record };
  }

  /** Reads the nearest store that is not being filled. Gives nothing where none answers within half of the time. */
  async readFilled(
    key: RecordKey,
    token: SessionToken | null,
    options: RequestOptions,
  ): Promise<ReadOutcome | undefined> {
    const filled = liveReplicas(this.#context, key).filter(({ isFilled }) => isFilled);
    if (filled.length === 0) return undefined;
    const attempts = filled.map((peer) => this.#attempt(peer, key, token, options));
    return this.#hedged(attempts, options.timeoutMs / 2, noneInTime).catch(() => undefined);
  }

  #readHereFirst(
    key: RecordKey,
    token: SessionToken | null,
    options: RequestOptions,
  ): ReadOutcome | Promise<ReadOutcome> {
    try {
      const here = token ? this.#readCovered(key, token) : this.#readHere(key);
      if (!(here instanceof Promise)) return here;
      return this.hereFirst(key, token, options, here, (found) => found).catch((error: unknown) =>
        this.readUndamaged(key, token, options, error),
      );
    } catch (error) {
      return this.readUndamaged(key, token, options, error);
    }
  }

  /** If `error` says that this store's record is damaged, another replica answers. */
  readUndamaged(
    key: RecordKey,
    token: SessionToken | null,
    options: RequestOptions,
    error: unknown,
  ): Promise<ReadOutcome> {
    if (!(error instanceof MalformedBytes)) throw error;
    this.#context.localStore.onDamaged(key);
    const attempts = liveReplicas(this.#context, key).map((peer) => this.#attempt(peer, key, token, options));
    if (attempts.length === 0) throw damagedRecord(key);
    return this.#hedged(attempts, options.timeoutMs, noneInTime);
  }

  /**
   * Waits for `here`, the answer of this node's store. If its database is slow or down, other replicas are asked as well, and
   * `toAnswer` converts what they hold.
   */
  async hereFirst<Answer>(
    key: RecordKey,
    token: SessionToken | null,
    options: RequestOptions,
    here: Promise<Answer>,
    toAnswer: (found: ReadOutcome) => Answer,
  ): Promise<Answer> {
    if (!this.#context.store.shared) return here;
    const { clock } = this.#context;
    const startedAtMs = clock.monotonicMs();
    try {
      return await within(clock, Math.min(STORE_PATIENCE_MS, options.timeoutMs / 2), here, storeTooSlow);
    } catch {
      const leftMs = options.timeoutMs - (clock.monotonicMs() - startedAtMs);
      const others = liveReplicas(this.#context, key).map((peer) => {
        const attempt = this.#attempt(peer, key, token, options);
        return { ...attempt, run: () => attempt.run().then(toAnswer) };
      });
      return this.#hedged([{ patienceMs: 0, run: () => here }, ...others], leftMs, storeTooSlow);
    }
  }

  #readNearest(key: RecordKey, options: RequestOptions): Promise<ReadOutcome> {
    const targets = liveReplicas(this.#context, key);
    if (targets.length === 0) throw noReplicaReached(this.#context.catalog.replicas(key));
    const attempts = targets.map((peer) => this.#attempt(peer, key, null, options));
    return this.#hedged(attempts, options.timeoutMs, noneInTime);
  }

  #hedged<Answer>(attempts: readonly Attempt<Answer>[], timeoutMs: number, late: () => Error): Promise<Answer> {
    const { clock } = this.#context;
    return within(clock, timeoutMs, firstSuccess(clock, attempts), late).catch((error: unknown) => {
      throw error instanceof MeridianError ? error : noneInTime();
    });
  }

  #attempt(peer: Peer, key: RecordKey, token: SessionToken | null, options: RequestOptions): Attempt<ReadOutcome> {
    return {
      patienceMs: (peer.rttMs ?? HEDGE_MS) * 1.5 + HEDGE_MS,
      run: async () => {
        const startedAtMs = this.#context.clock.monotonicMs();
        const before = this.#context.filling.isFilled() ? undefined : claimsOf(peer);
        const { bytes, store, isFilled, stalenessMs } = await readFromPeer(
          this.#context,
          peer,
          key,
          token,
          options.requestId,
          options.timeoutMs,
        );
        const hop = hopTo(this.#context, peer, startedAtMs);
        return {
          record: bytes ? decodeStored(bytes) : undefined,
          mergedBefore: !bytes && isFilled && before?.id === store ? before.claims : undefined,
          node: peer.node,
          region: peer.region,
          store,
          asked: 1,
          answered: 1,
          hops: [hop],
          rounds: 1,
          stalenessMs: stalenessMs === null ? null : stalenessMs + Math.ceil(hop.ms),
        };
      },
    };
  }

  /** Answers a peer that asks what this store holds. */
  async onCall([, key, cover]: ReadCall, timeoutMs: number) {
    const { catalog, coverage, localStore } = this.#context;
    if (!catalog.isReplicaHere(key)) throw noReplicaHere();
    if (cover) {
      const token = vectorOf(cover);
      if (!(await coverage.wait(() => coverage.isCovered(key, token), timeoutMs))) throw notCovered();
    }
    const countedBefore = isCounted(this.#context);
    const behindMs = stalenessMs(this.#context, namespaceIdOf(key));
    const bytes = await localStore.readBytes(key);
    return [
      bytes ? this.#visible(key, bytes) : null,
      localStore.storeId,
      // Checked before and after the read, because it may change meanwhile.
      countedBefore && isCounted(this.#context),
      behindMs,
    ];
  }

  /** Waits for the first replica that covers the session. This store may become one, when changes that it lacks arrive. */
  #readSession(key: RecordKey, token: SessionToken, options: RequestOptions): ReadOutcome | Promise<ReadOutcome> {
    const { catalog, coverage, filling } = this.#context;
    const isHeldHere = catalog.isReplicaHere(key);
    if (isHeldHere && coverage.isCovered(key, token)) {
      const here = this.#readHereFirst(key, token, options);
      return filling.isFilled() ? here : this.#mergeWithFilled(key, token, options, here);
    }
    const attempts = liveReplicas(this.#context, key).map((peer) => this.#attempt(peer, key, token, options));
    const covered = liveReplicas(this.#context, key).map((peer) => knownToCover(peer, token));
    const ordered = [...attempts.filter((_a, at) => covered[at]), ...attempts.filter((_a, at) => !covered[at])];
    if (isHeldHere) ordered.unshift(this.#waitHere(key, token, options));
    if (ordered.length === 0) throw noReplicaReached(this.#context.catalog.replicas(key));
    return this.#hedged(ordered, options.timeoutMs, notCovered);
  }

  #waitHere(key: RecordKey, token: SessionToken, options: RequestOptions): Attempt<ReadOutcome> {
    const { coverage, filling } = this.#context;
    return {
      // Others are asked at the same time, though the missing changes are usually on their way.
      patienceMs: 0,
      run: async () => {
        if (!(await coverage.wait(() => coverage.isCovered(key, token), options.timeoutMs))) throw notCovered();
        const here = this.#readCovered(key, token);
        return filling.isFilled() ? here : this.#mergeWithFilled(key, token, options, here);
      },
    };
  }

  #readCovered(key: RecordKey, token: SessionToken): ReadOutcome | Promise<ReadOutcome> {
    const { coverage } = this.#context;
    return this.#readHere(key, (claims) => coverage.isCopyEnough(claims, key, token));
  }

  readQuorum(key: RecordKey, options: RequestOptions): Promise<ReadOutcome> {
    return readQuorum(this.#context, key, options);
  }
}

const NO_HOPS: readonly Hop[] = [];

function knownToCover(peer: Peer, token: SessionToken): boolean {
  for (const [store, sequence] of token) {
    const has = store === peer.storeId ? peer.sequence : (peer.applied.get(store) ?? 0);
    if (has < sequence) return false;
  }
  return true;
}

export const NO_TOKEN: SessionToken = EMPTY_VECTOR;

/** Longer than a busy database in the region takes. */
const STORE_PATIENCE_MS = 250;
