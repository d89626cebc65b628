/** For how many ticks the direct link must work before traffic returns: after one outage, and at most. There are two ticks in a second. */
export const STABLE_TICKS = { min: 4, factor: 4, max: 240 };
/** A link that has worked for this many ticks has a clean record again. */
const MEMORY_TICKS = 360;
/** An outage is the link's fault once a relay has worked in this many of its ticks. Otherwise the peer may have paused or restarted. */
const BLAME_TICKS = 4;
/** This many outages are a pattern, even if none was the link's fault for certain. */
const PATTERN_OUTAGES = 3;
/** The probes of an outage end after this many ticks, because the peer may be down for days. */
const WATCHED_OUTAGE_TICKS = 20;

/** `blame` leads to `probation` or `avoided`, enough good ticks from there to `recovered`, and `MEMORY_TICKS` quiet ones to `clean`. */
type TrustState =
  /** No remembered outage was the link's fault. */
  | 'clean'
  /** It was blamed for an isolated outage. Traffic returns as soon as its probe is stable. */
  | 'probation'
  /** It has failed repeatedly, and gets traffic only if the relay fails too. */
  | 'avoided'
  /** It has worked long enough since it was blamed. Another failure lengthens the wait. */
  | 'recovered';

/**
 * Remembers the outages of the direct link to one peer, and trusts the link later each time. One that comes and goes must work for twice
 * as long as it has between its outages, so that it gets no traffic in its good periods.
 */
export class LinkTrust {
  #state: TrustState = 'clean';
  /** How many good ticks in a row lead to `recovered`. */
  #stableTicks = 0;
  #goodTicks = 0;
  #badTicks = 0;
  /** The ticks of the latest outage in which a relay has worked. */
  #relayedTicks = 0;
  #outages = 0;
  /** The number of the first outage that was the link's fault. */
  #blamedOutage = Number.POSITIVE_INFINITY;
  #longestGoodTicks = 0;
  /** The ticks since an outage has begun, or a relay has done better. */
  #quietTicks = 0;

  /** Whether the link has failed again and again, and has not worked for long enough since. */
  get isAvoided(): boolean {
    return this.#state === 'avoided';
  }

  /** Whether another outage is likely. A short one is over before probes have connected, so they must be running already. */
  get isSuspect(): boolean {
    if (this.#outages < 2 || this.#badTicks > WATCHED_OUTAGE_TICKS) return false;
    return this.isAvoided || this.#goodTicks < this.#patternTicks;
  }

  get #patternTicks(): number {
    return Math.min(2 * this.#longestGoodTicks, STABLE_TICKS.max);
  }

  /** Takes what one tick has found. */
  tick(works: boolean, relayWorks: boolean): void {
    if (++this.#quietTicks > MEMORY_TICKS) this.#becomeClean();
    if (works) {
      this.#badTicks = 0;
      if (++this.#goodTicks >= this.#stableTicks && this.#state !== 'clean') this.#state = 'recovered';
      return;
    }
    if (this.#badTicks++ === 0) this.#onOutage();
    if (!relayWorks) return;
    this.#quietTicks = 0;
    const isKnownToFlap = this.#state !== 'clean' && this.#outages >= PATTERN_OUTAGES;
    if (++this.#relayedTicks === (isKnownToFlap ? 1 : BLAME_TICKS)) this.blame();
  }

  /** Notes that a relay has done better. The wait grows only once for each time that the link was trusted. */
  blame(): void {
    const { min, factor, max } = STABLE_TICKS;
    const isRepeated = this.#outages >= PATTERN_OUTAGES || (this.#outages > 1 && this.#blamedOutage < this.#outages);
    const grown = this.#state === 'recovered' ? factor * this.#stableTicks : this.#stableTicks;
    this.#stableTicks = isRepeated ? Math.min(max, Math.max(factor * min, grown, this.#patternTicks)) : min;
    this.#blamedOutage = Math.min(this.#blamedOutage, this.#outages);
    this.#state = isRepeated ? 'avoided' : 'probation';
    [this.#goodTicks, this.#quietTicks] = [0, 0];
  }

  #onOutage(): void {
    if (this.#outages++ > 0) this.#longestGoodTicks = Math.max(this.#longestGoodTicks, this.#goodTicks);
    [this.#goodTicks, this.#relayedTicks, this.#quietTicks] = [0, 0, 0];
  }

  #becomeClean(): void {
    this.#state = 'clean';
    [this.#outages, this.#longestGoodTicks, this.#stableTicks, this.#quietTicks] = [0, 0, 0, 0];
    this.#blamedOutage = Number.POSITIVE_INFINITY;
  }
}
