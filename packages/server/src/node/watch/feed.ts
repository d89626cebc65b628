// Lets many watchers of a namespace share one read of its changes.
//
// A watcher follows a key or a prefix, its *scope*. It reads each key from one replica, the key's *source*, and a
// *view* is one choice of sources for the namespace. Changed rows arrive in *pages*. A page is *complete* if it reaches
// the end of the source's changes. A watcher's *progress* holds its *offset* (read position) in each source.
//
// A watcher that is behind fetches its own pages (`catch-up.ts`). Once it has caught up, it becomes a *member* of its
// view's *feed*, which fetches each page once for all members. The numbered rules are in docs/internals/watch.md.

import { plainKeyOf, type RecordKey, type StoreId } from '@meridian/core/base/ids';
import { invariant } from '@meridian/core/base/invariant';
import { WATCH_SCOPES_MAX } from '@meridian/core/protocol/calls/rows';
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
 * How long a source holds a request while nothing changes. It then responds anyway, to report expired keys and its own
 * staleness.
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
  /** The feed yields to other work each time it has sent a page to this many watchers. */
  readonly watchersPerTimeSlice: number;
  /** Whether the node still uses this view of the namespace. */
  readonly isCurrent: (view: NamespaceView) => boolean;
  readonly onEnd: (feed: Feed) => void;
}

interface Member {
  readonly watcher: Watcher;
  /** The number of watchers that joined before this member. */
  readonly joinIndex: number;
  /**
   * Set while the member is *joining*: until it has reached the feed's offsets in all sources. From then on, it shares
   * the feed's progress.
   */
  ownProgress: WatchProgress | undefined;
  /** The sources from which a joining member still needs a complete page. The feed asks them to respond at once. */
  unservedSources: Set<StoreId> | undefined;
}

/**
 * Reads each source in a loop, and delivers each page to the members whose scopes it touches.
 * A new member may be behind or ahead of the feed. Say that the feed is at offset 100, and a watcher joins at 95. The
 * feed reads its next page from 95. It sends the rows after 95 to the new member, and those after 100 to the others.
 * A member whose connection buffer is full leaves the feed, and catches up on its own later.
 */
export class Feed {
  readonly view: NamespaceView;
  readonly #dependencies: FeedDependencies;
  readonly #members = new Set<Member>();
  readonly #byScope = new ScopeIndex<Member>();
  /** The members that have `ownProgress`. */
  readonly #joining = new Set<Member>();
  /** The scopes requested from the sources. They may cover keys of former members. `undefined`: to be recomputed. */
  #scopes: readonly WatchScope[] | undefined;
  #progress: WatchProgress;
  /** The last event per strong key, for `#firstMemberLacking`. `joins` is `#joinCount` when the event was sent. */
  #lastEvents = new Map<RecordKey, Pick<KeyEvent, 'type' | 'version'> & { readonly joins: number }>();
  #joinCount = 0;
  /**
   * Pages are delivered one at a time. Otherwise the progress sent with one page could cover another page that is only
   * half delivered.
   */
  #lastDelivery: Promise<unknown> = Promise.resolve();
  /** Per source that is waiting for a change, the function that interrupts the wait. */
  readonly #interrupts = new Map<StoreId, () => void>();
  #isOver = false;

  constructor(view: NamespaceView, progress: WatchProgress, dependencies: FeedDependencies) {
    this.view = view;
    // The feed starts with its first member's progress. That includes a *watermark*, which says where the member could
    // resume in other stores. Only views for watchers of a single partition have the field `unrelated`. Their watermark
    // holds only for the first member's keys, and later members may watch other keys, so it is dropped (rule 11).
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
    // Outside a feed, a watcher holds its progress itself.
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
    const { clock, watchersPerTimeSlice } = this.#dependencies;
    // A source's index does not list *partial expiries*, such as that of one sibling. The progress records the latest
    // one, so that a watcher that resumes before that time has its keys scanned for them (rule 4).
    this.#progress = withPartialExpiry(this.#progress, lastPartialExpiryOf(entries));
    const endProgress = progressAfterPage(this.#progress, page, this.view.epoch);
    let membersServed = 0;
    for (const [member, memberEntries] of this.#entriesByMember(page, entries, joining)) {
      if (++membersServed % watchersPerTimeSlice === 0) await yieldToOthers(clock);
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
        // `isNew` applies to members that share the feed's progress. A joining member goes by its own offset instead.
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
   * Returns the lowest `joinIndex` of the members that may lack this event: 0 for all members, and `#joinCount` for
   * none. Paxos writes a strong key's row several times for one value, so the same event can occur in several pages. An
   * event is a repeat if its version and its type equal those of the key's last event.
   * - A repeated put goes to nobody.
   * - A repeated delete goes to the members that have joined since it was last sent. A tombstone can be removed and
   *   written again, and a member that joined in between has never seen it.
   * The type is compared because an expiry has the same version as its value. If the row is rewritten just as it
   * expires, only that write reports the expiry.
   */
  #firstMemberLacking({ list, key, event: { type, version } }: PageEntry): number {
    // Only strong keys have a `version`. A row that is in the page because it has expired is never taken for a repeat.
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
 * Whether the page may show values that have already expired for the feed or member at `progress`, which happens if the
 * source's clock was set back. An offset covers all expiries before its `timeMs`.
 */
function mayShowExpiredValues({ source, ttlEvaluatedAtMs }: FetchedPage, progress: WatchProgress): boolean {
  return ttlEvaluatedAtMs < offsetInSource(progress, source).timeMs - 1;
}
