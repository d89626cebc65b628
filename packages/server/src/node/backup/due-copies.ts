import type { BackupSchedule } from '../../ports/backup-target.ts';
import type { Clock } from '../../ports/clock.ts';

/** A due copy is late if nothing has been uploaded to the target for this long. */
const STALLED_MS = 45_000;
/** A copy is also late if the last restore point is older than both this many intervals of its schedule and this time. */
const [INTERVALS_MAX, AGE_MS_MAX] = [3, 45_000];
/** The grace period for catching up, for a node that has just started or has taken over from another node of its store. */
const GRACE_MS = 20_000;

/**
 * Tracks for which backup targets (directories or buckets) a scheduled *copy* (backup run) is due, and whether it is
 * late, for the health checks. A copy stays due, across all its attempts, until it has finished.
 */
export class DueCopies {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** By target: since when its copy has been due, and when an upload last made progress (`movedAtMs`). */
  readonly #due = new Map<string, { readonly sinceMs: number; movedAtMs: number }>();

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  add(target: string): void {
    const nowMs = this.#clock.monotonicMs();
    if (!this.#due.has(target)) this.#due.set(target, { sinceMs: nowMs, movedAtMs: nowMs });
  }

  onUploaded(target: string): void {
    const due = this.#due.get(target);
    if (due) due.movedAtMs = this.#clock.monotonicMs();
  }

  delete(target: string): void {
    this.#due.delete(target);
  }

  /** The reason why the copy is late, or `undefined` if it is not. `ageMs` is the age of the last restore point, if known. */
  whyLate(schedule: BackupSchedule, ageMs: number | undefined): string | undefined {
    const due = this.#due.get(schedule.name);
    if (due && this.#clock.monotonicMs() - due.movedAtMs > STALLED_MS)
      return `nothing has reached the target for over ${STALLED_MS / 1_000} seconds`;
    return this.isRestorePointTooOld(schedule, ageMs)
      ? 'a full copy is still running, or the target is too slow'
      : undefined;
  }

  /** Whether a copy has been due for longer than the grace period, and the last restore point is too old. */
  isRestorePointTooOld({ name, everyMs }: BackupSchedule, ageMs: number | undefined): boolean {
    const nowMs = this.#clock.monotonicMs();
    const dueForMs = nowMs - (this.#due.get(name)?.sinceMs ?? nowMs);
    return dueForMs >= GRACE_MS && (ageMs ?? dueForMs) > Math.max(INTERVALS_MAX * everyMs, AGE_MS_MAX);
  }
}
