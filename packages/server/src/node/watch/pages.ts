// A watcher reads each key from one replica, its *source*. A *page* is a batch of the rows that changed there after the
// watcher's *offset* (read position). A *view* says which store is the source of each key of a namespace.

import { plainKeyOf, type RecordKey, type Sequence, type StoreId, storeNameOf } from '@meridian/core/base/ids';
import { BrokenInvariant } from '@meridian/core/base/invariant';
import type { Call } from '@meridian/core/protocol/calls';
import type { VersionedRecord } from '@meridian/core/record/entries/record';
import { contextOfAbsentKey, contextOfWholeRecord } from '@meridian/core/record/view/contexts';
import { isPlainRecord } from '@meridian/core/record/view/key-parts';
import { isShown } from '@meridian/core/record/view/whole-values';
import { decodeRowAsRecord } from '@meridian/core/replication/stored-record';
import type { RowOffset, SourceOffset } from '@meridian/core/replication/watch/offset';
import { ABSENT_MARKER_ID } from '../kv/register-conditions.ts';
import { toSeenValues, type ValueReader, viewOptionsOf } from '../kv/seen-values.ts';
import type { Tokens } from '../kv/tokens.ts';
import { noReplicaRespondedInTime } from '../runtime/errors.ts';
import { withTimeout } from '../runtime/timing.ts';
import type { ReturnedValue } from '../service/key-values.ts';
import type { KeyEvent } from '../service/watch.ts';
import type { NodeContext } from '../store/context.ts';
import type { PageRequest, WantedKeys, WatchPage } from './page.ts';
import { partialExpiryTimes } from './partial-expiries.ts';
import type { WatchSource } from './source.ts';
import type { NamespaceView, Views } from './views.ts';

type Dependencies = ValueReader & Pick<NodeContext, 'calls' | 'clock' | 'log' | 'peers' | 'self' | 'sleeps'>;

/** The timeout for fetching a page, excluding the time that the store waits for a change. */
const PAGE_MS = 2_000;
/** The approximate size of an event, excluding its key and values. */
const EVENT_BYTES = 200;

/** A page as received from one source. */
export interface FetchedPage extends WatchPage {
  readonly source: StoreId;
  /** The offset after which the page was read. `null` if only the current offset was requested. */
  readonly from: SourceOffset | null;
  /** The time at which the expiry of the page's values is evaluated. */
  readonly ttlEvaluatedAtMs: number;
  /**
   * The source had all writes made before this time. `null` if unknown. The time is by this node's `uptimeMs`, a
   * monotonic clock that keeps running while the machine is suspended.
   */
  readonly freshAtMs: number | null;
}

/**
 * A row of a page, as delivered to watchers. Its `list` says why it is in the page: it was written, it has expired (at
 * `timeMs`), or the initial scan of all keys has found it.
 */
export interface PageEntry extends RowOffset {
  readonly event: KeyEvent;
  readonly bytes: number;
  /**
   * The last time at which a part of the key expires while the rest remains, or 0 if that never happens. If one sibling
   * expires at noon and another has no TTL, this is noon.
   */
  readonly lastPartialExpiryMs: number;
}

/** The latest `lastPartialExpiryMs` of these entries. */
export function lastPartialExpiryOf(entries: readonly PageEntry[]): number {
  return entries.reduce((lastMs, { lastPartialExpiryMs }) => Math.max(lastMs, lastPartialExpiryMs), 0);
}

/** Fetches pages from this node's store or from a peer, and converts their rows to events. */
export class PageFetcher {
  readonly #context: Dependencies;
  readonly #source: WatchSource;
  readonly #views: Views;
  readonly #tokens: Tokens;

  constructor(context: Dependencies, source: WatchSource, views: Views, tokens: Tokens) {
    this.#context = context;
    this.#source = source;
    this.#views = views;
    this.#tokens = tokens;
  }

  /** Returns `undefined` if the source has not responded. Before a retry, get the view again: it may have changed. */
  async fetch(
    view: NamespaceView,
    source: StoreId,
    keys: WantedKeys,
    from: SourceOffset | null,
    waitMs = 0,
  ): Promise<FetchedPage | undefined> {
    const askedAtMs = this.#context.sleeps.uptimeMs();
    // `unrelated` names unavailable stores that hold none of the watched keys. The page's staleness may ignore them.
    const { namespace, unrelated } = view;
    const page = await this.#requestPage({ namespace, store: source, keys, from, waitMs, unrelated }).catch(
      (error: unknown) => {
        const level = error instanceof BrokenInvariant ? 'error' : 'debug';
        this.#context.log[level](
          { event: 'watch.page_failed', source, reason: (error as Error).message },
          'failed to fetch changes for watchers from a store; retrying',
        );
      },
    );
    // The `epoch` rises by one with each phase of a layout change. A page is discarded if the source and this node are
    // two or more phases apart, in either direction. A source that is that far ahead, for example, may already have
    // deleted the keys that it handed over to their new replicas.
    if (!page || Math.abs(page.epoch - view.epoch) > 1) {
      this.#views.onFailure(source);
      return undefined;
    }
    this.#views.onPage(source);
    const freshAtMs = page.stalenessMs === null ? null : askedAtMs + page.waitedMs - page.stalenessMs;
    // The watcher has seen the expiries up to `from.timeMs - 1`. If the source's clock is behind that time, evaluating
    // TTLs by that clock would make those values reappear.
    return { ...page, source, from, ttlEvaluatedAtMs: Math.max(page.clockMs, (from?.timeMs ?? 0) - 1), freshAtMs };
  }

  async #requestPage(request: PageRequest): Promise<WatchPage> {
    const { self, peers, calls, clock } = this.#context;
    const [name, timeoutMs] = [storeNameOf(request.store), request.waitMs + PAGE_MS];
    if (name === self.store)
      return withTimeout(clock, timeoutMs, this.#source.readPage(request), noReplicaRespondedInTime);
    const peer = peers.bestNodeOfStore(name);
    if (!peer) throw noReplicaRespondedInTime();
    const timeout = { timeoutMs: timeoutMs + (peer.rttMs ?? 0) };
    const { namespace, store, keys, from, waitMs, unrelated } = request;
    const call: Call<'watch'> = { kind: 'watch', namespace, store, scopes: keys.scopes, from, waitMs, unrelated };
    return await calls.call(peer.node, 'watch', timeout, call);
  }

  /** Renders the rows as a read would. Omits rows of unwatched keys, and rows whose source is another store. */
  async renderEntries(
    view: NamespaceView,
    page: FetchedPage,
    keys: WantedKeys,
    withValues = true,
  ): Promise<readonly PageEntry[]> {
    const entries = page.rows.flatMap(({ list, key, sequence, timeMs, record: bytes }) => {
      const record = keys.has(plainKeyOf(key)) && view.sourceOf(key) === page.source && decodeRowAsRecord(bytes);
      if (!record) return [];
      const event = this.#buildEvent(view, key, record, page.ttlEvaluatedAtMs);
      // `plainBytes` is a value's uncompressed size. It is set only if `body` is compressed.
      const size = valuesOf(event).reduce(
        (sum, { plainBytes, body }) => sum + (plainBytes ?? body.length),
        EVENT_BYTES,
      );
      const lastPartialExpiryMs = Math.max(0, ...partialExpiryTimes(record, bytes));
      return {
        list,
        key,
        sequence,
        timeMs,
        event,
        bytes: key.length + (withValues ? size : EVENT_BYTES),
        lastPartialExpiryMs,
      };
    });
    const values = withValues ? entries.flatMap(({ event }) => valuesOf(event)) : [];
    if (values.every(({ plainBytes }) => plainBytes === undefined)) return entries;
    // Some values are compressed. Decompress them in one batch, and put them back into their events in order.
    const decompressedValues = (await this.#context.valueCompressor.decompress(values))[Symbol.iterator]();
    return entries.map((entry) => {
      const { event } = entry;
      return event.type === 'put'
        ? {
            ...entry,
            event: { ...event, values: event.values.map(() => decompressedValues.next().value as ReturnedValue) },
          }
        : entry;
    });
  }

  /** Builds the put or delete event for a record, with its TTLs evaluated at `nowMs`. */
  #buildEvent(
    { definition: namespace }: NamespaceView,
    key: RecordKey,
    record: VersionedRecord,
    nowMs: number,
  ): KeyEvent {
    const viewOptions = { ...viewOptionsOf(this.#context, namespace, record), nowMs };
    const values = toSeenValues(this.#context, this.#tokens, key, record, viewOptions);
    const [firstSibling] = record.siblings;
    const isStrong = namespace.mode === 'strong';
    const contextOf = values.length > 0 ? contextOfWholeRecord : contextOfAbsentKey;
    // For a deleted strong key, `ABSENT_MARKER_ID` marks the context token as coming from a read that found no value.
    const seenWrites =
      isStrong && firstSibling?.body === null
        ? { vector: new Map([...record.vector, [ABSENT_MARKER_ID, 1 as Sequence]]) }
        : contextOf(record);
    const context = this.#tokens.signContext(key, seenWrites);
    // `listOnlyContext` is for clients that may list the key but not read it (the argument `false`). Unlike `context`,
    // it hides counter values. A *plain* record has no CRDT entries, and so no counters to hide.
    const listOnlyContext = isPlainRecord(record) ? context : this.#tokens.signContext(key, contextOf(record, false));
    const commonFields = {
      key: plainKeyOf(key),
      context,
      listOnlyContext,
      version: isStrong ? firstSibling?.dot.sequence : undefined,
    };
    if (values.length > 0) return { type: 'put', ...commonFields, values };
    // A record that has no value now, but would have had one at time 0, has expired and was not deleted.
    return { type: 'delete', ...commonFields, isExpired: isShown(record, { ...viewOptions, nowMs: 0 }) };
  }
}

function valuesOf(event: KeyEvent): readonly ReturnedValue[] {
  return event.type === 'put' ? event.values : [];
}
