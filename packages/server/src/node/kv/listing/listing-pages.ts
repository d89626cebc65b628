import { MeridianError } from '@meridian/core/base/errors';
import { keyOrder, type RecordKey, type Sequence, type StoreId, type StoreName } from '@meridian/core/base/ids';
import { isRegisterBytes, mergeRegisterSessionInto } from '@meridian/core/consensus/codec/register-codec';
import type { Call } from '@meridian/core/protocol/calls';
import { EMPTY_VECTOR, join } from '@meridian/core/record/causality/version-vector';
import { addRecordToSession } from '@meridian/core/record/codec/record-codec';
import { mayOmitFromListing } from '@meridian/core/replication/quorums/listing-proof';
import type { SessionToken } from '@meridian/core/replication/quorums/session';
import { collectableFromMs } from '@meridian/core/replication/stored-record';
import type { Peer } from '../../cluster/peer.ts';
import type { RunningRequest } from '../../runtime/deadline.ts';
import { roundMs } from '../../runtime/timing.ts';
import type { Hop } from '../../service/key-values.ts';
import type { ClusterView, NodeContext } from '../../store/context.ts';
import { stalenessAfterTrip } from '../../store/freshness/staleness.ts';
import { withSharedStoreTimeout } from '../../store/health/readiness.ts';
import { edgeAfterKey, isBeforeEdge } from './direction.ts';
import { findMajorityListingError, type ListedKeys, storesToAsk } from './listed-stores.ts';
import type { ListingPage, LocalPages, PageKind, PageRange } from './local-pages.ts';
import { fetchReferredPages, type ReferredStores } from './referred-pages.ts';

type Dependencies = ClusterView &
  Pick<
    NodeContext,
    'calls' | 'clock' | 'clusterClock' | 'bootstrap' | 'incompleteStores' | 'lifecycle' | 'placement' | 'status'
  >;

export interface ListingPageRequest extends PageRange, ListedKeys {
  readonly isReverse: boolean;
  /** The client's session token. */
  readonly token: SessionToken;
  readonly options: RunningRequest;
  /** Whether stores may omit deleted and expired keys. */
  readonly mayOmitDeleted: boolean;
  /** The calls to other nodes so far, which the response reports. */
  readonly hops: Hop[];
  /** The stores that have failed during this listing. Reading a page adds to the set. */
  readonly failedStores: Set<StoreName>;
  /**
   * The stores that were queried only because of a *referral*: a lagging store named them as having writes it missed.
   */
  readonly referredStores: ReferredStores;
  /** The 1-based number of this round of messages within the listing. */
  readonly round: number;
}

/** The pages of several stores, merged. */
export interface MergedPages {
  /** For each key, in order, the row that each store holds. */
  readonly rows: readonly (readonly [RecordKey, ReadonlyMap<StoreName, Uint8Array>])[];
  /**
   * Where the next page starts. An *edge* is a position between keys, and all stores have sent their rows up to this
   * one. `undefined` if the pages cover the whole range.
   */
  readonly nextEdge: RecordKey | undefined;
  readonly respondedStores: readonly StoreName[];
  /** How many rounds of messages to other nodes it took to fetch the pages. */
  readonly rounds: number;
  /** The stores that failed before enough others had responded. */
  readonly failedStores: readonly StoreName[];
  /** How far the rows may lag behind the latest writes. `null` if that is unknown. */
  readonly stalenessMs: number | null;
  /**
   * The writes in the deleted and expired records that were omitted from `rows`. They go into the client's
   * session token, because a client that finds a key absent has seen its deletion.
   */
  readonly omittedWrites: SessionToken;
}

/**
 * How long a listing waits for this node's database if other stores can serve it instead. Even a busy
 * database reads a large page in less time.
 */
const STORE_TIMEOUT_MS = 2_000;

const NO_PAGES: ReadonlyMap<StoreName, ListingPage> = new Map();

/**
 * Reads listing pages from several stores concurrently and merges them. A store that has missed writes, as after a
 * restart, adds *referrals* to its page: the names of the stores that have those writes. Their pages are merged in too.
 */
export class ListingPages {
  readonly #context: Dependencies;
  readonly #local: LocalPages;

  constructor(context: Dependencies, local: LocalPages) {
    this.#context = context;
    this.#local = local;
  }

  /**
   * Reads one page from each store, and merges them up to the position that all have reached.
   * @throws REPLICA_UNAVAILABLE, QUORUM_UNAVAILABLE, SESSION_NOT_COVERED
   */
  async read(stores: readonly StoreName[], request: ListingPageRequest): Promise<MergedPages> {
    const { pages: firstPages, failed: failedStores } = await this.#requestPages(stores, request);
    const firstRounds = [...firstPages.keys()].some((store) => store !== this.#context.self.store) ? 1 : 0;
    const hasReferrals = [...firstPages.values()].some(({ referrals }) => referrals?.length);
    const referred = hasReferrals
      ? await this.#readReferredPages(firstPages, request, request.round + firstRounds)
      : NO_PAGES;
    const pages = referred.size === 0 ? firstPages : new Map([...firstPages, ...referred]);
    const { isReverse } = request;
    const compare = keyOrder(isReverse);
    const [nextEdge] = [...pages.values()].flatMap((page) => page.nextEdge ?? []).sort(compare);
    const byKey = new Map<RecordKey, Map<StoreName, Uint8Array>>();
    for (const [store, page] of pages) {
      for (const [key, bytes] of page.rows) {
        if (nextEdge !== undefined && !isBeforeEdge(key, nextEdge, isReverse)) break;
        const rowsByReplica = byKey.get(key);
        if (rowsByReplica) rowsByReplica.set(store, bytes);
        else byKey.set(key, new Map([[store, bytes]]));
      }
    }
    const { rows, seen } = this.#dropDeadKeys(byKey);
    if (pages.size > 1) rows.sort(([a], [b]) => compare(a, b));
    // Compute the staleness from `firstPages` alone: referred pages can only make the merged page fresher.
    const knownStalenessesMs = [...firstPages.values()]
      .map(({ stalenessMs }) => stalenessMs)
      .filter((behindMs) => behindMs !== null);
    return {
      rows,
      nextEdge,
      respondedStores: [...pages.keys()],
      rounds: firstRounds + (referred.size === 0 ? 0 : 1),
      failedStores,
      stalenessMs: knownStalenessesMs.length < firstPages.size ? null : Math.max(0, ...knownStalenessesMs),
      omittedWrites: [...pages.values()].reduce<SessionToken>((joined, page) => join(joined, page.omittedWrites), seen),
    };
  }

  #readReferredPages(pages: ReadonlyMap<StoreName, ListingPage>, request: ListingPageRequest, round: number) {
    const { options, referredStores } = request;
    // `pages` already have the writes in the session token, so the referred stores get an empty token. They must send
    // their tombstones, which may hide older values in `pages`.
    const referredRequest = { ...request, round, token: EMPTY_VECTOR, mayOmitDeleted: false };
    return fetchReferredPages(this.#context, pages, referredStores, options.deadline, (peer, deadline) =>
      this.#scanPeer(peer, referredRequest, deadline.leftMs),
    );
  }

  /**
   * Drops the keys that are deleted or expired in every store that has them. A range may have far more of those than
   * live keys, and building and signing an item for each would take several times as long. Returns the remaining
   * `rows`, and in `seen` the writes of the dropped keys, for `omittedWrites`.
   */
  #dropDeadKeys(byKey: ReadonlyMap<RecordKey, ReadonlyMap<StoreName, Uint8Array>>) {
    const wallMs = this.#context.clusterClock.wallMs();
    const seen = new Map<StoreId, Sequence>();
    const rows: (readonly [RecordKey, ReadonlyMap<StoreName, Uint8Array>])[] = [];
    for (const row of byKey) {
      if (!isDead(row[1], wallMs)) rows.push(row);
      else
        for (const bytes of row[1].values())
          (isRegisterBytes(bytes) ? mergeRegisterSessionInto : addRecordToSession)(seen, bytes);
    }
    return { rows, seen };
  }

  /**
   * Requests a page from each store. At level `quorum`, resolves once a majority for every key has
   * responded; at other levels, once all stores have.
   */
  #requestPages(
    stores: readonly StoreName[],
    request: ListingPageRequest,
  ): Promise<{ readonly pages: ReadonlyMap<StoreName, ListingPage>; readonly failed: readonly StoreName[] }> {
    const isQuorum = request.options.level === 'quorum';
    const pages = new Map<StoreName, ListingPage>();
    const failed: StoreName[] = [];
    return new Promise((resolve, reject) => {
      const onPage = (store: StoreName, page: ListingPage): void => {
        pages.set(store, page);
        const problem = isQuorum ? findMajorityListingError(this.#context, request, new Set(pages.keys())) : undefined;
        const isEnough = isQuorum ? problem === undefined : pages.size === stores.length;
        // Resolve with copies, so that pages that arrive later do not change the result.
        if (isEnough) resolve({ pages: new Map(pages), failed: [...failed] });
        // The keys' replicas may have changed since the stores were chosen.
        else if (problem && pages.size + failed.length === stores.length) reject(problem);
      };
      const onFailure = (store: StoreName, reason: unknown): void => {
        failed.push(store);
        request.failedStores.add(store);
        const remaining = stores.filter((one) => !failed.includes(one));
        const problem = isQuorum ? findMajorityListingError(this.#context, request, new Set(remaining)) : reason;
        if (problem !== undefined) reject(problem as Error);
      };
      for (const store of stores)
        this.#scanOne(store, request)
          .then((page) => onPage(store, page))
          .catch((error: unknown) => onFailure(store, error));
    });
  }

  async #scanOne(store: StoreName, request: ListingPageRequest): Promise<ListingPage> {
    const { self, peers } = this.#context;
    const { level } = request.options;
    const peer = store === self.store ? undefined : peers.bestNodeOfStore(store);
    if (store !== self.store && !peer)
      throw new MeridianError(
        'REPLICA_UNAVAILABLE',
        'The keys cannot be listed, because one of their stores has no node in the cluster layout. Check "meridian layout show".',
        { store },
      );
    const page = await (peer
      ? this.#scanPeer(peer, request)
      : withSharedStoreTimeout(this.#context, this.#localTimeoutMs(request), this.#scanLocal(request)));
    if (level === 'quorum' && !page.countsTowardQuorum)
      throw new MeridianError(
        'REPLICA_UNAVAILABLE',
        'The keys cannot be listed yet: one of their stores is bootstrapping, and does not count towards a quorum. Try again later.',
        { store },
      );
    return page;
  }

  /**
   * How long a listing waits for a page from this node's own store. The wait is cut short if the store is a shared
   * database and other stores can serve the listing instead.
   */
  #localTimeoutMs(request: ListingPageRequest): number {
    const { options, failedStores } = request;
    const { store, self } = this.#context;
    const { leftMs } = options.deadline;
    if (!store.shared || options.level === 'quorum') return leftMs;
    try {
      storesToAsk(this.#context, request, options, new Set([...failedStores, self.store]));
    } catch {
      return leftMs;
    }
    return Math.min(STORE_TIMEOUT_MS, leftMs / 2);
  }

  #scanLocal(request: ListingPageRequest): Promise<ListingPage> {
    const { token, options, mayOmitDeleted } = request;
    const { level, deadline } = options;
    const sessionToCover = level === 'session' ? token : undefined;
    // This store's page counts toward a quorum as soon as it is bootstrapped. `status.countsTowardQuorum` would also
    // require contact with a peer, but a key's only replica must be able to respond without any peer.
    const countsInQuorum = () => this.#context.bootstrap.isBootstrapped();
    const kind = mayOmitDeleted ? 'without deleted' : 'all';
    // At level `quorum`, the third argument makes the scan wait until this store has verified that it lost no writes.
    const read = (rows: PageKind) =>
      this.#local.scan(request, sessionToCover, level === 'quorum', countsInQuorum, deadline, rows);
    return level === 'quorum' ? read(kind) : this.#local.withReferrals(request, kind, read);
  }

  async #scanPeer(
    peer: Peer,
    request: ListingPageRequest,
    timeoutMs = request.options.deadline.leftMs,
  ): Promise<ListingPage> {
    const { calls, clock } = this.#context;
    const { from, to, isReverse, rowsMax, bytesMax, token, options, mayOmitDeleted, hops } = request;
    const { requestId, deadline } = options;
    const askedAtMs = clock.monotonicMs();
    const call: Call<'scan' | 'scanBack'> = {
      kind: isReverse ? 'scanBack' : 'scan',
      from,
      to,
      rowsMax,
      bytesMax,
      session: options.level === 'session' ? token : undefined,
      isFingerprints: false,
      isWithoutDeleted: mayOmitDeleted,
      takesReferrals: options.level !== 'quorum',
    };
    try {
      const page = await calls.call(peer.node, requestId, timeoutMs, call);
      const { rows, isComplete, isCounted: countsTowardQuorum, stalenessMs: behindMs, coverage, referrals = [] } = page;
      const [last] = rows.at(-1) ?? [];
      // The scan may have stopped past the last row, if deleted keys were omitted.
      const until = isComplete
        ? undefined
        : (coverage?.scannedUpTo ?? (last === undefined ? from : edgeAfterKey(last, isReverse)));
      const ms = roundMs(clock.monotonicMs() - askedAtMs);
      const atMs = roundMs(askedAtMs - deadline.startedAtMs);
      hops.push({ node: peer.node, region: peer.region, round: request.round, atMs, ms });
      const stalenessMs = stalenessAfterTrip(behindMs, ms);
      return {
        rows,
        nextEdge: until,
        omittedWrites: coverage?.seen ?? EMPTY_VECTOR,
        countsTowardQuorum,
        stalenessMs,
        referrals,
      };
    } catch (error) {
      if (error instanceof MeridianError) throw error;
      const { storeName: store } = peer;
      throw new MeridianError('REPLICA_UNAVAILABLE', `The store ${store} did not respond. Try again later.`, { store });
    }
  }
}

/**
 * Whether the key is deleted or expired in all these rows. A register must hold a tombstone that is known to be chosen.
 * For a record, `collectableFromMs` is the expiry time: 0 if deleted, `undefined` if it never expires.
 */
function isDead(rowsByReplica: ReadonlyMap<StoreName, Uint8Array>, wallMs: number): boolean {
  for (const bytes of rowsByReplica.values())
    if (isRegisterBytes(bytes) ? !mayOmitFromListing(bytes) : (collectableFromMs(bytes) ?? Infinity) > wallMs)
      return false;
  return true;
}
