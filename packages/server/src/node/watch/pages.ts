// A watcher reads each key from one replica, its *source*. A *page* is a batch of the rows that changed there after the
// watcher's *offset* (read position). A *view* says which store is the source of each key of a namespace.

import { plainKeyOf, type RecordKey, type Sequence, type StoreId, storeNameOf } from '@meridian/core/base/ids';
import { BrokenInvariant } from '@meridian/core/base/invariant';
import { watchResult } from '@meridian/core/protocol/calls';
import type { VersionedRecord } from '@meridian/core/record/entries/record';
import { contextOfAll } from '@meridian/core/record/view/contexts';
import { isPlainRecord } from '@meridian/core/record/view/key-parts';
import { isShown } from '@meridian/core/record/view/whole-values';
import { decodeStored } from '@meridian/core/replication/stored-record';
import type { RowOffset, SourceOffset } from '@meridian/core/replication/watch/offset';
import { ABSENT_ENTRY } from '../kv/register-conditions.ts';
import { seenValues, type ValueReader, viewOptionsOf } from '../kv/seen-values.ts';
import type { Tokens } from '../kv/tokens.ts';
import { noneInTime } from '../runtime/errors.ts';
import { within } from '../runtime/timing.ts';
import type { SeenValue } from '../service/key-values.ts';
import type { KeyEvent } from '../service/watch.ts';
import type { NodeContext } from '../store/context.ts';
import { callOf, extrasOf, type PageRequest, pageIn, type WantedKeys, type WatchPage } from './page.ts';
import { partialEndsOf } from './partial-expiries.ts';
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
  readonly shownAtMs: number;
  /**
   * The source had all writes made before this time. `null` if unknown. The time is by this node's `uptimeMs`, a
   * monotonic clock that keeps running while the machine is suspended.
   */
  readonly freshAtMs: number | null;
}

/** A row of a page, as delivered to watchers. */
export interface PageEntry extends RowOffset {
  readonly event: KeyEvent;
  readonly bytes: number;
  /**
   * The last time at which a part of the key expires while the rest remains, or 0 if that never happens. If one sibling
   * expires at noon and another has no TTL, this is noon.
   */
  readonly partsUntilMs: number;
}

/** The latest `partsUntilMs` of these entries. */
export function partsUntilMsOf(entries: readonly PageEntry[]): number {
  return entries.reduce((lastMs, { partsUntilMs }) => Math.max(lastMs, partsUntilMs), 0);
}

/** Fetches pages from this node's store or from a peer, and converts their rows to events. */
export class Pages {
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
    // `unrelated` names unavailable stores that hold none of the watched keys. The source ignores how far it lags them.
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
    // A value that has expired for this watcher must not reappear because the source's clock is behind.
    return { ...page, source, from, shownAtMs: Math.max(page.clockMs, (from?.timeMs ?? 0) - 1), freshAtMs };
  }

  async #requestPage(request: PageRequest): Promise<WatchPage> {
    const { self, peers, calls, clock } = this.#context;
    const [name, timeoutMs] = [storeNameOf(request.store), request.waitMs + PAGE_MS];
    if (name === self.store) return within(clock, timeoutMs, this.#source.page(request), noneInTime);
    const peer = peers.ofStore(name);
    if (!peer) throw noneInTime();
    const timeout = { timeoutMs: timeoutMs + (peer.rttMs ?? 0) };
    return pageIn(await calls.call(peer.node, 'watch', timeout, callOf(request), watchResult, extrasOf(request)));
  }

  /** Renders the rows as a read would. Omits rows of unwatched keys, and rows whose source is another store. */
  async entriesOf(
    view: NamespaceView,
    page: FetchedPage,
    keys: WantedKeys,
    withValues = true,
  ): Promise<readonly PageEntry[]> {
    const entries = page.rows.flatMap(({ list, key, sequence, timeMs, record: bytes }) => {
      const record = keys.has(plainKeyOf(key)) && view.sourceOf(key) === page.source && decodeStored(bytes);
      if (!record) return [];
      const event = this.#buildEvent(view, key, record, page.shownAtMs);
      const size = valuesOf(event).reduce(
        (sum, { plainBytes, body }) => sum + (plainBytes ?? body.length),
        EVENT_BYTES,
      );
      const partsUntilMs = Math.max(0, ...partialEndsOf(record, bytes));
      return {
        list,
        key,
        sequence,
        timeMs,
        event,
        bytes: key.length + (withValues ? size : EVENT_BYTES),
        partsUntilMs,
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
            event: { ...event, values: event.values.map(() => decompressedValues.next().value as SeenValue) },
          }
        : entry;
    });
  }

  /** Builds the put or delete event for a record, with its TTLs evaluated at `nowMs`. */
  #buildEvent({ of: namespace }: NamespaceView, key: RecordKey, record: VersionedRecord, nowMs: number): KeyEvent {
    const viewOptions = { ...viewOptionsOf(this.#context, namespace, record), nowMs };
    const values = seenValues(this.#context, this.#tokens, key, record, viewOptions);
    const [firstSibling] = record.siblings;
    const isStrong = namespace.mode === 'strong';
    // For a deleted strong key, `ABSENT_ENTRY` marks the context token as coming from a read that found no value.
    const seenWrites =
      isStrong && firstSibling?.body === null
        ? { vector: new Map([...record.vector, [ABSENT_ENTRY, 1 as Sequence]]) }
        : contextOfAll(record);
    const context = this.#tokens.context(key, seenWrites);
    // `bareContext` is for clients that may list the key but not read it. Unlike `context`, it hides counter values.
    // A *plain* record has no CRDT entries, and so no counters to hide.
    const bareContext = isPlainRecord(record) ? context : this.#tokens.context(key, contextOfAll(record, false));
    const commonFields = {
      key: plainKeyOf(key),
      context,
      bareContext,
      version: isStrong ? firstSibling?.dot.sequence : undefined,
    };
    if (values.length > 0) return { type: 'put', ...commonFields, values };
    // A record that has no value now, but would have had one at time 0, has expired and was not deleted.
    return { type: 'delete', ...commonFields, isExpired: isShown(record, { ...viewOptions, nowMs: 0 }) };
  }
}

function valuesOf(event: KeyEvent): readonly SeenValue[] {
  return event.type === 'put' ? event.values : [];
}
