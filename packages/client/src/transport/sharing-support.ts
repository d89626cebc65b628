import { backoffMs } from '../../../core/src/base/backoff.ts';
import { SHARING } from '../../../core/src/base/shared-requests.ts';
import type { HttpResponse } from '../http/messages.ts';

/** The range of the pause after outer requests have failed, which doubles until one succeeds. */
const [PAUSE_MS_MIN, PAUSE_MS_MAX] = [10_000, 600_000];
/** If a node has sent the frames of a response at least this far apart, their arrival shows whether a proxy buffers. */
const TELLING_GAP_MS = 20;
/** A busy client or a lost packet can bunch frames too, so that must happen several times in a row, or be severe. */
const [BUNCHED_COUNT_MAX, SEVERE_GAP_MS] = [3, 500];
const BUFFERING_PAUSE_MS = 60_000;

export function offersSharing({ headers }: HttpResponse): boolean {
  return headers.get('meridian-batching')?.includes(SHARING) === true;
}

/** What a client knows about sharing requests on one path of one endpoint. */
export class SharingSupport {
  #isOffered = false;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #readsPausedUntilMs = Number.NEGATIVE_INFINITY;
  #failureCount = 0;
  #bunchedCount = 0;
  #bunchedAtMs = Number.NEGATIVE_INFINITY;

  /** `ask`: send the request alone, and ask whether the node offers sharing. */
  decide(isRead: boolean): 'share' | 'ask' | 'alone' {
    const nowMs = performance.now();
    if (nowMs < this.#pausedUntilMs || (isRead && nowMs < this.#readsPausedUntilMs)) return 'alone';
    return this.#isOffered ? 'share' : 'ask';
  }

  /** Call this with a node's response to a request that has asked. */
  onOffer(isOffered: boolean): void {
    if (isOffered) this.#isOffered = true;
    else this.#pause(PAUSE_MS_MIN);
  }

  /** An outer request was rejected, or has broken. The cause may be a gateway. */
  onFailure(): void {
    if (performance.now() >= this.#pausedUntilMs)
      this.#pause(backoffMs(this.#failureCount++, PAUSE_MS_MIN, PAUSE_MS_MAX));
  }

  /** A read had to be repeated alone, probably because its value is large. Others may follow. */
  onReadRepeated(): void {
    this.#readsPausedUntilMs = performance.now() + PAUSE_MS_MIN;
  }

  /** The gaps are those between the first and the last frame of a complete response. */
  onSuccess(sentAtMs: number, gapAtNodeMs: number, gapHereMs: number): void {
    this.#failureCount = 0;
    if (gapAtNodeMs < TELLING_GAP_MS) return;
    if (gapHereMs > gapAtNodeMs / 4) this.#bunchedCount = 0;
    // One stall of this process bunches all the responses that are under way.
    else if (sentAtMs > this.#bunchedAtMs) {
      this.#bunchedCount += 1;
      this.#bunchedAtMs = performance.now();
      if (this.#bunchedCount >= BUNCHED_COUNT_MAX || gapAtNodeMs >= SEVERE_GAP_MS) this.#pause(BUFFERING_PAUSE_MS);
    }
  }

  #pause(ms: number): void {
    this.#isOffered = false;
    this.#pausedUntilMs = Math.max(this.#pausedUntilMs, performance.now() + ms);
  }
}
