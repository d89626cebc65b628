import type { NamespaceId } from '@meridian/core/base/ids';
import type { ChunkWithStatus } from '@meridian/core/replication/digests/chunk-list';
import { Deadline } from '../runtime/deadline.ts';
import { Job, type PassResult } from '../runtime/job.ts';
import { SCRUB_EVERY_MS } from '../runtime/limits.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'clock' | 'clusterClock' | 'log' | 'storeChunks'>;

/**
 * The scan works in short *passes*, at this interval. Each pass takes about `SCAN_FOR_MS`, so the scan uses about 2% of
 * one core and leaves the rest to requests.
 */
const SCAN_EVERY_MS = 500;
const SCAN_FOR_MS = 10;
/**
 * A pass always finishes the chunk (range of keys) that it has started, so it can take several times `SCAN_FOR_MS`. The
 * next pause then grows in proportion, up to this factor. The deferred work cannot pile up, because a chunk needs only
 * one scan however often it has changed.
 */
const OVERRUN_MAX = 6;
/** A namespace that has not been scanned since startup gets about 15% of the time, because its size is only an estimate until then. */
const FIRST_SCAN_FOR_MS = 90;
/** How often the namespaces' sizes are saved to the store, and how long a stopping node waits for the last save. */
const SAVE_EVERY_MS = 30_000;
const SAVE_WAIT_MS = 500;
/**
 * A *round* visits the whole store, in as many passes as that takes. This is the shortest time between the starts of
 * two rounds. It matters only for a small store, because a large one needs longer than this for a round.
 */
const ROUND_EVERY_MS = 5_000;
/**
 * The maximum number of chunks (ranges of adjacent keys) that one pass checks for changes. The limit is
 * high because most chunks are up to date, and need no scan.
 */
const CHECKED_CHUNKS_MAX = 10_000;

/**
 * Keeps the store's anti-entropy digests and its sizes (key and byte counts) up to date in the background. It cycles
 * through the chunks, and scans the records of each chunk that has changed (`isStale`) or in which a value may have
 * expired (`expiresAtMs`).
 * It also detects records that are corrupt on disk, because a scan decodes them. For that, even an
 * unchanged chunk is scanned again after `SCRUB_EVERY_MS`.
 */
export class BackgroundScan {
  readonly job: Job;
  readonly #context: Dependencies;
  /**
   * The namespaces that this round has yet to visit. `#chunkIndex` is the index of the next chunk in the first of them.
   */
  #remainingNamespaces: readonly NamespaceId[] = [];
  #chunkIndex = 0;
  #roundStartedAtMs = Number.NEGATIVE_INFINITY;
  #savedAtMs: number;

  constructor(context: Dependencies) {
    this.#context = context;
    this.#savedAtMs = context.clock.monotonicMs();
    this.job = new Job(context, {
      name: 'scan',
      everyMs: () => SCAN_EVERY_MS,
      retryMs: { min: SCAN_EVERY_MS, max: OVERRUN_MAX * SCAN_EVERY_MS },
      pass: () => this.#pass(),
      backlog: () => context.storeChunks.staleCount,
    });
  }

  async #pass(): Promise<PassResult> {
    const { catalog, clock } = this.#context;
    const budgetMs = this.#isFirstScan ? FIRST_SCAN_FOR_MS : SCAN_FOR_MS;
    await this.#scanSome(clock.monotonicMs() + budgetMs);
    // Do not slow down if there may be quotas: only a scan returns the space of expired values to a quota.
    if (catalog.mayHaveQuotas) return {};
    // Pause long enough that the scan takes only this `share` of the time.
    return { pace: { share: budgetMs / SCAN_EVERY_MS, pauseMsMax: OVERRUN_MAX * SCAN_EVERY_MS } };
  }

  /** Whether `FIRST_SCAN_FOR_MS` applies: some of the current namespace's chunks (`list`) have never been scanned. */
  get #isFirstScan(): boolean {
    const { catalog, storeChunks } = this.#context;
    const [first] = this.#remainingNamespaces;
    return first !== undefined && storeChunks.chunksOf(first)?.list.isScanned === false && !catalog.layout.isChanging;
  }

  /** Saves the sizes when the node stops, unless the store cannot accept the write promptly. */
  saveSizes(): Promise<void> {
    const { clock, storeChunks } = this.#context;
    return new Deadline(clock, SAVE_WAIT_MS)
      .race(storeChunks.saveSizes(), () => new Error('late'))
      .catch(() => undefined);
  }

  async #scanSome(untilMs: number): Promise<void> {
    const { clock, storeChunks } = this.#context;
    if (clock.monotonicMs() - this.#savedAtMs >= SAVE_EVERY_MS) {
      this.#savedAtMs = clock.monotonicMs();
      // A full disk is reported elsewhere, and the save is retried later.
      storeChunks.saveSizes().catch(() => undefined);
    }
    if (this.#remainingNamespaces.length === 0) this.#beginRound();
    for (let checked = 0; checked < CHECKED_CHUNKS_MAX && !this.job.isStopped; checked++) {
      const id = this.#remainingNamespaces[0];
      if (id === undefined) return;
      const chunks = this.#context.storeChunks.chunksOf(id);
      const chunkEntry = chunks?.list.at(this.#chunkIndex);
      if (!chunks || !chunkEntry) {
        this.#remainingNamespaces = this.#remainingNamespaces.slice(1);
        this.#chunkIndex = 0;
        continue;
      }
      this.#chunkIndex += 1;
      if (!this.#isDue(chunkEntry)) continue;
      const leftMs = untilMs - this.#context.clock.monotonicMs();
      // A chunk is identified by `after`, the last key of the previous chunk.
      await chunks.scan(chunkEntry.after, Math.max(0, leftMs));
      if (this.#context.clock.monotonicMs() >= untilMs) return;
    }
  }

  #beginRound(): void {
    const nowMs = this.#context.clock.monotonicMs();
    if (nowMs - this.#roundStartedAtMs < ROUND_EVERY_MS) return;
    this.#roundStartedAtMs = nowMs;
    this.#remainingNamespaces = this.#context.storeChunks.namespaces();
  }

  #isDue({ chunk, isStale }: ChunkWithStatus): boolean {
    if (isStale || chunk.expiresAtMs <= this.#context.clusterClock.wallMs()) return true;
    return this.#context.clock.monotonicMs() - chunk.scannedAtMs >= SCRUB_EVERY_MS;
  }
}
