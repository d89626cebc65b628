import { MeridianError } from '@meridian/core/wire/errors';
import type { Clock } from '../../ports/clock.ts';
import { Deadline } from '../deadline.ts';
import type { ReadAnswer } from '../service/key-values.ts';
import type { RightsCheck, Waiting, Watch, WatchSink } from '../service/watch.ts';

/**
 * After an event, the key is read again after pauses that double from the first time to the second. The read may go to another replica than
 * the event came from, or to a cache, and so miss the change.
 */
const [PAUSE_MS_MIN, PAUSE_MS_MAX] = [25, 10_000];
/** How often the key is read while it cannot be watched, for example because a store of another key is down. */
const POLL_MS = 250;

interface WaitedKey {
  /** Checks the client's right first, if it is given. */
  readonly read: (client?: RightsCheck) => ReadAnswer | Promise<ReadAnswer>;
  readonly watch: (sink: WatchSink) => Promise<Watch>;
  /** Counts the read as a watcher, although it has none. @throws RATE_LIMITED */
  readonly poll: () => Watch;
}

/** See `WatchService.readWhenChanged`. The key is read once more when its watch is ready, so that no change in between is missed. */
export async function readWhenChanged(clock: Clock, waiting: Waiting, key: WaitedKey): Promise<ReadAnswer> {
  const deadline = new Deadline(clock, waiting.waitMs);
  let answer = await key.read();
  if (waiting.isNews(answer) || deadline.isOver) return answer;
  const alarm = new Alarm(clock, waiting);
  let watch = await key.watch(alarm).catch((error: unknown) => {
    if (!(error instanceof MeridianError)) throw error;
    alarm.hasFailed = true;
    return undefined;
  });
  try {
    for (let isPolling = false; !waiting.isNews(answer) && !deadline.isOver && !alarm.hasEnded; ) {
      if (alarm.hasFailed && !isPolling) [watch, isPolling] = [key.poll(), true];
      await alarm.next(deadline.leftMs);
      if (!alarm.hasEnded) answer = await key.read(await waiting.reidentify());
    }
    return answer;
  } finally {
    watch?.close();
  }
}

/** Says when to read again. */
class Alarm implements WatchSink {
  readonly reidentify: Waiting['reidentify'];
  hasFailed = false;
  hasEnded = false;
  readonly #clock: Clock;
  #pauseMs = PAUSE_MS_MAX;
  #isDue = false;
  #wake: () => void = () => {};

  constructor(clock: Clock, { reidentify, ended }: Waiting) {
    this.#clock = clock;
    this.reidentify = reidentify;
    void ended.then(() => {
      this.hasEnded = true;
      this.#wake();
    });
  }

  async next(leftMs: number): Promise<void> {
    if (!this.#isDue)
      await new Promise<void>((resolve) => {
        const cancelTimer = this.#clock.timer(Math.min(leftMs, this.hasFailed ? POLL_MS : this.#pauseMs), resolve);
        this.#pauseMs = Math.min(2 * this.#pauseMs, PAUSE_MS_MAX);
        this.#wake = () => {
          cancelTimer();
          resolve();
        };
      });
    this.#isDue = false;
  }

  readonly send: WatchSink['send'] = (events) => {
    if (events.every(({ type }) => type === 'progress')) return;
    if (events.some((event) => 'key' in event)) this.#pauseMs = PAUSE_MS_MIN;
    this.#isDue = true;
    this.#wake();
  };

  fail(): void {
    this.hasFailed = true;
    this.#isDue = true;
    this.#wake();
  }

  hasRoom(): boolean {
    return true;
  }

  onRoom(then: () => void): void {
    this.#clock.soon(then);
  }
}
