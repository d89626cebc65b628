const KIB = 1024;
/** At 1 Mbit/s, this much takes about a round trip between continents. */
const BYTES_MIN = 16 * KIB;
const FIRST_BYTES = 64 * KIB;
/** Enough for 1 Gbit/s at 250 ms. */
const WINDOW_BYTES_MAX = 32 * KIB * KIB;
/** How long bulk data may wait in the buffers on its way. Urgent messages share the routers with it, and wait as long. */
const QUEUE_MS = 40;
/** The window changes once in each round. The shortest of so many samples is not disturbed by a busy moment at either end. */
const ROUND = { samples: 4, ms: 50 };
/** The least and the most by which one round changes the window. */
const GROWTH = { min: 1.1, max: 2 };
const SHRINKING = 0.9;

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
  #peakBytes = 0;

  /** Called after each send, with all bytes that are on their way. */
  onSent(inFlightBytes: number): void {
    this.#peakBytes = Math.max(this.#peakBytes, inFlightBytes);
  }

  onSample(sample: Sample): void {
    const rttMs = sample.arrivedAtMs - sample.sentAtMs;
    this.#baseMs = Math.min(this.#baseMs, rttMs);
    if (sample.sentAtMs < this.#changedAtMs) return;
    this.#first ??= sample;
    this.#shortestMs = Math.min(this.#shortestMs, rttMs);
    if (++this.#samples < ROUND.samples || sample.arrivedAtMs - this.#changedAtMs < ROUND.ms) return;
    // What was sent in a burst arrives at the rate of the link, even while the window is too small to keep the link busy.
    const spanMs = Math.max(1, sample.arrivedAtMs - this.#first.arrivedAtMs);
    this.#resize((sample.receivedBytes - this.#first.receivedBytes) / spanMs);
    this.#changedAtMs = sample.arrivedAtMs;
    this.#first = undefined;
    this.#samples = 0;
    this.#shortestMs = Number.POSITIVE_INFINITY;
    this.#peakBytes = 0;
  }

  #resize(bytesPerMs: number): void {
    // So little makes no queue that matters. A longer round trip then means a longer route, or the traffic of others.
    if (Math.min(this.bytes, this.#peakBytes) <= BYTES_MIN) this.#baseMs = this.#shortestMs;
    const queueMs = this.#shortestMs - this.#baseMs;
    const fittingBytes = bytesPerMs * (this.#baseMs + QUEUE_MS / 2);
    if (queueMs > QUEUE_MS) this.bytes = Math.max(BYTES_MIN, Math.min(SHRINKING * this.bytes, fittingBytes));
    else if (queueMs < QUEUE_MS / 2 && this.#peakBytes >= this.bytes)
      this.bytes = Math.min(WINDOW_BYTES_MAX, GROWTH.max * this.bytes, Math.max(GROWTH.min * this.bytes, fittingBytes));
  }
}
