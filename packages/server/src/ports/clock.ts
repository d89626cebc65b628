export type CancelTimer = () => void;

export interface WallClock {
  /** Milliseconds since 1970. May jump forward or backward. */
  wallMs(): number;
}

/** All times and timers come from here, so that the simulator can control them. */
export interface Clock extends WallClock {
  /** Milliseconds since an arbitrary origin. Never decreases. For durations and deadlines. */
  monotonicMs(): number;
  /** Calls `fire` once, after at least `delayMs`. */
  timer(delayMs: number, fire: () => void): CancelTimer;
  /** Calls `fire` once, after the events already queued in this tick of the event loop. */
  soon(fire: () => void): void;
}
