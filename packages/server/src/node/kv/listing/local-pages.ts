import { MeridianError } from '@meridian/core/base/errors';
import { namespaceIdOf, type RecordKey, type Sequence, type StoreId, type StoreName } from '@meridian/core/base/ids';
import { storesSharingReplicasWith } from '@meridian/core/cluster/placement/sources';
import { isRegisterBytes, mergeRegisterSessionInto } from '@meridian/core/consensus/codec/register-codec';
import { isIdempotencyRecordKey } from '@meridian/core/consensus/transactions/idempotency-records';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { addRecordToSession } from '@meridian/core/record/codec/record-codec';
import type { SessionToken } from '@meridian/core/replication/quorums/session';
import { collectableFromMs } from '@meridian/core/replication/stored-record';
import {
  type KeySpan,
  type MayLeaveOut,
  type ScanLimits,
  type StoredRow,
  StoreFailedError,
} from '../../../ports/store.ts';
import type { Deadline } from '../../runtime/deadline.ts';
import { notReady, storeUnreadable } from '../../runtime/errors.ts';
import { LIST_BYTES_MAX } from '../../runtime/limits.ts';
import { replicasPerRegion } from '../../store/catalog/catalog.ts';
import type { NodeContext } from '../../store/context.ts';
import { sessionNotCovered, sessionWaitDeadline } from '../../store/freshness/blocked-sessions.ts';
import { sourcesOfMissedWrites } from '../../store/freshness/missed-sources.ts';
import { isWrittenByReplicasOnly, rangeStalenessMs } from '../../store/freshness/staleness.ts';
import { untilReadyToVote } from '../../store/health/readiness.ts';
import type { Strong } from '../../strong/strong.ts';
import { edgeAfterKey } from './direction.ts';
import { edgeSkippingIdempotency, scanRowsExcept } from './rows-without-deleted.ts';

type Dependencies = Pick<
  NodeContext,
  | 'appliedSequences'
  | 'waitUntilWritable'
  | 'bootstrap'
  | 'catalog'
  | 'catchUp'
  | 'clock'
  | 'clusterClock'
  | 'lostKeys'
  | 'peers'
  | 'placement'
  | 'self'
  | 'sleeps'
  | 'status'
  | 'store'
>;

/** One page of the rows that a store holds in a range of keys. */
export interface ListingPage {
  readonly rows: readonly (readonly [RecordKey, Uint8Array])[];
  /** The position at which the next page starts. `undefined` if this page covers the whole range. */
  readonly nextEdge: RecordKey | undefined;
  /**
   * The writes in the deleted and expired records that were omitted from `rows`. They go into the client's
   * session token, because a client that finds a key absent has seen its deletion.
   */
  readonly omittedWrites: SessionToken;
  /** Whether the store that read this page may be counted toward a quorum. A store that is still being bootstrapped may not. */
  readonly countsTowardQuorum: boolean;
  /** How far the rows may lag behind the latest writes. `null` if that is unknown. */
  readonly stalenessMs: number | null;
  /**
   * Set if this page's store was down, and still lacks writes that its region accepted meanwhile. Names the stores that
   * have those writes. Their pages must be merged with this page.
   */
  readonly referrals?: readonly StoreName[];
}

/** Which rows a page includes. */
export type PageKind =
  | 'all'
  /** Omits deleted and expired records, and the keys of a strong namespace that this node knows to be deleted. */
  | 'without deleted'
  /** For anti-entropy: all rows of the store, including keys that it does not serve. */
  | 'for comparison';

/** The range of keys for a page, with its limits on rows and bytes. */
export interface PageRange extends KeySpan, ScanLimits {}

/** The maximum number of rows in a page that is read for a peer. */
const CALL_ROWS_MAX = 10_000;

/** Reads pages of this node's store, for listings of this node and of its peers. */
export class LocalPages {
  readonly #context: Dependencies;
  /** Adds to a strong key's stored row what this node knows only in memory, such as that Paxos has chosen its value. */
  readonly #view: Strong['visibleRegister'];

  constructor(context: Dependencies, view: Strong['visibleRegister']) {
    this.#context = context;
    this.#view = view;
  }

  /**
   * Reads one page. First waits until this store has the writes in the session token `sessionToCover`, if there is one.
   * `countsInQuorum` returns whether this store may currently be counted toward a quorum.
   */
  async scan(
    range: PageRange,
    sessionToCover: SessionToken | undefined,
    mustBeCurrent: boolean,
    countsInQuorum: () => boolean,
    deadline: Deadline,
    kind: PageKind = 'all',
  ): Promise<ListingPage> {
    // Rows from a rolled-back disk must not count toward a majority. So with `mustBeCurrent`, wait until this store has
    // verified that it lost no writes.
    if (mustBeCurrent) await untilReadyToVote(this.#context, deadline, notReady);
    if (sessionToCover && sessionToCover.size > 0) await this.#waitForSessionWrites(sessionToCover, range, deadline);
    if (kind !== 'for comparison') this.#context.lostKeys.rejectIfLost(range.from, range.to);
    const countedBefore = countsInQuorum();
    const behindMs = rangeStalenessMs(this.#context, range);
    const page = await this.#read(range, kind).catch((error: unknown) => {
      throw error instanceof StoreFailedError ? storeUnreadable() : error;
    });
    return {
      ...page,
      // The page counts toward a quorum only if this store was eligible both before and after the scan.
      countsTowardQuorum: countedBefore && countsInQuorum(),
      stalenessMs: behindMs,
    };
  }

  /**
   * Reads a page with `read`, and adds its referrals (the stores that have writes that this store has missed).
   * A page with referrals keeps its tombstones, which hide older values in other pages.
   */
  async withReferrals(
    span: KeySpan,
    kind: PageKind,
    read: (kind: PageKind) => Promise<ListingPage>,
  ): Promise<ListingPage> {
    // Decide before the scan. A store that catches up during the scan may have read some rows too early.
    const referrals = this.#findReferrals(span);
    return referrals.length === 0 ? read(kind) : { ...(await read('all')), referrals };
  }

  /** The stores from which single-key reads in this range would fetch the writes that this store has missed. */
  #findReferrals(span: KeySpan): readonly StoreName[] {
    const { catalog, catchUp, self } = this.#context;
    const namespace = catchUp.isBehind ? catalog.byId(namespaceIdOf(span.from)) : undefined;
    if (!namespace || namespace === 'dropped') return [];
    const localReplicaLists = catalog
      .replicaListsIn(namespace, span)
      .filter((list) => list.some(({ store }) => store === self.store));
    return [...new Set(localReplicaLists.flatMap((replicas) => sourcesOfMissedWrites(this.#context, replicas).stores))];
  }

  async #read(range: PageRange, kind: PageKind): Promise<Pick<ListingPage, 'rows' | 'nextEdge' | 'omittedWrites'>> {
    const { store, catalog, clusterClock } = this.#context;
    // After a layout change, this store may still have rows of keys that it does not serve.
    const isVisible = (key: RecordKey) =>
      kind === 'for comparison' || (!isIdempotencyRecordKey(key) && catalog.isReplicaHere(key));
    const toListedRow = ({ key, record }: StoredRow) => [key, this.#view.visibleBytes(key, record)] as const;
    if (kind !== 'without deleted') {
      const { rows, isComplete } = await store.scan(range.from, range.to, range);
      const last = rows.at(-1);
      // Transactions store their idempotency records as hidden keys. A listing skips them, but anti-entropy needs them.
      const positionAfter = kind === 'all' ? edgeSkippingIdempotency : edgeAfterKey;
      const until = isComplete || !last ? undefined : positionAfter(last.key, range.isReverse ?? false);
      return {
        rows: rows.filter(({ key }) => isVisible(key)).map(toListedRow),
        nextEdge: until,
        omittedWrites: EMPTY_VECTOR,
      };
    }
    const omittedWrites = new Map<StoreId, Sequence>();
    const wallMs = clusterClock.wallMs();
    const isLeftOut: MayLeaveOut = (key, record) => {
      if (!isVisible(key)) return true;
      const isRegister = isRegisterBytes(record);
      // An eventual key is dead from the time at which it is deleted or expired, and so may be garbage-collected.
      const isDead = isRegister ? this.#view.isDeleted(key, record) : (collectableFromMs(record) ?? Infinity) <= wallMs;
      if (isDead) (isRegister ? mergeRegisterSessionInto : addRecordToSession)(omittedWrites, record);
      return isDead;
    };
    const { rows, nextEdge } = await scanRowsExcept(isLeftOut, this.#context, range, range);
    return { rows: rows.map(toListedRow), nextEdge, omittedWrites };
  }

  async #waitForSessionWrites(sessionToCover: SessionToken, span: KeySpan, deadline: Deadline): Promise<void> {
    const { appliedSequences } = this.#context;
    const isRelevantWriter = this.#createWriterFilter(span);
    const session = { token: sessionToCover, isRelevantStore: isRelevantWriter };
    const isCovered = await appliedSequences.waitUntilCovered(
      () => appliedSequences.isListingCovered(sessionToCover, isRelevantWriter),
      sessionWaitDeadline(this.#context, session, deadline).leftMs,
    );
    if (!isCovered) throw sessionNotCovered(this.#context, session);
  }

  /** Returns a predicate for the stores that may have written this store's keys in a range. */
  #createWriterFilter(span: KeySpan): (name: StoreName) => boolean {
    const { catalog, placement, self } = this.#context;
    const namespace = catalog.byId(namespaceIdOf(span.from));
    if (namespace === 'dropped') return () => false;
    // In an eventual namespace whose keys are not moving between stores, only a key's replicas write it. Otherwise any
    // store in a region that holds the namespace may write it.
    if (namespace && isWrittenByReplicasOnly(this.#context, namespace)) {
      const writers = new Set(storesSharingReplicasWith(catalog.replicaListsIn(namespace, span), self.store));
      return (name) => writers.has(name);
    }
    return (name) => {
      const region = placement.regionOfStore(name);
      // A namespace that this node does not know yet may be in any region.
      return region !== undefined && (namespace === undefined || replicasPerRegion(namespace, region) > 0);
    };
  }

  /**
   * Reads the page that a peer requests. For a listing of a strong namespace, first waits until this store has verified
   * that it lost no writes. Only listings from a majority need that wait, but the call does not say the peer's level.
   */
  scanForPeer(
    range: PageRange,
    sessionToCover: SessionToken | undefined,
    kind: PageKind,
    deadline: Deadline,
  ): Promise<ListingPage> {
    const namespace = this.#context.catalog.byId(namespaceIdOf(range.from));
    const isForComparison = kind === 'for comparison';
    // The peer does not know yet that the namespace was dropped. Its remaining rows must not be read.
    if (namespace === 'dropped' && !isForComparison) return Promise.reject(wasDropped());
    const isEventual = namespace !== undefined && namespace !== 'dropped' && namespace.mode === 'eventual';
    const cappedRange = {
      ...range,
      rowsMax: Math.min(Math.max(1, range.rowsMax), CALL_ROWS_MAX),
      bytesMax: Math.min(Math.max(1, range.bytesMax), LIST_BYTES_MAX),
    };
    const mustBeCurrent = !isEventual && !isForComparison;
    const countsInQuorum = () => this.#context.status.countsTowardQuorum;
    return this.scan(cappedRange, sessionToCover, mustBeCurrent, countsInQuorum, deadline, kind);
  }
}

function wasDropped(): MeridianError {
  return new MeridianError(
    'REPLICA_UNAVAILABLE',
    'The namespace was dropped, so its keys cannot be listed. See whether it can be restored with: meridian namespace list --dropped',
  );
}
