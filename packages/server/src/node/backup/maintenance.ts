import type { StoreName } from '@meridian/core/base/ids';
import type { BackupSchedule, BackupTarget } from '../../ports/backup-target.ts';
import { Job, type PassResult } from '../runtime/job.ts';
import type { NodeContext } from '../store/context.ts';
import { findStoresMissingFrom, maintainBackup } from './maintain-backup.ts';
import type { PackPeriods } from './pack-segments.ts';

type Dependencies = Pick<NodeContext, 'clock' | 'clusterClock' | 'log' | 'peers' | 'self' | 'store'>;

/** Old backup files are combined into one archive per hour, and later into one per day. */
const PERIODS: PackPeriods = { shortMs: 3_600_000, longMs: 86_400_000 };
/** The time that other stores get to write their first object. It is also the interval between checks while a store is missing. */
const OTHER_STORES_WAIT_MS = 60_000;

interface MaintenanceOptions {
  /** Whether this node makes its store's backups. Of the nodes that share a store, only one does. */
  readonly isTaskAssignedHere: () => boolean;
  readonly ensureMayContinue: () => void;
  readonly periods: PackPeriods | undefined;
}

/**
 * Once an hour, prunes and combines this store's old files in a scheduled backup target, while the backup continues.
 * Also detects other stores that do not write to the target.
 */
export class BackupMaintenance {
  readonly job: Job;
  readonly #context: Dependencies;
  readonly #schedule: BackupSchedule;
  readonly #ensureMayContinue: () => void;
  readonly #periods: PackPeriods;
  /** The stores that had no files in the target in the last pass. */
  #unseen: readonly StoreName[] = [];
  /** The stores that had no files in the last two passes. Only these are reported. */
  #missing: readonly StoreName[] = [];

  constructor(context: Dependencies, schedule: BackupSchedule, options: MaintenanceOptions) {
    const { isTaskAssignedHere, ensureMayContinue, periods = PERIODS } = options;
    this.#context = context;
    this.#schedule = schedule;
    this.#ensureMayContinue = ensureMayContinue;
    this.#periods = periods;
    this.job = new Job(context, {
      name: `backup-pruning:${schedule.name}`,
      isDue: isTaskAssignedHere,
      retryMs: { min: Math.min(periods.shortMs, OTHER_STORES_WAIT_MS), max: periods.shortMs },
      // The backup stays intact without maintenance, and the node may deliberately lack the permission to remove objects.
      isOptional: true,
    });
  }

  get isDue(): boolean {
    return this.job.mayRun;
  }

  problems(): readonly string[] {
    if (this.#missing.length === 0) return [];
    const { name } = this.#schedule;
    return [
      `it sees no files of ${this.#missing.join(', ')} in the backup ${name}: check that all nodes write to the same shared location`,
    ];
  }

  begin(target: BackupTarget): void {
    this.job.run(() => this.#pass(target));
  }

  async #pass(target: BackupTarget): Promise<PassResult> {
    const [{ keepMs }, periods] = [this.#schedule, this.#periods];
    const absentStores = await findStoresMissingFrom(target, this.#context);
    this.#missing = absentStores.filter((store) => this.#unseen.includes(store));
    this.#unseen = absentStores;
    await maintainBackup(this.#context, target, { keepMs, periods, ensureMayContinue: this.#ensureMayContinue });
    return { pauseMs: absentStores.length > 0 ? Math.min(periods.shortMs, OTHER_STORES_WAIT_MS) : periods.shortMs };
  }
}
