import type { StoreName } from '@meridian/core/base/ids';
import type { BackupSchedule, BackupTarget } from '../../ports/backup-target.ts';
import type { NodeContext } from '../store/context.ts';
import { maintainBackup, storesNotIn } from './maintain-backup.ts';
import type { PackPeriods } from './pack-segments.ts';

type Dependencies = Pick<NodeContext, 'clock' | 'clusterClock' | 'lifecycle' | 'log' | 'peers' | 'self' | 'store'>;

const PERIODS: PackPeriods = { shortMs: 3_600_000, longMs: 86_400_000 };
/** The time that other stores get to write their first object. It is also the pause between two looks while one is missing. */
const OTHERS_MS = 60_000;

interface Round {
  isRunning: boolean;
  nextAtMs: number;
  /** The stores that were not in the target in this round, and those that were not in the round before either. */
  unseen: readonly StoreName[];
  missing: readonly StoreName[];
}

/** Maintains each scheduled target once an hour, beside the copying, and notices if other stores do not write to it. */
export class BackupMaintenance {
  readonly #context: Dependencies;
  readonly #ensureGoingOn: () => void;
  readonly #periods: PackPeriods;
  readonly #rounds = new Map<string, Round>();

  constructor(context: Dependencies, ensureGoingOn: () => void, periods = PERIODS) {
    this.#context = context;
    this.#ensureGoingOn = ensureGoingOn;
    this.#periods = periods;
  }

  isDue(target: string): boolean {
    const round = this.#rounds.get(target);
    return !round || (!round.isRunning && this.#context.clock.monotonicMs() >= round.nextAtMs);
  }

  problemsOf(target: string): readonly string[] {
    const missing = this.#rounds.get(target)?.missing ?? [];
    if (missing.length === 0) return [];
    return [`it sees no files of ${missing.join(', ')} in the backup ${target}, which all nodes must share`];
  }

  /** A failure is only a warning, since the backup stays whole. Rights that allow nothing to be removed are a common cause. */
  begin(schedule: BackupSchedule, target: BackupTarget): void {
    const { clock, log } = this.#context;
    const round = { unseen: [], missing: [], ...this.#rounds.get(schedule.name), isRunning: true, nextAtMs: 0 };
    this.#rounds.set(schedule.name, round);
    void this.#run(round, schedule, target)
      .catch(({ message }: Error) => {
        if (!this.#context.lifecycle.isStopping)
          log.warn(
            { target: schedule.name, reason: message },
            'old objects of the backup could not be packed or removed',
          );
      })
      .finally(() => {
        const pauseMs = Math.min(this.#periods.shortMs, round.unseen.length > 0 ? OTHERS_MS : Number.POSITIVE_INFINITY);
        round.nextAtMs = clock.monotonicMs() + pauseMs;
        round.isRunning = false;
      });
  }

  async #run(round: Round, { keepMs }: BackupSchedule, target: BackupTarget): Promise<void> {
    const unseen = await storesNotIn(target, this.#context);
    round.missing = unseen.filter((store) => round.unseen.includes(store));
    round.unseen = unseen;
    await maintainBackup(this.#context, target, { keepMs, periods: this.#periods, ensureGoingOn: this.#ensureGoingOn });
  }
}
