import { MeridianError } from '@meridian/core/base/errors';
import {
  compareKeys,
  endOfNamespace,
  plainKeyOf,
  type RecordKey,
  recordKey,
  type StoreName,
} from '@meridian/core/base/ids';
import { orUndefined } from '@meridian/core/base/or-undefined';
import { textOfUtf8, utf8BytesOf } from '@meridian/core/base/texts';
import { endOfPrefix } from '@meridian/core/cluster/placement/key-range';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import type { Call, Result } from '@meridian/core/protocol/calls';
import type { WireRows } from '@meridian/core/protocol/fields';
import { join } from '@meridian/core/record/causality/version-vector';
import type { ProvenValue } from '@meridian/core/replication/quorums/listing-proof';
import type { KeySpan } from '../../../ports/store.ts';
import type { Namespaces } from '../../namespaces/namespaces.ts';
import { isFreshEnough, rejectMaxStalenessAtQuorum, tooStale } from '../../routing/freshness.ts';
import { type Deadline, type RunningRequest, startRequest } from '../../runtime/deadline.ts';
import { SEARCHED_BYTES_MAX, SEARCHED_ROWS_MAX } from '../../runtime/limits.ts';
import { roundMs, yieldToOthers } from '../../runtime/timing.ts';
import type {
  DeletedPage,
  KeyRange,
  ListingService,
  ListResult,
  Receipt,
  ReturnedValue,
} from '../../service/key-values.ts';
import type { RequestOptions } from '../../service/request.ts';
import type { Clocks, ClusterView, NodeContext } from '../../store/context.ts';
import { ensureMayRead } from '../../store/health/readiness.ts';
import { fingerprintOf } from '../../store/rows/fingerprint.ts';
import type { Strong } from '../../strong/strong.ts';
import type { KeyValues } from '../key-values.ts';
import { errorCodeOf, type OperationRecorder } from '../operation-records.ts';
import { effectiveReadLevel } from '../strong-key-values.ts';
import type { Tokens } from '../tokens.ts';
import { edgeAfterKey, firstEdge, remainingSpanFrom } from './direction.ts';
import { CONCURRENT_READS, type ListedItem, ListItemBuilder, type Proofs } from './listed-items.ts';
import { storesToAsk } from './listed-stores.ts';
import { ListingPages, type MergedPages } from './listing-pages.ts';
import { belongsInResult, buildPageRequest, isFull, type ListingProgress } from './listing-progress.ts';
import { ListingQueue } from './listing-queue.ts';
import { type ListingPage, LocalPages, type PageKind } from './local-pages.ts';
import { listsWithoutWholeSource } from './whole-sources.ts';

type Dependencies = Clocks &
  ClusterView &
  Pick<
    NodeContext,
    | 'appliedSequences'
    | 'waitUntilWritable'
    | 'bootstrap'
    | 'calls'
    | 'catchUp'
    | 'hashes'
    | 'incompleteStores'
    | 'lifecycle'
    | 'localStore'
    | 'losses'
    | 'lostKeys'
    | 'placement'
    | 'seal'
    | 'shedding'
    | 'sleeps'
    | 'status'
    | 'valueCompressor'
  >;

/**
 * The factor by which the pages of one listing grow, up to `ROWS_MAX` rows. They grow because in a range with many
 * deleted keys, each page yields only a few items.
 */
const ROWS_GROWTH = 4;
/**
 * The work done between two yields to the event loop. Applying this many bytes of CRDT entries (changes) to their
 * objects takes a few milliseconds. Each item also adds a fixed `ITEM_BYTES` toward this limit.
 */
const CHANGE_BYTES_PER_SLICE = 64 * 1024;
const ITEM_BYTES = 2048;
/** How many keys a listing from a majority processes between two yields. For *proofs*, see `Listing`. */
const PROOFS_PER_SLICE = CHANGE_BYTES_PER_SLICE / ITEM_BYTES;
const ROWS_MAX = 4_096;
/**
 * The maximum number of rows per page if a listing reads only this node's embedded store. Larger pages
 * would save no round trips there, and would only block other requests.
 */
const EMBEDDED_ROWS_MAX = 256;

interface Collaborators {
  readonly namespaces: Namespaces;
  readonly keyValues: KeyValues;
  /** Adds to a strong key's stored row what this node knows only in memory, such as that its value was chosen. */
  readonly view: Strong['visibleRegister'];
  readonly tokens: Tokens;
  readonly operations: OperationRecorder;
}

/**
 * Lists the keys of a namespace: reads pages from several stores and merges them in key order. An *edge* is the
 * position between two keys at which the listing continues. Levels `quorum` and `strong` list *from a majority* of each
 * key's replicas. There, a key has a *proof* if the replicas' pages already establish its current value. A key without
 * a proof needs a separate read.
 */
export class Listing implements ListingService {
  readonly #context: Dependencies;
  readonly #namespaces: Namespaces;
  readonly #queue: ListingQueue;
  readonly #local: LocalPages;
  readonly #pages: ListingPages;
  readonly #items: ListItemBuilder;
  readonly #keyValues: KeyValues;
  readonly #tokens: Tokens;
  readonly #operations: OperationRecorder;

  constructor(context: Dependencies, { namespaces, keyValues, view, tokens, operations }: Collaborators) {
    this.#context = context;
    this.#namespaces = namespaces;
    this.#queue = new ListingQueue(context.clock, context.shedding);
    this.#local = new LocalPages(context, view);
    this.#pages = new ListingPages(context, this.#local);
    this.#items = new ListItemBuilder(context, keyValues, tokens);
    this.#keyValues = keyValues;
    this.#tokens = tokens;
    this.#operations = operations;
  }

  /**
   * Lists a range of keys. At level `strong`, each item is linearizable, and so is the absence of each key that
   * is not listed. The list as a whole is not a snapshot, because it is read in pages.
   * If the listing times out or too few replicas remain after the first keys, the result has the keys
   * read so far, and a cursor for the rest.
   */
  async list(namespaceName: string, range: KeyRange, clientOptions: RequestOptions): Promise<ListResult> {
    const namespace = await this.#namespaces.find(namespaceName, clientOptions);
    if (namespace.mode !== 'strong') rejectMaxStalenessAtQuorum(clientOptions);
    // In a strong namespace, a listing with a staleness bound is served at level `strong`. One store alone could not
    // guarantee the bound, because it cannot know which writes in the range it has missed.
    const isBounded = namespace.mode === 'strong' && clientOptions.maxStalenessMs !== undefined;
    const level = isBounded ? 'strong' : effectiveReadLevel(namespace, clientOptions);
    const isStrong = level === 'strong';
    // After a majority of replicas has lost its data, such a listing fails until an operator accepts the loss.
    if (namespace.mode === 'strong' && (isStrong || level === 'quorum'))
      this.#context.losses.rejectIfNamespaceLost(namespace.id);
    const options = startRequest(this.#context.clock, { ...clientOptions, level: isStrong ? 'quorum' : level });
    const cursorScope = buildCursorScope(namespace, range);
    const progress = this.#createProgress(namespace, range, cursorScope, options, isStrong);
    let outcome = 'ok';
    try {
      let stores: readonly StoreName[] = [];
      await this.#queue.run(range.limit, options.deadline, () => {
        stores = storesToAsk(this.#context, progress, options);
        return this.#readPages(progress, stores);
      });
      ensureMayRead(this.#context);
      const { items, isComplete, edge, resultToken } = progress;
      // `seal` signs the cursor. The receipt tells the client how the request was served.
      const cursor = isComplete ? {} : { cursor: this.#context.seal.seal(cursorScope, utf8BytesOf(plainKeyOf(edge))) };
      const receipt = {
        ...this.#receiptOf(progress, new Set([...stores, ...progress.referredStores.keys()]).size),
        level,
      };
      if (!isFreshEnough(receipt.stalenessMs, clientOptions)) throw tooStale(receipt.stalenessMs, clientOptions);
      return {
        items: await this.#items.decompressValues(items, clientOptions.onDecompress),
        ...cursor,
        session: this.#tokens.signSession(resultToken),
        receipt,
      };
    } catch (error) {
      outcome = errorCodeOf(error);
      throw error;
    } finally {
      this.#operations.record(options, {
        operation: 'list',
        namespace: namespaceName,
        level,
        outcome,
        head: { receipt: progress },
      });
    }
  }

  /** Lists a range up to its `limit`, and deletes the listed keys. */
  async deletePage(namespace: string, range: KeyRange, options: RequestOptions): Promise<DeletedPage> {
    const page = await this.list(namespace, { ...range, withBodies: false, withConflicts: false }, options);
    // Only strong keys have a `version`. They are deleted without the listed context: with it, the delete is rejected
    // if the key has changed since the listing, so a hot counter would never be deleted.
    const keepingLater = { ...options, rejectsOverlap: false } as const;
    const deleteListed = ({ key, context, version }: (typeof page.items)[number]) =>
      this.#keyValues
        .delete(namespace, key, version === undefined ? context : undefined, keepingLater)
        .catch((error: unknown) => {
          // An eventual key's delete can be rejected too, if it has many hot counters. Repeat it without the context.
          if (!(error instanceof MeridianError && error.code === 'CONDITION_FAILED')) throw error;
          return this.#keyValues.delete(namespace, key, undefined, options);
        });
    const results = await Promise.allSettled(page.items.map(deleteListed));
    const deleteResults = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
    const session = this.#tokens.joinSessions([page, ...deleteResults.map(({ head }) => head)]);
    const failure: unknown = results.find((result) => result.status === 'rejected')?.reason;
    const deleted = deleteResults.filter(({ existed }) => existed).length;
    return { deleted, cursor: page.cursor, session, receipt: page.receipt, failure };
  }

  /**
   * Waits until each of `stores` has the session's writes to the keys with a prefix. A store waits for them before it
   * reads a page, so this requests the smallest one.
   * @throws INVALID_SESSION, SESSION_NOT_COVERED, REPLICA_UNAVAILABLE
   */
  async waitForSession(
    namespace: Namespace,
    keys: Pick<KeyRange, 'prefix' | 'end'>,
    stores: readonly StoreName[],
    options: RequestOptions,
  ): Promise<void> {
    const request = startRequest(this.#context.clock, { ...options, level: 'session' });
    const progress = this.#createProgress(namespace, { ...keys, limit: 1 }, '', request, false);
    await this.#pages.read(stores, { ...buildPageRequest(progress, 1, stores), mayOmitDeleted: false });
  }

  /** The access guard writes the audit log, from the result. */
  async reportDeletion(_namespace: string, _prefix: string, deleted: number): Promise<number> {
    return deleted;
  }

  #createProgress(
    namespace: Namespace,
    range: KeyRange,
    cursorScope: string,
    options: RunningRequest,
    isStrong: boolean,
  ): ListingProgress {
    const token = this.#tokens.decodeSession(options.session);
    const { isReverse = false } = range;
    const span = spanOf(namespace, range);
    const start = this.#positionInCursor(range.cursor, namespace, cursorScope) ?? firstEdge(span, isReverse);
    const rest = remainingSpanFrom(span, start, isReverse);
    return {
      namespace,
      span,
      isReverse,
      start,
      limit: range.limit,
      withBodies: range.withBodies ?? true,
      withConflicts: range.withConflicts ?? true,
      isOnlyConflicts: range.isOnlyConflicts ?? false,
      options,
      isStrong,
      token,
      items: [],
      hops: [],
      failedStores: new Set(),
      referredStores: new Map(),
      respondedStores: new Set(),
      mayOmitDeleted: isStrong && namespace.mode === 'strong',
      edge: start,
      // There is nothing to list if the range is empty, or if only conflicts are wanted: strong keys have none.
      isComplete:
        compareKeys(rest.from, rest.to) >= 0 || (range.isOnlyConflicts === true && namespace.mode === 'strong'),
      bytes: 0,
      rounds: 0,
      resultToken: token,
      stalenessMs: 0,
    };
  }

  /** Verifies a client's cursor, and returns the position at which its previous page ended. */
  #positionInCursor(cursor: string | undefined, namespace: Namespace, cursorScope: string): RecordKey | undefined {
    if (cursor === undefined) return undefined;
    const payload = this.#context.seal.open(cursorScope, cursor);
    if (!payload)
      throw new MeridianError(
        'INVALID_CURSOR',
        'This cluster did not issue the cursor for this listing. Use the cursor of the previous page, with the same range.',
      );
    return recordKey(namespace.id, textOfUtf8(payload));
  }

  #receiptOf(progress: ListingProgress, replicasAsked: number): Receipt {
    const { options, respondedStores: responded, rounds, hops, stalenessMs } = progress;
    const { catalog, self } = this.#context;
    const lists = catalog.replicaListsIn(progress.namespace, progress.span);
    const mayMissKeys = listsWithoutWholeSource(this.#context, lists, responded).length > 0;
    return {
      ...self.whoAmI(),
      level: options.level,
      replicasAsked,
      replicasAnswered: responded.size,
      rounds,
      // Copy the hops (the list of messages to other nodes), because late responses are still appended to the original list.
      hops: [...hops],
      tookMs: roundMs(options.deadline.spentMs),
      // A listing from a majority reports a staleness of 0, because it sees every write that a quorum has acknowledged.
      stalenessMs: mayMissKeys ? null : options.level === 'quorum' ? 0 : stalenessMs,
      ...(mayMissKeys && { mayMissKeys }),
    };
  }

  async #readPages(progress: ListingProgress, initialStores: readonly StoreName[]): Promise<void> {
    const { clock } = this.#context;
    let stores = initialStores;
    let rowsMax = Math.min(progress.limit, this.#rowsMax(stores));
    const searched = { rows: 0, bytes: 0 };
    while (!progress.isComplete && !isFull(progress)) {
      if (progress.edge !== progress.start && progress.options.deadline.isOver) return;
      try {
        const pages = await this.#pages.read(stores, buildPageRequest(progress, rowsMax, stores));
        stores = stores.filter((store) => !pages.failedStores.includes(store));
        await this.#addPages(progress, pages);
        if (progress.isOnlyConflicts) {
          // Conflicts may be rare, so limit how much one request searches. Count at least `rowsMax` per page, because
          // the stores also scanned the deleted keys that `pages.rows` omits.
          searched.rows += Math.max(rowsMax, pages.rows.length);
          searched.bytes += bytesIn(pages);
          if (searched.rows >= SEARCHED_ROWS_MAX || searched.bytes >= SEARCHED_BYTES_MAX) return;
        }
      } catch (error) {
        if (!(error instanceof MeridianError)) throw error;
        const replacementStores = this.#chooseReplacementStores(progress);
        if (replacementStores) {
          stores = replacementStores;
          continue;
        }
        if (progress.edge === progress.start) throw error;
        return;
      }
      rowsMax = Math.min(this.#rowsMax(stores), rowsMax * ROWS_GROWTH);
      // Yield to the event loop between pages. Local pages are read synchronously, and would otherwise block other requests.
      if (!progress.isComplete && !isFull(progress)) await yieldToOthers(clock);
    }
  }

  #rowsMax(stores: readonly StoreName[]): number {
    const { self, store } = this.#context;
    return !store.shared && stores.every((name) => name === self.store) ? EMBEDDED_ROWS_MAX : ROWS_MAX;
  }

  /**
   * Chooses other stores to read from after a store has failed. Returns `undefined` if there are none,
   * and at level `quorum`, where all stores were already queried.
   */
  #chooseReplacementStores(progress: ListingProgress): readonly StoreName[] | undefined {
    const { options, failedStores } = progress;
    if (options.level === 'quorum' || failedStores.size === 0 || options.deadline.isOver) return undefined;
    return orUndefined(() => storesToAsk(this.#context, progress, options, failedStores));
  }

  /** Adds items from the stores' merged pages to the listing's result, until the result is full. */
  async #addPages(progress: ListingProgress, pages: MergedPages): Promise<void> {
    const { rows, respondedStores: responded, nextEdge, stalenessMs } = pages;
    for (const store of responded) progress.respondedStores.add(store);
    progress.rounds += pages.rounds;
    if (stalenessMs === null) progress.stalenessMs = null;
    else if (progress.stalenessMs !== null) progress.stalenessMs = Math.max(progress.stalenessMs, stalenessMs);
    progress.resultToken = join(progress.resultToken, pages.omittedWrites);
    let rowsConsumed = 0;
    const needsPauses = progress.isStrong && rows.length > PROOFS_PER_SLICE;
    const proofs = needsPauses
      ? await this.#proofsWithPauses(progress, rows)
      : this.#items.findProvenValues(progress, rows);
    if (proofs) {
      if (progress.mayOmitDeleted && shouldRereadWithTombstones(pages, proofs)) {
        progress.mayOmitDeleted = false;
        return;
      }
      for await (const [key, item] of this.#items.buildFromProofsOrReads(progress, rows, proofs)) {
        rowsConsumed += 1;
        if (addItem(progress, key, item)) break;
        if (rowsConsumed % PROOFS_PER_SLICE === 0) await yieldToOthers(this.#context.clock);
      }
    } else {
      // This loop yields only occasionally, because an `await` per item would cost more than the rest of the work.
      let changeBytes = 0;
      for (const [key, item] of this.#items.buildByMerging(progress, rows)) {
        rowsConsumed += 1;
        if (addItem(progress, key, item)) break;
        changeBytes += ITEM_BYTES + item.changeBytes;
        if (changeBytes < CHANGE_BYTES_PER_SLICE) continue;
        changeBytes = 0;
        await yieldToOthers(this.#context.clock);
      }
    }
    if (rowsConsumed < rows.length) return;
    progress.isComplete = nextEdge === undefined;
    if (nextEdge !== undefined) progress.edge = nextEdge;
  }

  async #proofsWithPauses(progress: ListingProgress, rows: MergedPages['rows']): Promise<Proofs> {
    const proofs: Proofs[number][] = [];
    for (let at = 0; at < rows.length; at += PROOFS_PER_SLICE) {
      await yieldToOthers(this.#context.clock);
      proofs.push(...(this.#items.findProvenValues(progress, rows.slice(at, at + PROOFS_PER_SLICE)) as Proofs));
    }
    return proofs;
  }

  /**
   * Handles a peer's request for a page of this store's rows. For anti-entropy repair, returns the rows'
   * hashes instead of their contents.
   */
  async handleScanCall(call: Call<'scan'>, deadline: Deadline): Promise<Result<'scan'>> {
    const { isFingerprints, isWithoutDeleted } = call;
    const kind = isFingerprints ? 'for comparison' : isWithoutDeleted ? 'without deleted' : 'all';
    const page = await this.#readPageForPeer(call, kind, deadline);
    const rowsToSend: WireRows = isFingerprints
      ? page.rows.map(([key, bytes]) => [key, fingerprintOf(bytes, this.#context.hashes)] as const)
      : page.rows;
    return this.#buildPeerResponse(page, rowsToSend, /* withCoverage */ isWithoutDeleted !== undefined);
  }

  /** Handles a peer's request for a page in reverse order, from the end of a range. */
  async handleReverseScanCall(call: Call<'scanBack'>, deadline: Deadline): Promise<Result<'scanBack'>> {
    const page = await this.#readPageForPeer(call, call.isWithoutDeleted ? 'without deleted' : 'all', deadline);
    return this.#buildPeerResponse(page, page.rows, /* withCoverage */ true);
  }

  #readPageForPeer(call: Call<'scan' | 'scanBack'>, kind: PageKind, deadline: Deadline): Promise<ListingPage> {
    const { from, to, rowsMax, bytesMax, session, takesReferrals } = call;
    const range = { from, to, rowsMax, bytesMax, isReverse: call.kind === 'scanBack' };
    const read = (rows: PageKind) => this.#local.scanForPeer(range, session, rows, deadline);
    return takesReferrals ? this.#local.withReferrals(range, kind, read) : read(kind);
  }

  /**
   * Builds the response to a peer. Its *coverage* is the position up to which the store was scanned, and the writes in
   * the omitted tombstones. `referrals` names the stores that have writes that this store has missed.
   */
  #buildPeerResponse(
    { nextEdge: until, omittedWrites, countsTowardQuorum, stalenessMs, referrals }: ListingPage,
    rows: WireRows,
    withCoverage: boolean,
  ): Result<'scan'> {
    return {
      storeId: this.#context.store.id,
      rows,
      isComplete: until === undefined,
      isCounted: countsTowardQuorum,
      stalenessMs,
      coverage: withCoverage ? { scannedUpTo: until ?? null, seen: omittedWrites } : undefined,
      referrals: withCoverage ? referrals : undefined,
    };
  }
}

/**
 * Whether a strong listing should reread this page with tombstones. Replicas omit the keys that they know to be
 * deleted. A replica that does not know of a deletion yet, as after a restart, still sends the key, and each such key
 * then needs a separate strong read. If there are many, rereading the page is cheaper.
 */
function shouldRereadWithTombstones(
  { rows, respondedStores: responded }: MergedPages,
  proofs: readonly (ProvenValue | undefined)[],
): boolean {
  return (
    rows.filter(([, rowsByReplica], at) => !proofs[at] && rowsByReplica.size < responded.length).length >
    CONCURRENT_READS
  );
}

function bytesIn({ rows }: MergedPages): number {
  let bytes = 0;
  for (const [, copies] of rows) for (const copy of copies.values()) bytes += copy.length;
  return bytes;
}

/** Adds an item, and returns whether the result is full. */
function addItem(
  progress: ListingProgress,
  key: RecordKey,
  { context, version, values, seenWrites }: ListedItem,
): boolean {
  progress.edge = edgeAfterKey(key, progress.isReverse);
  progress.resultToken = join(progress.resultToken, seenWrites);
  if (!belongsInResult(progress, values)) return false;
  const returnedValues = progress.withBodies ? values : values.map(withoutBody);
  for (const value of returnedValues) progress.bytes += value.plainBytes ?? value.body.length;
  if (returnedValues[0]?.overruled) progress.bytes += JSON.stringify(returnedValues[0].overruled).length;
  const bytes = values[0]?.plainBytes ?? values[0]?.body.length;
  progress.items.push({ key: plainKeyOf(key), context, version, values: returnedValues, bytes });
  return isFull(progress);
}

function spanOf({ id }: Namespace, { prefix, start = prefix, end }: KeyRange): KeySpan {
  const prefixEnd = endOfPrefix(prefix);
  const ends = [end, prefixEnd].filter((one) => one !== undefined).sort(compareKeys);
  return {
    from: recordKey(id, compareKeys(start, prefix) > 0 ? start : prefix),
    to: ends[0] === undefined ? endOfNamespace(id) : recordKey(id, ends[0]),
  };
}

/** The string that a cursor's signature covers, so that the cursor is valid only for this namespace and range. */
function buildCursorScope(namespace: Namespace, { prefix, start, end, isReverse }: KeyRange): string {
  const range = [namespace.id, prefix, start ?? null, end ?? null, ...(isReverse ? ['reverse'] : [])];
  return `cursor\0${JSON.stringify(range)}`;
}

function withoutBody(value: ReturnedValue): ReturnedValue {
  return { ...value, body: NO_BODY, plainBytes: undefined };
}

const NO_BODY = new Uint8Array(0);
