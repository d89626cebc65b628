import type { NodeName } from '@meridian/core/base/ids';
import { Grading } from './grade.ts';

/** An answer that is this late has met a lost packet or a starved process. The queue of a full link is shorter. */
export const LATE_MS = 100;
/** Between regions, the shortest of so many round trips counts as the distance. So a route that has become longer is soon no trouble. */
const ROUND_TRIPS_KEPT = 12;

/** Grades the way to a peer and back: by late answers to pings, by outages, and by bulk data that stands still. */
export class LinkMonitor {
  grading = new Grading(LATE_MS);
  readonly #isFar: boolean;
  #roundTripsMs: number[] = [];
  #lateMs = 0;
  #wasWorking = false;
  #isNewConnection = false;
  #via: NodeName | null = null;

  constructor(isFar: boolean) {
    this.#isFar = isFar;
  }

  /** Of the latest round trips. */
  get shortestMs(): number {
    return Math.min(...this.#roundTripsMs);
  }

  onUp(): void {
    this.#roundTripsMs = [];
    this.#isNewConnection = true;
  }

  /** The end of a connection is an outage even if no tick has seen it work. */
  onDown(): void {
    this.#wasWorking ||= this.#isNewConnection;
  }

  /** Forgets what has happened since the last tick, as for a peer that has announced its stop. */
  excuse(): void {
    [this.#wasWorking, this.#lateMs] = [false, 0];
  }

  /** A way that the transport has just tried and chosen does not inherit the strikes of the former one. */
  onRoute(via: NodeName | null): void {
    if (via === this.#via) return;
    this.#via = via;
    this.grading = new Grading(LATE_MS);
    this.excuse();
  }

  onRoundTrip(ms: number): void {
    if (this.#roundTripsMs.push(ms) > ROUND_TRIPS_KEPT) this.#roundTripsMs.shift();
    this.#lateMs = Math.max(this.#lateMs, ms - (this.#isFar ? this.shortestMs : 0));
  }

  onTick(isWorking: boolean, isBulkStuck: boolean): void {
    const isOutage = this.#wasWorking && (!isWorking || this.#isNewConnection);
    this.grading.onTick(isBulkStuck ? Number.POSITIVE_INFINITY : this.#lateMs, isOutage ? 1 : 0);
    [this.#wasWorking, this.#isNewConnection, this.#lateMs] = [isWorking, false, 0];
  }
}
