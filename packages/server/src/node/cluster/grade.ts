/** How well a node, its disk or a link delivers. A higher grade is worse. */
export type Grade = typeof WELL | typeof SLOW | typeof VERY_SLOW | typeof AWAY;

export const WELL = 0;
/** Its work goes to others, wherever that changes nothing but the speed. */
export const SLOW = 1;
/** It is the last choice, even after a replica in another region, which may lack the latest writes. */
export const VERY_SLOW = 2;
/** It is down, has missed a ping, or says that it does not serve. */
export const AWAY = 3;

/** A part that adds this much is slower than the way to another continent. */
const VERY_SLOW_MS = 300;
/** A part is doubted once it has so many strikes within so many ticks, and stays so with one less. */
const STRIKES = 4;
const WINDOW_TICKS = 24;
/** So a single outage raises no doubt, and a second one does. */
const OUTAGE_STRIKES = 2;
/** The shortest time without a strike after which a part is trusted again. */
const STABLE_TICKS = 5;
/** Operators hear of trouble that has gone on for so long after it was noticed. */
const LASTING_TICKS = 10;

export function worse(one: Grade, other: Grade): Grade {
  return one > other ? one : other;
}

/** Reads a grade that a peer has sent. */
export function gradeIn(sent: number): Grade {
  return Math.min(sent, VERY_SLOW) as Grade;
}

/** Grades one part by what it has delivered in the last seconds. It measures time in ticks, which stand still while this process does. */
export class Grading {
  readonly #slowMs: number;
  readonly #slow = new StrikeCounter();
  readonly #verySlow = new StrikeCounter();
  #tick = 0;

  /** A delay of `slowMs` or more is a strike. */
  constructor(slowMs: number) {
    this.#slowMs = slowMs;
  }

  get grade(): Grade {
    if (this.#tick < this.#verySlow.untilTick) return VERY_SLOW;
    return this.#tick < this.#slow.untilTick ? SLOW : WELL;
  }

  get isLasting(): boolean {
    return this.grade !== WELL && this.#slow.lastedTicks >= LASTING_TICKS;
  }

  /** `delayMs` is how much longer than it should the part has taken since the last tick. Two `outages` raise a doubt at once. */
  onTick(delayMs: number, outages = 0): void {
    this.#tick += 1;
    const strikes = Math.min(outages * OUTAGE_STRIKES, STRIKES) || 1;
    if (outages > 0 || delayMs >= this.#slowMs) this.#slow.strike(this.#tick, strikes);
    if (outages > 0 || delayMs >= VERY_SLOW_MS) this.#verySlow.strike(this.#tick, strikes);
  }
}

class StrikeCounter {
  untilTick = 0;
  lastedTicks = 0;
  #sinceTick = 0;
  #strikes: readonly number[] = [];

  strike(tick: number, count: number): void {
    const strikes = [...this.#strikes.filter((at) => tick - at < WINDOW_TICKS), ...Array<number>(count).fill(tick)];
    this.#strikes = strikes;
    const isRaised = tick <= this.untilTick;
    if (strikes.length < (isRaised ? STRIKES - 1 : STRIKES)) return;
    if (!isRaised) this.#sinceTick = tick;
    this.lastedTicks = tick - this.#sinceTick;
    // A part that comes and goes must stay well for clearly longer than it has between its strikes. One stray strike shows no such pattern.
    const gaps = strikes.map((at, place) => at - (strikes[place - 1] ?? at)).sort((one, other) => other - one);
    const gap = gaps[count >= OUTAGE_STRIKES ? 0 : 1] ?? 0;
    this.untilTick = Math.max(this.untilTick, tick + Math.max(STABLE_TICKS, 3 * gap));
  }
}
