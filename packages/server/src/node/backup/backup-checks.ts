import { replicaCountIn } from '@meridian/core/cluster/placement/placement-table';
import { isBackedUpIn } from '@meridian/core/cluster/placement/residency';
import type { BackupSchedule } from '../../ports/backup-target.ts';
import type { BackupHealth } from '../service/status.ts';
import type { NodeContext } from '../store/context.ts';
import type { CopyRun } from './copy-state.ts';
import type { DueCopies } from './due-copies.ts';
import { filterStrongNamespaces } from './enough-stores.ts';

/** A problem message lists at most this many namespaces. */
const NAMES_MAX = 5;
/**
 * The reason given when a target's last *cut* is too old. A cut is a snapshot that is consistent across stores. A
 * restore needs one to keep transactions atomic. It is *usable* once enough stores have uploaded their parts.
 */
const LATE_CUT = 'the target has no recent snapshot of transactions from enough stores';

const formatNames = (names: readonly string[]): string =>
  names.slice(0, NAMES_MAX).join(', ') + (names.length > NAMES_MAX ? ', ...' : '');

type Dependencies = Pick<NodeContext, 'catalog' | 'clusterClock' | 'self'>;

/** The backup state that the checks read. */
interface BackupState {
  /** One per target in the cluster file. */
  readonly schedules: readonly BackupSchedule[];
  /** The latest *copy* (backup run) of this store to each *target* (directory or bucket), by the target's name. */
  readonly copies: ReadonlyMap<string, CopyRun>;
  /** The targets whose scheduled copy should be running, and has not finished. */
  readonly due: DueCopies;
  /** The targets whose latest copy of this store is newer than their last usable cut. */
  readonly dueCuts: DueCopies;
  /** Whether this node makes its store's backups. Of the nodes that share a store, only one does. */
  isTaskAssignedHere(): boolean;
  /** The time of the latest restore point, or `null` if there is none. */
  restorableAtMs(copy: CopyRun | undefined): number | null;
  /** Problems with pruning and combining the target's old files. */
  maintenanceProblems(target: string): readonly string[];
}

/** Evaluates the health of the backups of this node's store, for the node's status and metrics. */
export class BackupChecks {
  readonly #context: Dependencies;
  readonly #state: BackupState;

  constructor(context: Dependencies, state: BackupState) {
    this.#context = context;
    this.#state = state;
  }

  /**
   * For each backup target, the age of the latest restore point, and the error, if any. Covers the
   * targets in the cluster file, and any others used since the node started. Of the nodes that share a
   * store, only the node that copies it has this information.
   */
  health(): readonly BackupHealth[] {
    if (!this.#state.isTaskAssignedHere()) return [];
    const nowMs = this.#context.clusterClock.wallMs();
    const names = new Set([...this.#state.schedules.map(({ name }) => name), ...this.#state.copies.keys()]);
    return [...names].map((target) => {
      const copy = this.#state.copies.get(target);
      const atMs = this.#state.restorableAtMs(copy);
      const ageSeconds = atMs === null ? null : Math.max(0, Math.round((nowMs - atMs) / 1_000));
      return { target, ageSeconds, problem: copy?.problem ?? null };
    });
  }

  /**
   * Messages for operators, in which "it" is this node. They report two kinds of problem:
   * - A second machine, such as a clone, has written to a target as this store. A copy's `writerWatch` detects that.
   * - A scheduled backup is incomplete.
   */
  problems(): readonly string[] {
    if (!this.#state.isTaskAssignedHere()) return [];
    return [
      ...[...this.#state.copies.values()].flatMap(({ writerWatch }) => writerWatch.problem ?? []),
      ...this.#problemsOfSchedules(),
    ];
  }

  /** Warns of working backups whose credentials do not allow the check for a second machine. Fails no health check. */
  warnings(): readonly string[] {
    if (!this.#state.isTaskAssignedHere()) return [];
    return [...this.#state.copies.values()].flatMap(
      ({ problem, writerWatch }) => (!problem && writerWatch.warning) || [],
    );
  }

  #problemsOfSchedules(): readonly string[] {
    if (this.#state.schedules.length === 0) return [];
    const targetProblems = this.#state.schedules.flatMap((schedule) => {
      const { name } = schedule;
      const problem = this.#state.copies.get(name)?.problem;
      if (problem)
        return `it cannot copy its store to the backup ${name}: ${problem}${this.#affectedNamespacesSuffix(schedule)}`;
      const reason = this.whyLate(schedule);
      if (!reason) return this.#state.maintenanceProblems(name);
      return `its copy in the backup ${name} is late: ${reason}${this.#affectedNamespacesSuffix(schedule, reason === LATE_CUT)}`;
    });
    const uncovered = this.uncoveredNamespaces();
    if (uncovered.length === 0) return targetProblems;
    return [
      ...targetProblems,
      `no backup includes ${formatNames(uncovered)}, because no backup target is in a region that stores this data; add one to the cluster file`,
    ];
  }

  /**
   * The end of a problem message, which lists the namespaces that the target receives from this node's region. If only
   * the cut is late, it lists only the strong namespaces, because no others need cuts.
   */
  #affectedNamespacesSuffix({ region }: BackupSchedule, isOnlyCut = false): string {
    const { catalog, self } = this.#context;
    const names = (isOnlyCut ? filterStrongNamespaces(catalog.all()) : catalog.all())
      .filter((namespace) => isBackedUpIn(region, namespace) && replicaCountIn(namespace.placement, self.region) > 0)
      .map(({ name }) => name);
    return names.length > 0 ? ` (this affects ${formatNames(names)})` : '';
  }

  /** The targets in the cluster file whose copy of this store is overdue. */
  lateTargets(): readonly string[] {
    return this.#state.schedules
      .filter((one) => this.whyLate(one) && this.#state.isTaskAssignedHere())
      .map(({ name }) => name);
  }

  /** The reason why this schedule's copy is late, or `undefined` if it is not. */
  whyLate(schedule: BackupSchedule): string | undefined {
    const copy = this.#state.copies.get(schedule.name);
    const ageOf = (atMs?: number | null) => (atMs ? this.#context.clusterClock.wallMs() - atMs : undefined);
    const restorableAtMs = this.#state.restorableAtMs(copy);
    // `completeAtMs` is the time up to which the target has all of this store's writes. The restore point differs from
    // it only while the latest copy lacks a usable cut.
    const isCutLate =
      restorableAtMs !== copy?.completeAtMs &&
      this.#state.dueCuts.isRestorePointTooOld(schedule, ageOf(restorableAtMs));
    return this.#state.due.whyLate(schedule, ageOf(copy?.completeAtMs)) ?? (isCutLate ? LATE_CUT : undefined);
  }

  /** The namespaces that no target covers. Empty if the cluster file has no targets. */
  uncoveredNamespaces(): readonly string[] {
    return this.#state.schedules.length === 0 ? [] : namespacesWithoutSchedule(this.#context, this.#state.schedules);
  }
}

/** The names of the namespaces that none of these schedules copies. */
export function namespacesWithoutSchedule(
  { catalog }: Pick<NodeContext, 'catalog'>,
  schedules: readonly BackupSchedule[],
): readonly string[] {
  return catalog
    .all()
    .filter((namespace) => !schedules.some(({ region }) => isBackedUpIn(region, namespace)))
    .map(({ name }) => name);
}
