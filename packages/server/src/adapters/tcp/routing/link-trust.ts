// When the direct link to a peer fails, traffic moves to a *relay*: a third node that forwards it. This file decides
// when the direct link is trusted again. An outage is *blamed* on the link if a relay worked meanwhile, which shows
// that the peer itself was up. A *probe* is a connection that tests a route. Time is counted in ticks, two per second.

/**
 * How many ticks the direct link must work before traffic returns to it: `min` after a single outage. With repeated
 * outages, the wait is multiplied by `factor`, up to `max`.
 */
export const STABLE_TICKS = { min: 4, factor: 4, max: 240 };
/** After a link has worked for this many ticks, its outage history is cleared. */
const MEMORY_TICKS = 360;
/**
 * An outage is blamed on the link once a relay has worked for this many ticks during the outage.
 * Otherwise the peer may have paused or restarted.
 */
const BLAME_TICKS = 4;
/** This many outages count as a pattern, even if none could be blamed on the link with certainty. */
const PATTERN_OUTAGES = 3;
/** `isOutageLikely` stops asking for probes after this many ticks of an outage: the peer may be down for days. */
const WATCHED_OUTAGE_TICKS = 20;

/**
 * Transitions: `blameDirectLink` leads to `probation` or `avoided`. From there, enough ticks in which the link works
 * ("good ticks") lead to `recovered`. After `MEMORY_TICKS` without a new outage or the need for a relay, the state is
 * `clean`.
 */
type TrustState =
  /** No recent outage was blamed on the link. */
  | 'clean'
  /** The link was blamed for an isolated outage. Traffic returns once it has worked for `STABLE_TICKS.min`. */
  | 'probation'
  /** The link has failed repeatedly, and is used only if the relay fails too. */
  | 'avoided'
  /** The link has worked long enough since it was blamed. If it is blamed again, the next wait is longer. */
  | 'recovered';

/**
 * Tracks outages of the direct link to one peer, and waits longer after each before trusting the link again. A flapping link must
 * work for twice as long as it did between its outages, so that it gets no traffic during its brief good periods:
 * a link that keeps failing after 10 seconds must work for at least 20.
 */
export class LinkTrust {
  #state: TrustState = 'clean';
  /** The number of consecutive good ticks required to reach `recovered`. */
  #requiredGoodTicks = 0;
  #goodTicks = 0;
  #badTicks = 0;
  /** The number of ticks of the latest outage during which a relay worked. */
  #relayedTicks = 0;
  #outages = 0;
  /** The value of `#outages` when the link was first blamed. Infinite if it has not been. */
  #outagesAtFirstBlame = Number.POSITIVE_INFINITY;
  #longestGoodTicks = 0;
  /** Ticks since an outage last started, the link was last blamed, or a relay last worked while the link did not. */
  #ticksSinceTrouble = 0;

  /** Whether the link has failed repeatedly and has not worked for long enough since. */
  get isAvoided(): boolean {
    return this.#state === 'avoided';
  }

  /** Whether another outage is likely. A short outage ends before new probes can connect, so the probes must already be running. */
  get isOutageLikely(): boolean {
    if (this.#outages < 2 || this.#badTicks > WATCHED_OUTAGE_TICKS) return false;
    return this.isAvoided || this.#goodTicks < this.#flappingWaitTicks;
  }

  /** Twice the longest time for which the link has worked between two outages, up to the maximum wait. */
  get #flappingWaitTicks(): number {
    return Math.min(2 * this.#longestGoodTicks, STABLE_TICKS.max);
  }

  /** Records whether the direct link and a relay worked during one tick. */
  tick(linkWorks: boolean, relayWorks: boolean): void {
    if (++this.#ticksSinceTrouble > MEMORY_TICKS) this.#becomeClean();
    if (linkWorks) {
      this.#badTicks = 0;
      if (++this.#goodTicks >= this.#requiredGoodTicks && this.#state !== 'clean') this.#state = 'recovered';
      return;
    }
    if (this.#badTicks++ === 0) this.#onOutage();
    if (!relayWorks) return;
    this.#ticksSinceTrouble = 0;
    // A link that has been blamed before and keeps failing is blamed at the first tick in which a relay works.
    const isKnownToFlap = this.#state !== 'clean' && this.#outages >= PATTERN_OUTAGES;
    if (++this.#relayedTicks === (isKnownToFlap ? 1 : BLAME_TICKS)) this.blameDirectLink();
  }

  /**
   * Records that a relay worked while the link did not, and sets how long the link must work to be trusted again.
   * After an isolated outage, the wait is 4 ticks. After repeated outages it is at least 16. Each time a recovered link
   * is blamed again, the wait is multiplied by 4: 16, 64, then the maximum of 240.
   */
  blameDirectLink(): void {
    const { min, factor, max } = STABLE_TICKS;
    // Outages are repeated if they form a pattern, or if the link was already blamed for an earlier one.
    const isRepeated =
      this.#outages >= PATTERN_OUTAGES || (this.#outages > 1 && this.#outagesAtFirstBlame < this.#outages);
    const scaledWaitTicks = this.#state === 'recovered' ? factor * this.#requiredGoodTicks : this.#requiredGoodTicks;
    this.#requiredGoodTicks = isRepeated
      ? Math.min(max, Math.max(factor * min, scaledWaitTicks, this.#flappingWaitTicks))
      : min;
    this.#outagesAtFirstBlame = Math.min(this.#outagesAtFirstBlame, this.#outages);
    this.#state = isRepeated ? 'avoided' : 'probation';
    [this.#goodTicks, this.#ticksSinceTrouble] = [0, 0];
  }

  #onOutage(): void {
    if (this.#outages++ > 0) this.#longestGoodTicks = Math.max(this.#longestGoodTicks, this.#goodTicks);
    [this.#goodTicks, this.#relayedTicks, this.#ticksSinceTrouble] = [0, 0, 0];
  }

  #becomeClean(): void {
    this.#state = 'clean';
    [this.#outages, this.#longestGoodTicks, this.#requiredGoodTicks, this.#ticksSinceTrouble] = [0, 0, 0, 0];
    this.#outagesAtFirstBlame = Number.POSITIVE_INFINITY;
  }
}
