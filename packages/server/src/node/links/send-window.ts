const KIB = 1024;
/** At 1 Mbit/s, this much takes about a round trip between continents. */
const BYTES_MIN = 16 * KIB;
const FIRST_BYTES = 64 * KIB;
/** Enough for 1 Gbit/s at 250 ms. */
const WINDOW_BYTES_MAX = 32 * KIB * KIB;
/** How long bulk data may wait in the buffers on its way. Urgent messages share the routers with it, and wait as long. */
const QUEUE_MS = 40;
/** The window changes once in each round. The shortest of so many samples is not disturbed by a busy moment at either end. */
const ROUND = { samples: 4, urgentSamples: 6, ms: 50 };
/** The least and the most by which one round changes the window. */
const GROWTH = { min: 1.1, max: 2 };
const SHRINKING = 0.9;
/** A link counts as losing packets for so long after the last sign of it. */
const LOSSY_MS = 15_000;
/** Marks arrive together if they are so many times closer to each other than the pause before them was long. */
const TOGETHER = 20;
/**
 * How many round trips bulk data may take while the routers have no queue. A packet that is lost twice adds two. Without loss, TCP needs
 * only a little data in hand to find a higher rate, and more would delay large calls for no gain.
 */
const TRIPS = { lossy: 3, clean: 1.5 };
/** Each packet of the urgent lane may be lost, and hold up requests. So that lane gets at most so many marks in a round trip. */
const URGENT_MARKS = 4;

/** What the round trip of one mark has shown. */
export interface Sample {
  readonly sentAtMs: number;
  readonly arrivedAtMs: number;
  /** How many bytes the peer has received since the connection began. */
  readonly receivedBytes: number;
}

/**
 * How many bytes may be on their way to a peer: what the link carries in a round trip, and a short queue. TCP alone would fill every buffer
 * on the way, because it slows down only when packets are lost. This window shrinks as soon as round trips grow, to the measured rate times
 * the round trip without a queue, as in BBR (Cardwell and others, 2016).
 *
 * Bulk data also waits where it holds up no request: at the receiver until a lost packet is repeated, and in the sender's kernel, which
 * paces it. Both call for a larger window. So marks in the urgent lane tell these delays from a queue: they pass the same routers, but wait
 * for nothing else.
 */
export class SendWindow {
  bytes = FIRST_BYTES;
  /** The round trip without a queue. */
  #baseMs = Number.POSITIVE_INFINITY;
  /** Only marks that were sent since then show the effect of the present size. */
  #changedAtMs = 0;
  /** The samples of this round: the first, their number, and the shortest round trip. */
  #first: Sample | undefined;
  #samples = 0;
  #shortestMs = Number.POSITIVE_INFINITY;
  #urgentSamples = 0;
  #shortestUrgentMs = Number.POSITIVE_INFINITY;
  #peakBytes = 0;
  /** The latest sample, and for how long it was overdue while no other came. */
  #last: Sample | undefined;
  #pauseMs = 0;
  #lossyUntilMs = 0;
  #step = GROWTH.max;
  #urgentMarkAtMs = 0;

  /** Called after each send, with all bytes that are on their way. */
  onSent(inFlightBytes: number): void {
    this.#peakBytes = Math.max(this.#peakBytes, inFlightBytes);
  }

  /** Whether to send a mark in the urgent lane now. If so, it counts as sent. */
  takeUrgentMark(nowMs: number): boolean {
    const isNeeded = nowMs < this.#lossyUntilMs || this.#peakBytes >= this.bytes / 2;
    if (!isNeeded || nowMs - this.#urgentMarkAtMs < this.#baseMs / URGENT_MARKS) return false;
    this.#urgentMarkAtMs = nowMs;
    return true;
  }

  /** Takes the round trip of a mark that had no bulk data before it. */
  onUrgentSample({ sentAtMs, arrivedAtMs }: Sample): void {
    const rttMs = arrivedAtMs - sentAtMs;
    this.#baseMs = Math.min(this.#baseMs, rttMs);
    if (sentAtMs < this.#changedAtMs) return;
    this.#urgentSamples += 1;
    this.#shortestUrgentMs = Math.min(this.#shortestUrgentMs, rttMs);
  }

  onSample(sample: Sample): void {
    const rttMs = sample.arrivedAtMs - sample.sentAtMs;
    this.#baseMs = Math.min(this.#baseMs, rttMs);
    this.#detectLoss(sample);
    if (sample.sentAtMs < this.#changedAtMs) return;
    this.#first ??= sample;
    this.#shortestMs = Math.min(this.#shortestMs, rttMs);
    if (++this.#samples < ROUND.samples || sample.arrivedAtMs - this.#changedAtMs < ROUND.ms) return;
    const isLossy = sample.arrivedAtMs < this.#lossyUntilMs;
    // Urgent marks are lost too. One that is quick shows that there is no queue, but only several slow ones that there is.
    if (isLossy && this.#routerQueueMs >= QUEUE_MS / 2 && this.#urgentSamples < ROUND.urgentSamples) return;
    // So little makes no queue that matters. A longer round trip then means a longer route, or the traffic of others.
    if (Math.min(this.bytes, this.#peakBytes) <= BYTES_MIN)
      this.#baseMs = Math.min(this.#shortestMs, this.#shortestUrgentMs);
    // What was sent in a burst arrives at the rate of the link, even while the window is too small to keep the link busy.
    const spanMs = Math.max(1, sample.arrivedAtMs - this.#first.arrivedAtMs);
    if (isLossy) this.#resizeBySteps(TRIPS.lossy);
    else if (this.#shortestMs - this.#shortestUrgentMs > QUEUE_MS / 4) this.#resizeBySteps(TRIPS.clean);
    else this.#resize((sample.receivedBytes - this.#first.receivedBytes) / spanMs);
    this.#changedAtMs = sample.arrivedAtMs;
    this.#first = undefined;
    this.#samples = 0;
    this.#urgentSamples = 0;
    this.#urgentMarkAtMs = 0;
    this.#shortestMs = Number.POSITIVE_INFINITY;
    this.#shortestUrgentMs = Number.POSITIVE_INFINITY;
    this.#peakBytes = 0;
  }

  get #routerQueueMs(): number {
    return Math.min(this.#shortestMs, this.#shortestUrgentMs) - this.#baseMs;
  }

  /** Data leaves a queue evenly. Behind a lost packet it pauses, and then arrives all at once. */
  #detectLoss(sample: Sample): void {
    const { sentAtMs, arrivedAtMs, receivedBytes } = sample;
    const last = this.#last ?? sample;
    const hasData = receivedBytes - last.receivedBytes >= this.bytes / 16;
    const hasPaused = this.#pauseMs > Math.max(QUEUE_MS, this.#baseMs / 2);
    if (hasPaused && hasData && TOGETHER * (arrivedAtMs - last.arrivedAtMs) < this.#pauseMs)
      this.#lossyUntilMs = arrivedAtMs + LOSSY_MS;
    this.#pauseMs = arrivedAtMs - Math.max(last.arrivedAtMs, sentAtMs + this.#baseMs);
    this.#last = sample;
  }

  /** Data that TCP has held back does not show the link's rate. So the steps are small after a queue, and grow while none follows. */
  #resizeBySteps(tripsMax: number): void {
    const queueMs = this.#routerQueueMs;
    const room = (tripsMax * this.#baseMs + QUEUE_MS) / Math.max(1, this.#shortestMs);
    if (queueMs > QUEUE_MS || room < 1) {
      const fitting = Math.min(room, 1 - (queueMs - QUEUE_MS) / this.#shortestMs);
      this.bytes = Math.max(BYTES_MIN, this.bytes * Math.max(1 / GROWTH.max, Math.min(SHRINKING, fitting)));
      this.#step = GROWTH.min;
    } else if (queueMs < QUEUE_MS / 2 && this.#peakBytes >= this.bytes) {
      this.bytes = Math.min(WINDOW_BYTES_MAX, this.bytes * Math.min(room, this.#step));
      this.#step = Math.min(GROWTH.max, this.#step ** 2);
    }
  }

  #resize(bytesPerMs: number): void {
    const queueMs = this.#shortestMs - this.#baseMs;
    const fittingBytes = bytesPerMs * (this.#baseMs + QUEUE_MS / 2);
    if (queueMs > QUEUE_MS) this.bytes = Math.max(BYTES_MIN, Math.min(SHRINKING * this.bytes, fittingBytes));
    else if (queueMs < QUEUE_MS / 2 && this.#peakBytes >= this.bytes)
      this.bytes = Math.min(WINDOW_BYTES_MAX, GROWTH.max * this.bytes, Math.max(GROWTH.min * this.bytes, fittingBytes));
  }
}
