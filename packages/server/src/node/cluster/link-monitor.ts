import type { NodeName } from '@meridian/core/base/ids';
import { GradeTracker } from './grade.ts';

/** A response that is this late indicates a lost packet or a CPU-starved process. The queueing delay of a saturated link is shorter. */
export const LATE_MS = 100;
/**
 * Between regions, the shortest of this many round trips is the baseline. So a route that has become
 * longer soon stops counting as a problem.
 */
const ROUND_TRIPS_KEPT = 12;

/**
 * Grades the link to a peer, from healthy to very slow. In each tick (ping interval), a late ping response, an outage
 * or stalled bulk data counts as a *strike*, and repeated strikes downgrade the link.
 */
export class LinkMonitor {
  grading = new GradeTracker(LATE_MS);
  /** Whether the peer is in another region. */
  readonly #isOtherRegion: boolean;
  #roundTripsMs: number[] = [];
  /** The largest delay of a ping response since the last tick, beyond the baseline if the peer is in another region. */
  #lateMs = 0;
  /** Whether the link was working at the last tick. Only then can the next tick find an outage. */
  #wasWorking = false;
  /** Whether a connection was opened since the last tick. */
  #isNewConnection = false;
  /** The node that relays the link, or `null` if the link is direct. */
  #via: NodeName | null = null;

  constructor(isOtherRegion: boolean) {
    this.#isOtherRegion = isOtherRegion;
  }

  /** The shortest of the latest round trips. */
  get shortestRttMs(): number {
    return Math.min(...this.#roundTripsMs);
  }

  onUp(): void {
    this.#roundTripsMs = [];
    this.#isNewConnection = true;
  }

  /** A closed connection counts as an outage even if no tick has observed it working. */
  onDown(): void {
    this.#wasWorking ||= this.#isNewConnection;
  }

  /** Discards what has happened since the last tick, such as for a peer that has announced its shutdown. */
  discardCurrentTick(): void {
    [this.#wasWorking, this.#lateMs] = [false, 0];
  }

  /** A route that the transport has just probed and chosen does not inherit the strikes of the previous route. */
  onRoute(via: NodeName | null): void {
    if (via === this.#via) return;
    this.#via = via;
    this.grading = new GradeTracker(LATE_MS);
    this.discardCurrentTick();
  }

  onRoundTrip(ms: number): void {
    if (this.#roundTripsMs.push(ms) > ROUND_TRIPS_KEPT) this.#roundTripsMs.shift();
    this.#lateMs = Math.max(this.#lateMs, ms - (this.#isOtherRegion ? this.shortestRttMs : 0));
  }

  /**
   * `isWorking`: the peer is connected and responds. `isBulkStuck`: pings get through, but large transfers make no
   * progress.
   */
  onTick(isWorking: boolean, isBulkStuck: boolean): void {
    // An outage: the link was working, and is now down or has had to reconnect between the two ticks.
    const isOutage = this.#wasWorking && (!isWorking || this.#isNewConnection);
    this.grading.onTick(isBulkStuck ? Number.POSITIVE_INFINITY : this.#lateMs, isOutage ? 1 : 0);
    [this.#wasWorking, this.#isNewConnection, this.#lateMs] = [isWorking, false, 0];
  }
}
