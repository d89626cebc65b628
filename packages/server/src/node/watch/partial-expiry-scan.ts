import type { StoreId } from '@meridian/core/base/ids';
import type { SourceOffset } from '@meridian/core/replication/watch/offset';
import type { WantedKeys } from './page.ts';
import { lastPartialExpiryOf, type PageFetcher } from './pages.ts';
import type { NamespaceView } from './views.ts';

/**
 * A scan of a watcher's keys that sends the watcher no events. A *partial expiry* is the time at which part of a key,
 * such as one sibling, expires. The stores that a watcher reads (its *sources*) know these times only for rows that
 * they have served. After the watcher changes sources, or a source restarts, this scan makes them serve every row once,
 * in pages (batches), so that they can report those expiries.
 */
export class PartialExpiryScan {
  /** Says which store is the source of each key. */
  readonly view: NamespaceView;
  /** The time of the latest partial expiry among the rows so far, or 0 if they have none. */
  lastPartialExpiryMs = 0;
  /** The read position per unfinished source. `null` before the source's first page. */
  readonly #offsets: Map<StoreId, SourceOffset | null>;

  constructor(view: NamespaceView) {
    this.view = view;
    this.#offsets = new Map(view.sources.map((source) => [source, null]));
  }

  get isDone(): boolean {
    return this.#offsets.size === 0;
  }

  /** Reads one page from each source. Returns whether every source returned a page. */
  async readNextPages(pages: PageFetcher, keys: WantedKeys): Promise<boolean> {
    const steps = [...this.#offsets].map(async ([source, from]) => {
      const page = await pages.fetch(this.view, source, keys, from);
      // `reset` means that the source cannot continue from this position, so its scan starts over.
      if (page?.reset) this.#offsets.set(source, null);
      if (!page || page.reset) return false;
      const entries = await pages.renderEntries(this.view, page, keys, false);
      this.lastPartialExpiryMs = Math.max(this.lastPartialExpiryMs, lastPartialExpiryOf(entries));
      // The first page has only the source's current position. `initialScanFrom: ''` starts the scan at the first key.
      if (page.isComplete) this.#offsets.delete(source);
      else this.#offsets.set(source, from ? page.to : { ...page.to, initialScanFrom: '' });
      return true;
    });
    return (await Promise.all(steps)).every(Boolean);
  }
}
