import type { Clock } from '../../ports/clock.ts';

type Parts<Whole> = Whole extends (...args: infer Args) => infer Result
  ? (...args: Args) => Parts<Result>
  : Whole extends string
    ? string
    : Whole extends number
      ? number
      : Whole extends Promise<infer Result>
        ? Promise<Parts<Result>>
        : { readonly [Name in keyof Whole]?: Parts<Whole[Name]> };

/** Stands in for the dependencies of a part of the node, with only the members that a test needs. Ids may be plain texts and numbers. */
export function stub<Whole>(parts: NoInfer<Parts<Whole>>): Whole {
  return parts as Whole;
}

/** A clock that a test sets, for code that starts no timers. */
export function manualClock(nowMs = 0): Clock & { nowMs: number } {
  const refuse = (): never => {
    throw new Error('a manual clock has no timers');
  };
  const clock = { nowMs, wallMs: () => clock.nowMs, monotonicMs: () => clock.nowMs, timer: refuse, soon: refuse };
  return clock;
}
