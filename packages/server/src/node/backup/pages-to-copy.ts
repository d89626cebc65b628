import type { RecordKey, Sequence } from '@meridian/core/ids';
import type { PageLimits, RowPage, StoredRow } from '../../ports/store.ts';
import type { NodeContext } from '../context.ts';
import { above } from '../store/pages.ts';
import { restAfter } from '../timing.ts';

export interface PageToCopy {
  readonly rows: readonly StoredRow[];
  /** This page and those before have all rows up to this sequence. `undefined` while the store is read by key. */
  readonly upTo: Sequence | undefined;
  /** The cluster's time when the page was read. The last page has all writes from before it. */
  readonly atMs: number;
  /** The store has no further rows. */
  readonly isEnd: boolean;
  /** About how much of the store has been read, from 0 to 1. */
  readonly share: number;
}

const [FIRST_KEY, BEYOND_ALL_KEYS] = ['\0', '\u{10ffff}'] as [RecordKey, RecordKey];
/** A node that has served no client for this long copies at full speed. */
const IDLE_AFTER_MS = 1_000;
/** While clients are served, pages are this much smaller, so that a request waits for a fraction of a millisecond. */
const BUSY_DIVISOR = 16;
/** The longest rest. A page that took longer has mostly waited for the disk or the target, and held up no client. */
const REST_MS_MAX = 20;

/**
 * The rows of this node's store above a sequence, up to the last one. With `'all'`, it first reads by key what the store has now. Disks have the
 * rows in that order, so it is several times faster than by sequence, but it cannot be continued once it is cut off.
 */
export async function* pagesToCopy(
  context: NodeContext,
  after: Sequence | 'all',
  limits: PageLimits,
): AsyncGenerator<PageToCopy, never> {
  const { store, clusterClock } = context;
  const pace = new Pace(context, limits);
  let upTo = after === 'all' ? store.sequence : after;
  if (after === 'all') yield* pagesByKey(context, upTo, pace);
  for (;;) {
    const atMs = clusterClock.wallMs();
    const page = await store.changes(upTo, pace.begin());
    upTo = page.upTo;
    yield { rows: page.rows, upTo, atMs, isEnd: page.isComplete, share: upTo / Math.max(1, store.sequence) };
    await pace.rest();
  }
}

/** Leaves out rows above `upTo`. They are read by sequence afterwards. */
async function* pagesByKey(
  { store, clusterClock }: NodeContext,
  upTo: Sequence,
  pace: Pace,
): AsyncGenerator<PageToCopy> {
  const { records } = await store.figures();
  const scan = (from: RecordKey): Promise<RowPage> => {
    const scanning = store.scan(from, BEYOND_ALL_KEYS, pace.begin());
    // The copy may end before it asks for this page.
    scanning.catch(() => undefined);
    return scanning;
  };
  for (let [scanning, read] = [scan(FIRST_KEY), 0]; ; ) {
    const { rows, isComplete } = await scanning;
    const last = isComplete ? undefined : rows.at(-1);
    if (last) {
      await pace.rest();
      // The disk reads the next page while this one is used.
      scanning = scan(above(last.key));
    }
    read += rows.length;
    const [atMs, share] = [clusterClock.wallMs(), read / Math.max(records, read + 1)];
    yield { rows: rows.filter(({ sequence }) => sequence <= upTo), upTo: undefined, atMs, isEnd: false, share };
    if (!last) return;
  }
}

/** Leaves half of the time to clients, if there are any. */
class Pace {
  readonly #context: NodeContext;
  readonly #limits: PageLimits;
  #served = 0;
  #servedAtMs = 0;
  #beganAtMs = 0;

  constructor(context: NodeContext, limits: PageLimits) {
    this.#context = context;
    this.#limits = limits;
    this.#servedAtMs = context.clock.monotonicMs();
  }

  /** Returns the limits of the next page. */
  begin(): PageLimits {
    const { clock, metrics } = this.#context;
    this.#beganAtMs = clock.monotonicMs();
    const served = metrics.readsLocal + metrics.readsQuorum + metrics.readsByLease + metrics.writesAcknowledged;
    if (served !== this.#served) [this.#served, this.#servedAtMs] = [served, this.#beganAtMs];
    if (!this.#isBusy) return this.#limits;
    const { rowsMax, bytesMax } = this.#limits;
    return { rowsMax: Math.ceil(rowsMax / BUSY_DIVISOR), bytesMax: Math.ceil(bytesMax / BUSY_DIVISOR) };
  }

  rest(): Promise<void> {
    const { clock } = this.#context;
    if (!this.#isBusy) return new Promise((resolve) => clock.soon(resolve));
    return restAfter(clock, Math.max(this.#beganAtMs, clock.monotonicMs() - REST_MS_MAX));
  }

  get #isBusy(): boolean {
    return this.#beganAtMs - this.#servedAtMs < IDLE_AFTER_MS;
  }
}
