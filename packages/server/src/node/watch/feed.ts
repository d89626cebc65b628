// A *feed* fetches a namespace's changes once, and fans them out to the watchers that have caught up (its *members*).
// A watcher reads each key from one replica, its *source*, in *pages* (batches of changed rows), and has an *offset*
// (read position) in each source. A page is *complete* if it reaches the end of the source's changes. A *view* is one
// choice of sources for a namespace, and has one feed. A *scope* is a watched key or prefix.

import { plainKeyOf, type RecordKey, type StoreId } from '@meridian/core/base/ids';
import { invariant } from '@meridian/core/base/invariant';
import { WATCH_SCOPES_MAX } from '@meridian/core/protocol/calls';
import {
  isRowAfterOffset,
  isSameOffset,
  offsetBefore,
  sharedPageStart,
  WRITTEN,
} from '@meridian/core/replication/watch/offset';
import { isInScope, ScopeIndex, type WatchScope } from '@meridian/core/replication/watch/scope';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import { PING_MS } from '../runtime/limits.ts';
import { sleep, yieldToOthers } from '../runtime/timing.ts';
import type { KeyEvent } from '../service/watch.ts';
import type { WatcherCatchUp } from './catch-up.ts';
import type { WantedKeys } from './page.ts';
import { type FetchedPage, lastPartialExpiryOf, type PageEntry, type PageFetcher } from './pages.ts';
import {
  offsetInSource,
  progressAfterPage,
  progressFromCheckpoint,
  type WatchProgress,
  withOffset,
  withPartialExpiry,
} from './progress.ts';
import type { NamespaceView } from './views.ts';
import type { Watcher } from './watcher.ts';

/**
 * How long a source waits for a change: half the interval of the pings between nodes. After that it reports expired
 * keys and its own staleness.
 */
const WAIT_MS = PING_MS / 2;
const RETRY_MS = 100;
/** The number of keys whose last version a feed remembers. */
const VERSIONS_MAX = 4_096;

export interface FeedDependencies {
  readonly clock: Clock;
  readonly log: Log;
  readonly pages: PageFetcher;
  readonly catchUp: WatcherCatchUp;
  /** How many watchers are sent a page before the feed yields to other work. */
  readonly watchersInTurn: number;
  /** Whether the node still uses this view of the namespace. */
  readonly isCurrent: (view: NamespaceView) => boolean;
  readonly onEnd: (feed: Feed) => void;
}

interface Member {
  readonly watcher: Watcher;
  /** The number of watchers that joined before this member. */
  readonly joinIndex: number;
  /** The member's own progress. `undefined` once it has reached the feed's offsets in all sources, and shares them. */
  ownProgress: WatchProgress | undefined;
  /** The sources from which the member has not yet received a complete page of the feed. */
  unservedSources: Set<StoreId> | undefined;
}

/**
 * Tails each source once for all caught-up watchers of a namespace, and shares the events and the cursor among them.
 * Say the feed is at offset 100, and a watcher joins at 95. The feed reads its next page from 95, and sends the new
 * member the rows after 95, and the others the rows after 100. A watcher may also join ahead of the feed. A watcher
 * whose connection buffer is full leaves, and catches up separately later.
 */
export class Feed {
  readonly view: NamespaceView;
  readonly #dependencies: FeedDependencies;
  readonly #members = new Set<Member>();
  readonly #byScope = new ScopeIndex<Member>();
  /** The members that still track their own progress. */
  readonly #joining = new Set<Member>();
  /** The scopes requested from the sources. They may cover keys of former members. `undefined`: to be recomputed. */
  #scopes: readonly WatchScope[] | undefined;
  #progress: WatchProgress;
  /**
   * The last event per register, for deduplication: a register's row is written several times for one value.
   * `joins` is the number of watchers that had joined when the event was sent.
   */
  #lastEvents = new Map<RecordKey, Pick<KeyEvent, 'type' | 'version'> & { readonly joins: number }>();
  #joinCount = 0;
  /** Pages are delivered one at a time, so that a page's cursor never covers another page that is half delivered. */
  #lastDelivery: Promise<unknown> = Promise.resolve();
  /** Per source that is waiting for a change, the function that interrupts the wait. */
  readonly #interrupts = new Map<StoreId, () => void>();
  #isOver = false;

  constructor(view: NamespaceView, progress: WatchProgress, dependencies: FeedDependencies) {
    this.view = view;
    // The feed starts with its first member's progress, including the *watermark*: where that member could resume in
    // other stores. A view that has `unrelated` is for watchers of a single partition. There the watermark is dropped,
    // because it is valid only for the first member's keys, and later members may watch other keys.
    this.#progress = view.unrelated
      ? progressFromCheckpoint({ ...progress.checkpoint, watermark: undefined })
      : progress;
    this.#dependencies = dependencies;
  }

  /** Call it after the first watcher has joined. */
  start(): void {
    for (const source of this.view.sources)
      this.#tailSource(source).catch((error: unknown) => {
        this.#dependencies.log.error(
          { event: 'watch.feed_failed', err: error, reason: (error as Error).message },
          'a change feed failed; its watchers resume from their last positions',
        );
        this.end();
      });
  }

  join(watcher: Watcher, ownProgress: WatchProgress): void {
    const member: Member = {
      watcher,
      joinIndex: this.#joinCount++,
      ownProgress,
      unservedSources: new Set(this.view.sources),
    };
    const { scope } = watcher.request;
    this.#members.add(member);
    this.#joining.add(member);
    this.#byScope.add(scope, member);
    if (!this.#scopes?.some((requestedScope) => covers(requestedScope, scope))) this.#scopes = undefined;
    watcher.membership = { progress: () => member.ownProgress ?? this.#progress, leave: () => this.#remove(member) };
    for (const interrupt of this.#interrupts.values()) interrupt();
  }

  #remove(member: Member, progress = member.ownProgress ?? this.#progress): void {
    const { watcher } = member;
    this.#members.delete(member);
    this.#joining.delete(member);
    this.#byScope.delete(watcher.request.scope, member);
    watcher.membership = undefined;
    watcher.progressOrReason = progress;
    if (this.#members.size === 0) this.end();
    else if (this.#members.size < (this.#scopes?.length ?? 0)) this.#scopes = undefined;
  }

  /** Ends the feed. Each watcher continues alone, and may then switch sources or get the full state again. */
  end(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#dependencies.onEnd(this);
    for (const member of this.#members) {
      this.#remove(member);
      this.#dependencies.catchUp.add(member.watcher);
    }
  }

  async #tailSource(source: StoreId): Promise<void> {
    const { pages, clock, isCurrent } = this.#dependencies;
    while (!this.#isOver && isCurrent(this.view)) {
      // A watcher that joins during the fetch does not get this page, which may start too late or lack its keys.
      const joining = new Set(this.#joining);
      let [from, waitMs] = [offsetInSource(this.#progress, source), WAIT_MS];
      for (const { ownProgress, unservedSources } of joining) {
        from = sharedPageStart(from, offsetInSource(ownProgress as WatchProgress, source));
        if (unservedSources?.has(source)) waitMs = 0;
      }
      const keys = this.#wantedKeys();
      const page = await new Promise<FetchedPage | 'interrupted' | undefined>((resolve, reject) => {
        if (waitMs > 0) this.#interrupts.set(source, () => resolve('interrupted'));
        pages.fetch(this.view, source, keys, from, waitMs).then(resolve, reject);
      });
      this.#interrupts.delete(source);
      if (page && page !== 'interrupted') await this.#processPage(page, keys, joining);
      await (page ? yieldToOthers(clock) : sleep(clock, RETRY_MS));
    }
    this.end();
  }

  #wantedKeys(): WantedKeys {
    this.#scopes ??= this.#byScope.coveringScopes(WATCH_SCOPES_MAX);
    return { scopes: this.#scopes, has: (key) => this.#byScope.has(key) };
  }

  async #processPage(page: FetchedPage, keys: WantedKeys, joining: ReadonlySet<Member>): Promise<void> {
    // `reset`: the source can no longer report every change since the page's start.
    if (page.reset || mayShowExpiredValues(page, this.#progress)) return this.end();
    const entries = await this.#dependencies.pages.renderEntries(this.view, page, keys);
    const delivered = this.#lastDelivery.then(() => this.#deliver(page, entries, joining));
    this.#lastDelivery = delivered;
    await delivered;
  }

  async #deliver(page: FetchedPage, entries: readonly PageEntry[], joining: ReadonlySet<Member>): Promise<void> {
    const { clock, watchersInTurn } = this.#dependencies;
    // `lastPartialExpiryMs` is the latest time at which part of a delivered key, such as one sibling, expires.
    this.#progress = withPartialExpiry(this.#progress, lastPartialExpiryOf(entries));
    const endProgress = progressAfterPage(this.#progress, page, this.view.epoch);
    let membersServed = 0;
    for (const [member, memberEntries] of this.#entriesByMember(page, entries, joining)) {
      if (++membersServed % watchersInTurn === 0) await yieldToOthers(clock);
      if (this.#members.has(member)) this.#deliverToMember(member, page, memberEntries, endProgress);
    }
    this.#progress = endProgress;
    // A joining member that has reached the feed's offsets in all sources shares the feed's progress from now on.
    for (const member of joining) {
      const { ownProgress, unservedSources } = member;
      if (
        !ownProgress ||
        unservedSources?.size ||
        !this.view.sources.every((id) => isSameOffset(offsetInSource(ownProgress, id), offsetInSource(endProgress, id)))
      )
        continue;
      this.#progress = withPartialExpiry(this.#progress, ownProgress.checkpoint.lastPartialExpiryMs ?? 0);
      member.ownProgress = undefined;
      member.unservedSources = undefined;
      this.#joining.delete(member);
    }
  }

  /** The entries that are new to each member. Joining members are listed even without any, so that they advance. */
  #entriesByMember(
    { source }: FetchedPage,
    entries: readonly PageEntry[],
    joining: ReadonlySet<Member>,
  ): ReadonlyMap<Member, readonly PageEntry[]> {
    const batches = new Map<Member, PageEntry[]>([...joining].map((member) => [member, []]));
    const offset = offsetInSource(this.#progress, source);
    for (const entry of entries) {
      const firstMemberLacking = isRowAfterOffset(entry, offset) ? this.#firstMemberLacking(entry) : this.#joinCount;
      for (const member of this.#byScope.itemsOf(plainKeyOf(entry.key))) {
        // A joining member is judged by its own offset. For the others, the feed's offset and deduplication decide.
        const isNew = member.joinIndex >= firstMemberLacking;
        if (
          !(member.ownProgress
            ? joining.has(member) && isRowAfterOffset(entry, offsetInSource(member.ownProgress, source))
            : isNew)
        )
          continue;
        const batch = batches.get(member);
        if (batch) batch.push(entry);
        else batches.set(member, [entry]);
      }
    }
    return batches;
  }

  /**
   * Deduplicates a register's events. Returns the lowest `Member.joinIndex` that may lack this event: 0 for a new
   * event.
   * - A repeated put goes to nobody.
   * - A repeated delete goes to the members that have joined since it was last sent. A tombstone can be removed and
   *   written again, and a member that joined in between has never seen it.
   * - Events with the same version but different types are not repeats. An expiry has the same version as its value,
   *   and if the row is rewritten just as it expires, only that write reports the expiry.
   */
  #firstMemberLacking({ list, key, event: { type, version } }: PageEntry): number {
    // Only registers have a `version`. `list` says why the row is in the page: it was `WRITTEN`, or it has expired.
    if (version === undefined || list !== WRITTEN) return 0;
    const last = this.#lastEvents.get(key);
    const isRepeated = last?.version === version && last.type === type;
    if (isRepeated && type === 'put') return this.#joinCount;
    if (this.#lastEvents.size === VERSIONS_MAX) this.#lastEvents = new Map();
    this.#lastEvents.set(key, { type, version, joins: this.#joinCount });
    return isRepeated ? last.joins : 0;
  }

  #deliverToMember(
    member: Member,
    page: FetchedPage,
    entries: readonly PageEntry[],
    feedEndProgress: WatchProgress,
  ): void {
    const { watcher } = member;
    const memberProgress = member.ownProgress && withPartialExpiry(member.ownProgress, lastPartialExpiryOf(entries));
    const startProgress = memberProgress ?? this.#progress;
    if (memberProgress && mayShowExpiredValues(page, memberProgress)) {
      this.#remove(member);
      this.#dependencies.catchUp.add(watcher);
      return;
    }
    const endProgress = memberProgress ? progressAfterPage(memberProgress, page, this.view.epoch) : feedEndProgress;
    const firstUnsent = watcher.deliver(entries, endProgress.checkpoint);
    if (firstUnsent && !watcher.isClosed) {
      const offset = offsetBefore(firstUnsent, offsetInSource(startProgress, page.source), page.to);
      invariant(
        isRowAfterOffset(firstUnsent, offset),
        'rule 10 of watch: a watcher leaves its feed before its first unsent event',
      );
      this.#remove(member, withOffset(startProgress, page.source, offset));
      this.#dependencies.catchUp.addWhenWritable(watcher);
    } else if (memberProgress) {
      member.ownProgress = endProgress;
      if (page.isComplete) member.unservedSources?.delete(page.source);
    }
  }
}

function covers(outerScope: WatchScope, scope: WatchScope): boolean {
  return isInScope(scope.text, outerScope) && (outerScope.isPrefix || !scope.isPrefix);
}

/**
 * Whether the page may show values that have already expired for the feed or member at `progress`, because the source's
 * clock has moved backward. The page's TTLs were evaluated at `ttlEvaluatedAtMs`, and an offset covers all expiries up
 * to its `timeMs - 1`.
 */
function mayShowExpiredValues({ source, ttlEvaluatedAtMs }: FetchedPage, progress: WatchProgress): boolean {
  return ttlEvaluatedAtMs < offsetInSource(progress, source).timeMs - 1;
}
