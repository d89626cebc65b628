import type { NamespaceId } from '@meridian/core/base/ids';
import type { PlacedChunk } from '@meridian/core/replication/digests/chunk-list';
import type { CancelTimer } from '../../ports/clock.ts';
import { Deadline } from '../runtime/deadline.ts';
import { SCRUB_EVERY_MS } from '../runtime/limits.ts';
import type { NodeContext } from '../store/context.ts';
import type { DamagedRecords } from './damaged-records.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'clock' | 'clusterClock' | 'log' | 'storeChunks'>;

/**
 * The interval of the background scan that updates digests and sizes. Each run takes about `COUNT_FOR_MS`, so the scan uses about 2% of one
 * core and leaves the rest to requests.
 */
const COUNT_EVERY_MS = 500;
const COUNT_FOR_MS = 10;
/**
 * A run finishes its last chunk, which can take several times as long. The next pause then grows by as much, up to this factor. The work
 * that is put off cannot pile up, because a chunk needs one scan however often it has changed.
 */
const OVERRUN_MAX = 6;
/** A namespace that was not counted since the start gets about 15% of the time, because its size is only an estimate until then. */
const FIRST_COUNT_FOR_MS = 90;
const SAVE_EVERY_MS = 30_000;
const SAVE_WAIT_MS = 500;
/**
 * The shortest time between the starts of two rounds of the background scan over the whole store. It matters only for a small store,
 * because a large one needs longer than this for a round.
 */
const ROUND_EVERY_MS = 5_000;
/**
 * The most chunks (ranges of adjacent keys) that one run checks for changes. The limit is high because most chunks are up to date, and need
 * no scan.
 */
const LOOKED_AT_MAX = 10_000;

/**
 * Keeps the store's digests and sizes up to date in the background. It cycles through the chunks, which are ranges of adjacent keys, and
 * scans the records of each chunk that has changed. The code calls such a scan a "count".
 *
 * It also finds records that the disk has damaged, because a scan decodes them. For that, even an unchanged chunk is scanned again after
 * `SCRUB_EVERY_MS`.
 */
export class BackgroundCount {
  readonly #context: Dependencies;
  readonly #damaged: DamagedRecords;
  /** The namespaces that this round has yet to visit. `#place` is the index of the next chunk in the first of them. */
  #left: readonly NamespaceId[] = [];
  #place = 0;
  #roundAtMs = Number.NEGATIVE_INFINITY;
  #cancelTimer: CancelTimer = () => {};
  #savedAtMs: number;
  #isStopped = false;
  #hasFailed = false;

  constructor(context: Dependencies, damaged: DamagedRecords) {
    this.#context = context;
    this.#damaged = damaged;
    this.#savedAtMs = context.clock.monotonicMs();
  }

  start(pauseMs = COUNT_EVERY_MS): void {
    const { catalog, clock } = this.#context;
    this.#cancelTimer = clock.timer(pauseMs, () => {
      const [startedAtMs, forMs] = [clock.monotonicMs(), this.#isFirstCount ? FIRST_COUNT_FOR_MS : COUNT_FOR_MS];
      const counted = this.#countSome(startedAtMs + forMs).then(
        () => {
          this.#hasFailed = false;
        },
        (error: unknown) => this.#onFailure(error as Error),
      );
      void counted.finally(() => {
        // Only a scan gives a quota the room of expired values back.
        const overrun = catalog.mayHaveQuotas ? 1 : (clock.monotonicMs() - startedAtMs) / forMs;
        if (!this.#isStopped) this.start(COUNT_EVERY_MS * Math.min(Math.max(1, overrun), OVERRUN_MAX));
      });
    });
  }

  get #isFirstCount(): boolean {
    const { catalog, storeChunks } = this.#context;
    const [first] = this.#left;
    return first !== undefined && storeChunks.of(first)?.list.isCounted === false && !catalog.layout.isChanging;
  }

  /** The sizes are saved once more, unless the store takes no write at once. */
  stop(): Promise<void> {
    const { clock, storeChunks } = this.#context;
    this.#isStopped = true;
    this.#cancelTimer();
    return new Deadline(clock, SAVE_WAIT_MS).race(storeChunks.save(), () => new Error('late')).catch(() => undefined);
  }

  /** Logs only the first of a series of failures, because a database may be down for a while. */
  #onFailure({ message }: Error): void {
    if (!this.#hasFailed && !this.#isStopped)
      this.#context.log.warn(
        { namespaceId: this.#left[0], reason: message },
        'some records could not be read to count them',
      );
    this.#hasFailed = true;
  }

  async #countSome(untilMs: number): Promise<void> {
    const { clock, storeChunks } = this.#context;
    if (clock.monotonicMs() - this.#savedAtMs >= SAVE_EVERY_MS) {
      this.#savedAtMs = clock.monotonicMs();
      // A full disk is reported elsewhere, and the next attempt follows.
      storeChunks.save().catch(() => undefined);
    }
    if (this.#left.length === 0) this.#beginRound();
    for (let looked = 0; looked < LOOKED_AT_MAX && !this.#isStopped; looked++) {
      const id = this.#left[0];
      if (id === undefined) return;
      const chunks = this.#context.storeChunks.of(id);
      const placed = chunks?.list.at(this.#place);
      if (!chunks || !placed) {
        this.#left = this.#left.slice(1);
        this.#place = 0;
        continue;
      }
      this.#place += 1;
      if (!this.#isDue(placed)) continue;
      const leftMs = untilMs - this.#context.clock.monotonicMs();
      await chunks.count(placed.after, Math.max(0, leftMs));
      if (this.#context.clock.monotonicMs() >= untilMs) return;
    }
  }

  #beginRound(): void {
    const nowMs = this.#context.clock.monotonicMs();
    if (nowMs - this.#roundAtMs < ROUND_EVERY_MS) return;
    this.#roundAtMs = nowMs;
    this.#left = this.#context.storeChunks.namespaces();
    this.#damaged.replaceAll();
  }

  #isDue({ chunk, isStale }: PlacedChunk): boolean {
    if (isStale || chunk.expiresAtMs <= this.#context.clusterClock.wallMs()) return true;
    return this.#context.clock.monotonicMs() - chunk.countedAtMs >= SCRUB_EVERY_MS;
  }
}
