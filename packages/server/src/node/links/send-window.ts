// A connection to a peer has an urgent lane for requests, and a bulk lane for large transfers. The *window* limits the
// bulk bytes in flight, so that they do not delay the requests. It is sized from the round-trip times of *marks*:
// probes that the peer echoes. Each echo yields a *sample*, and a *round* is the period between two resizings of the
// window.

const KIB = 1024;
/** The minimum window. At 1 Mbit/s, sending this much takes about one intercontinental round trip. */
const BYTES_MIN = 16 * KIB;
const INITIAL_BYTES = 64 * KIB;
/** Enough for 1 Gbit/s at 250 ms. */
const WINDOW_BYTES_MAX = 32 * KIB * KIB;
/** How long bulk data may be queued in buffers along the path. Urgent messages share the routers with it, and are delayed just as long. */
const QUEUE_MS = 40;
/**
 * The minimum length of a round, in samples and in time. A round uses its shortest round trip, and needs several
 * samples so that a busy moment on either node does not distort that. `urgentSamples` counts marks in the urgent lane,
 * and is required only if a lossy link seems to have a queue in a router.
 */
const ROUND = { samples: 4, urgentSamples: 6, ms: 50 };
/** The range of factors by which one round grows the window. */
const GROWTH = { min: 1.1, max: 2 };
/** A round that shrinks the window multiplies it by this factor, or by a smaller one. */
const SHRINK_FACTOR = 0.9;
/** A link counts as lossy for this long after the last sign of packet loss. */
const LOSSY_MS = 15_000;
/**
 * Two echoes count as a burst, a sign of packet loss, if the pause before them is this many times the gap between them.
 */
const BURST_PAUSE_RATIO = 20;
/**
 * How slow the bulk lane may get while the routers have no queue, as a multiple of the idle link's round-trip time.
 * On a lossy link of 100 ms, a mark may take 300 ms (plus `QUEUE_MS`), enough for a packet to be retransmitted twice.
 * Without loss, TCP needs only a little buffered data to probe for a higher rate, and more would delay large calls for
 * no gain.
 */
const RTT_FACTOR_MAX = { lossy: 3, clean: 1.5 };
/** The maximum number of marks per round trip in the urgent lane. Each packet in that lane may be lost, which delays requests. */
const URGENT_MARKS = 4;

/** The measurement from the round trip of one mark (a probe that the peer echoes). */
export interface Sample {
  readonly sentAtMs: number;
  readonly arrivedAtMs: number;
  /** How many bytes the peer has received since the connection began. */
  readonly receivedBytes: number;
}

/**
 * Congestion control for the bulk lane: how many bytes may be in flight to a peer. That is the link's
 * bandwidth-delay product plus a short queue. TCP alone would fill every buffer along the path, because it
 * slows down only when packets are lost. This window shrinks as soon as round trips grow, to the measured rate
 * times the unqueued round-trip time, as in BBR (Cardwell and others, 2016).
 * A slow bulk mark does not always mean a queue in a router. Bulk data also waits at the receiver until a lost packet
 * is retransmitted, and in the sender's kernel, which paces it. Those waits delay no request, and call for a larger
 * window. Marks in the urgent lane tell the cases apart, because they pass the same routers but wait for nothing else.
 * If they are slow too, a router has a queue. If they are fast, it has none.
 */
export class SendWindow {
  /** The current size of the window. */
  bytes = INITIAL_BYTES;
  /** The round-trip time without queueing. */
  #baseRttMs = Number.POSITIVE_INFINITY;
  /** When the window was last resized. Only marks sent since then show the effect of the current size. */
  #resizedAtMs = 0;
  /** This round's samples from the bulk lane: the first sample, their count, and the shortest round trip. */
  #firstSample: Sample | undefined;
  #sampleCount = 0;
  #shortestMs = Number.POSITIVE_INFINITY;
  /** This round's samples from the urgent lane: their count, and the shortest round trip. */
  #urgentSampleCount = 0;
  #shortestUrgentMs = Number.POSITIVE_INFINITY;
  /** The most bytes that were in flight during this round. */
  #peakBytes = 0;
  #lastSample: Sample | undefined;
  /**
   * The silence before `#lastSample` arrived. It starts when that echo was due (`#baseRttMs` after its mark was sent),
   * or when the previous echo arrived, whichever is later.
   */
  #pauseMs = 0;
  #lossyUntilMs = 0;
  /** The factor by which `#resizeBySteps` grows the window next. */
  #growthFactor = GROWTH.max;
  #urgentMarkAtMs = 0;

  /** Called after each send, with the total bytes in flight. */
  onSent(inFlightBytes: number): void {
    this.#peakBytes = Math.max(this.#peakBytes, inFlightBytes);
  }

  /** Whether to send a mark in the urgent lane now. If so, this records `nowMs` as the time of sending. */
  takeUrgentMark(nowMs: number): boolean {
    const isNeeded = nowMs < this.#lossyUntilMs || this.#peakBytes >= this.bytes / 2;
    if (!isNeeded || nowMs - this.#urgentMarkAtMs < this.#baseRttMs / URGENT_MARKS) return false;
    this.#urgentMarkAtMs = nowMs;
    return true;
  }

  /** Records the round trip of a mark that had no bulk data ahead of it. */
  onUrgentSample({ sentAtMs, arrivedAtMs }: Sample): void {
    const rttMs = arrivedAtMs - sentAtMs;
    this.#baseRttMs = Math.min(this.#baseRttMs, rttMs);
    if (sentAtMs < this.#resizedAtMs) return;
    this.#urgentSampleCount += 1;
    this.#shortestUrgentMs = Math.min(this.#shortestUrgentMs, rttMs);
  }

  /** Records the round trip of a mark in the bulk lane, and resizes the window if that completes a round. */
  onSample(sample: Sample): void {
    const rttMs = sample.arrivedAtMs - sample.sentAtMs;
    this.#baseRttMs = Math.min(this.#baseRttMs, rttMs);
    this.#detectLoss(sample);
    if (sample.sentAtMs < this.#resizedAtMs) return;
    this.#firstSample ??= sample;
    this.#shortestMs = Math.min(this.#shortestMs, rttMs);
    if (++this.#sampleCount < ROUND.samples || sample.arrivedAtMs - this.#resizedAtMs < ROUND.ms) return;
    const isLossy = sample.arrivedAtMs < this.#lossyUntilMs;
    // Urgent marks can be lost too. One fast mark proves that there is no queue, but it takes several slow
    // marks to prove that there is one.
    if (isLossy && this.#routerQueueMs >= QUEUE_MS / 2 && this.#urgentSampleCount < ROUND.urgentSamples) return;
    // With at most `BYTES_MIN` in flight, this lane causes no significant queueing. A longer round trip then means a
    // longer route, or cross traffic, so it becomes the new baseline.
    if (Math.min(this.bytes, this.#peakBytes) <= BYTES_MIN)
      this.#baseRttMs = Math.min(this.#shortestMs, this.#shortestUrgentMs);
    // The link's rate is the bytes acknowledged in this round, divided by `spanMs`. Data sent in a burst arrives at
    // that rate, even while the window is too small to keep the link busy.
    const spanMs = Math.max(1, sample.arrivedAtMs - this.#firstSample.arrivedAtMs);
    // That rate cannot be measured under packet loss, or if bulk marks are slower than urgent ones, which means that
    // TCP is holding bulk data back.
    if (isLossy) this.#resizeBySteps(RTT_FACTOR_MAX.lossy);
    else if (this.#shortestMs - this.#shortestUrgentMs > QUEUE_MS / 4) this.#resizeBySteps(RTT_FACTOR_MAX.clean);
    else this.#resizeByRate((sample.receivedBytes - this.#firstSample.receivedBytes) / spanMs);
    this.#resizedAtMs = sample.arrivedAtMs;
    this.#firstSample = undefined;
    this.#sampleCount = 0;
    this.#urgentSampleCount = 0;
    this.#urgentMarkAtMs = 0;
    this.#shortestMs = Number.POSITIVE_INFINITY;
    this.#shortestUrgentMs = Number.POSITIVE_INFINITY;
    this.#peakBytes = 0;
  }

  get #routerQueueMs(): number {
    return Math.min(this.#shortestMs, this.#shortestUrgentMs) - this.#baseRttMs;
  }

  /**
   * Detects packet loss. Data leaves a queue at an even rate. Behind a lost packet it pauses, and then arrives in a
   * burst: for example, no echo for 200 ms, and then two echoes 2 ms apart.
   */
  #detectLoss(sample: Sample): void {
    const { sentAtMs, arrivedAtMs, receivedBytes } = sample;
    const last = this.#lastSample ?? sample;
    const hasData = receivedBytes - last.receivedBytes >= this.bytes / 16;
    const hasPaused = this.#pauseMs > Math.max(QUEUE_MS, this.#baseRttMs / 2);
    if (hasPaused && hasData && BURST_PAUSE_RATIO * (arrivedAtMs - last.arrivedAtMs) < this.#pauseMs)
      this.#lossyUntilMs = arrivedAtMs + LOSSY_MS;
    this.#pauseMs = arrivedAtMs - Math.max(last.arrivedAtMs, sentAtMs + this.#baseRttMs);
    this.#lastSample = sample;
  }

  /**
   * Resizes the window when TCP has held data back, so that the link's rate cannot be measured. It grows in steps,
   * which are small after queueing was seen, and increase while none recurs.
   */
  #resizeBySteps(rttFactorMax: number): void {
    const queueMs = this.#routerQueueMs;
    const rttHeadroom = (rttFactorMax * this.#baseRttMs + QUEUE_MS) / Math.max(1, this.#shortestMs);
    if (queueMs > QUEUE_MS || rttHeadroom < 1) {
      const fittingFactor = Math.min(rttHeadroom, 1 - (queueMs - QUEUE_MS) / this.#shortestMs);
      this.bytes = Math.max(BYTES_MIN, this.bytes * Math.max(1 / GROWTH.max, Math.min(SHRINK_FACTOR, fittingFactor)));
      this.#growthFactor = GROWTH.min;
    } else if (queueMs < QUEUE_MS / 2 && this.#peakBytes >= this.bytes) {
      this.bytes = Math.min(WINDOW_BYTES_MAX, this.bytes * Math.min(rttHeadroom, this.#growthFactor));
      this.#growthFactor = Math.min(GROWTH.max, this.#growthFactor ** 2);
    }
  }

  /** Moves the window towards the bytes that the measured rate delivers in one round trip plus half of `QUEUE_MS`. */
  #resizeByRate(bytesPerMs: number): void {
    const queueMs = this.#shortestMs - this.#baseRttMs;
    const fittingBytes = bytesPerMs * (this.#baseRttMs + QUEUE_MS / 2);
    if (queueMs > QUEUE_MS) this.bytes = Math.max(BYTES_MIN, Math.min(SHRINK_FACTOR * this.bytes, fittingBytes));
    else if (queueMs < QUEUE_MS / 2 && this.#peakBytes >= this.bytes)
      this.bytes = Math.min(WINDOW_BYTES_MAX, GROWTH.max * this.bytes, Math.max(GROWTH.min * this.bytes, fittingBytes));
  }
}
