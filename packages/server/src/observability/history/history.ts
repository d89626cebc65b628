import type { CancelTimer, Clock } from '../../ports/clock.ts';
import type { HistoryEvent, HistoryPeriod, HistorySource, NodeHistory } from '../../ports/history.ts';
import type { Log } from '../../ports/log.ts';
import type { CacheReads } from '../../ports/machine.ts';
import {
  eventsBetween,
  type Facts,
  factsFromMetrics,
  knownLagMs,
  type PolledMetrics,
  type UntimedEvent,
} from './facts.ts';
import { type HistoryCounters, statsBetween } from './period.ts';

/**
 * The interval at which the node's state is polled. A condition that starts and ends between two polls produces no
 * event.
 */
const POLL_EVERY_MS = 1_000;
/** The number of polls in one period. Each period is one point in a chart. */
const POLLS_PER_PERIOD = 10;
/** This many periods cover an hour. With three regions, they take about 50 KiB as JSON. */
export const HISTORY_PERIODS_MAX = 360;
/**
 * Only this many recent events are kept, which is more than anybody reads on a page. For older ones, there is the log.
 */
export const HISTORY_EVENTS_MAX = 200;
/** Six complete periods and the running one always cover the last minute. */
const RECENT_PERIODS = 7;

/** Two readings of the counters, `lengthMs` apart. */
export interface RecentCounters {
  readonly before: HistoryCounters;
  readonly now: HistoryCounters;
  readonly lengthMs: number;
}

/** The cache reads between the two readings, or `undefined` without a cache. */
export function cacheReadsIn({ before, now }: RecentCounters): CacheReads | undefined {
  if (!before.cache || !now.cache) return undefined;
  return { reads: now.cache.reads - before.cache.reads, hits: now.cache.hits - before.cache.hits };
}

export interface HistoryDependencies {
  readonly clock: Pick<Clock, 'wallMs' | 'monotonicMs' | 'timer'>;
  readonly log: Pick<Log, 'error'>;
  readonly metrics: () => PolledMetrics;
  readonly counts: () => HistoryCounters;
}

/**
 * Keeps the node's metrics of the last hour, and its recent events, in memory for the web console. It polls existing
 * counters, so requests do no extra work.
 */
export class History implements HistorySource {
  readonly #dependencies: HistoryDependencies;
  readonly #periods: HistoryPeriod[] = [];
  readonly #events: HistoryEvent[] = [];
  readonly #recentPeriods: RunningPeriod[] = [];
  /** The state of each subject, such as a peer, at the last poll. A difference at the next poll becomes an event. */
  #facts: Facts | undefined;
  #cancelTimer: CancelTimer | undefined;

  constructor(dependencies: HistoryDependencies) {
    this.#dependencies = dependencies;
  }

  start(): void {
    this.#recordEvent({ kind: 'change', text: 'This node has started.' });
    this.#schedulePoll(this.#newPeriod());
  }

  stop(): void {
    this.#cancelTimer?.();
  }

  read(): NodeHistory {
    return { nowMs: this.#dependencies.clock.wallMs(), periods: [...this.#periods], events: this.#events.toReversed() };
  }

  /** The counters now and 60 to 70 seconds ago, or at startup if that was later. */
  lastMinute(): RecentCounters {
    const [now, nowMs] = [this.#dependencies.counts(), this.#dependencies.clock.monotonicMs()];
    const { counts, beganAtMs } = this.#recentPeriods[0] ?? { counts: now, beganAtMs: nowMs };
    return { before: counts, now, lengthMs: nowMs - beganAtMs };
  }

  /** The average over `lastMinute`. */
  operationsPerSecond(): number {
    const { before, now, lengthMs } = this.lastMinute();
    return lengthMs === 0 ? 0 : (1_000 * statsBetween(before, now).operations) / lengthMs;
  }

  #schedulePoll(runningPeriod: RunningPeriod): void {
    this.#cancelTimer = this.#dependencies.clock.timer(POLL_EVERY_MS, () => {
      try {
        this.#poll(runningPeriod);
      } catch (error) {
        // An error in monitoring must not crash the node.
        this.#dependencies.log.error(
          { event: 'history.recording_failed', reason: (error as Error).message },
          "failed to record this node's metrics history; the console's charts may have a gap",
        );
      }
      this.#schedulePoll(runningPeriod.pollCount < POLLS_PER_PERIOD ? runningPeriod : this.#periodAfter(runningPeriod));
    });
  }

  #poll(runningPeriod: RunningPeriod): void {
    const snapshot = this.#dependencies.metrics();
    const facts = factsFromMetrics(snapshot);
    for (const event of eventsBetween(this.#facts, facts)) this.#recordEvent(event);
    this.#facts = facts;
    for (const peer of snapshot.peers) {
      const lagMs = knownLagMs(peer);
      if (lagMs !== null)
        runningPeriod.lagMs.set(peer.region, Math.max(lagMs, runningPeriod.lagMs.get(peer.region) ?? 0));
    }
    runningPeriod.pollCount += 1;
  }

  /** Records a period that has ended, and starts the next. */
  #periodAfter(endedPeriod: RunningPeriod): RunningPeriod {
    const next = this.#newPeriod();
    this.#periods.push({
      endMs: this.#dependencies.clock.wallMs(),
      lengthMs: Math.round(next.beganAtMs - endedPeriod.beganAtMs),
      ...statsBetween(endedPeriod.counts, next.counts),
      lagMs: Object.fromEntries(endedPeriod.lagMs),
    });
    if (this.#periods.length > HISTORY_PERIODS_MAX) this.#periods.shift();
    return next;
  }

  #newPeriod(): RunningPeriod {
    const { clock, counts } = this.#dependencies;
    const period: RunningPeriod = { beganAtMs: clock.monotonicMs(), counts: counts(), pollCount: 0, lagMs: new Map() };
    this.#recentPeriods.push(period);
    if (this.#recentPeriods.length > RECENT_PERIODS) this.#recentPeriods.shift();
    return period;
  }

  #recordEvent(event: UntimedEvent): void {
    this.#events.push({ atMs: this.#dependencies.clock.wallMs(), ...event });
    if (this.#events.length > HISTORY_EVENTS_MAX) this.#events.shift();
  }
}

interface RunningPeriod {
  readonly beganAtMs: number;
  /** The values of the counters at the start of the period. */
  readonly counts: HistoryCounters;
  /** The number of polls so far in this period. */
  pollCount: number;
  /** The highest replication lag so far in this period, by region. */
  readonly lagMs: Map<string, number>;
}
