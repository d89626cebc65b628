import type { StoreName } from '@meridian/core/base/ids';
import type { LinkOwner } from '../replication/link-owner.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<NodeContext, 'clock' | 'bootstrap' | 'peers'>;

/**
 * A store that was unreachable for this long gets an anti-entropy comparison ahead of the regular interval.
 * After a shorter absence, the replication streams deliver everything that it missed.
 */
const AWAY_MS = 60_000;
/**
 * The delay between a store's return and the anti-entropy comparison with it. It lets the replication streams
 * first deliver most of what the store missed, because they are cheaper than a comparison.
 */
const COMPARE_AFTER_RETURN_MS = 60_000;

interface StoreSchedule {
  /** When the store became unreachable. */
  awaySinceMs: number | undefined;
  dueAtMs: number;
}

/** Decides when periodic anti-entropy comparisons are due: at a fixed interval, and soon after a store returns from a long absence. */
export class RegularComparisons {
  readonly #context: Dependencies;
  readonly #linkOwner: LinkOwner;
  readonly #everyMs: number;
  readonly #schedules = new Map<StoreName, StoreSchedule>();

  constructor(context: Dependencies, linkOwner: LinkOwner, everyMs: number) {
    this.#context = context;
    this.#linkOwner = linkOwner;
    this.#everyMs = everyMs;
  }

  /** The stores to compare with now. Call it every few seconds. */
  storesToCompare(): readonly StoreName[] {
    const { peers, clock, bootstrap } = this.#context;
    const nowMs = clock.monotonicMs();
    const due: StoreName[] = [];
    for (const [name] of peers.otherStores()) {
      const schedule = this.#scheduleOf(name, nowMs);
      if (!peers.isStoreLive(name)) {
        schedule.awaySinceMs ??= nowMs;
        continue;
      }
      const awayMs = nowMs - (schedule.awaySinceMs ?? nowMs);
      schedule.awaySinceMs = undefined;
      if (awayMs >= AWAY_MS) schedule.dueAtMs = Math.min(schedule.dueAtMs, nowMs + COMPARE_AFTER_RETURN_MS);
      const areBothBootstrapped = bootstrap.isBootstrapped() && peers.bestNodeOfStore(name)?.isBootstrapped;
      // If several nodes share this store, `isTaskAssignedHere` picks the one that runs the comparisons.
      if (nowMs >= schedule.dueAtMs && areBothBootstrapped && this.#linkOwner.isTaskAssignedHere('comparisons'))
        due.push(name);
    }
    return due;
  }

  #scheduleOf(name: StoreName, nowMs: number): StoreSchedule {
    const schedule = this.#schedules.get(name) ?? { awaySinceMs: undefined, dueAtMs: nowMs + this.#everyMs };
    this.#schedules.set(name, schedule);
    return schedule;
  }

  /** Restarts the interval for a store after any comparison with it, periodic or not. */
  onCompared(name: StoreName): void {
    const nowMs = this.#context.clock.monotonicMs();
    this.#scheduleOf(name, nowMs).dueAtMs = nowMs + this.#everyMs;
  }
}
