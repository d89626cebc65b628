import { MergedRows } from '../backup/merged-rows.ts';
import { absentFrom, isWhole, pointAt, type Segment, type StorePoint, segmentsIn } from '../backup/restore-point.ts';
import type { BackupTarget } from '../ports/backup-target.ts';
import { asFailure, momentOf, openForReading, type ReadingFlags, secondText } from './backup-target.ts';
import type { Dependencies } from './dependencies.ts';
import { CommandFailure, EXIT } from './exit-codes.ts';
import { durationText, plural } from './output/figures.ts';
import { printNote } from './output/print.ts';

/** Stores that change all the time differ by less. */
const LATE_MS = 60_000;

/** Reads the keys that `wants` names, as they were at the time of `flags`. The caller closes the result. @throws CommandFailure */
export async function readBackup(
  folder: string,
  given: string,
  flags: ReadingFlags,
  dependencies: Dependencies,
  wants: (namespace: string, key: string) => boolean,
): Promise<MergedRows> {
  const target = await openForReading(given, flags, dependencies);
  const point = await pointOf(given, target, flags, dependencies);
  const merged = await MergedRows.read(target, point, wants, folder).catch(asFailure);
  await noteDamaged(merged.damaged, flags, dependencies);
  return merged;
}

export async function noteDamaged(
  rows: number,
  flags: ReadingFlags,
  { stderr }: Pick<Dependencies, 'stderr'>,
): Promise<void> {
  if (rows === 0) return;
  const note = `A disk had damaged ${plural(rows, 'record')} before the backup was made. Such a key is restored from another copy of it, which may be older. Without one, it is missing.`;
  await printNote(stderr, note, flags);
}

/** The state that is to be restored. @throws CommandFailure if there is none, or a part of it is missing */
export async function pointOf(
  given: string,
  target: BackupTarget,
  flags: ReadingFlags,
  { stderr }: Pick<Dependencies, 'stderr'>,
): Promise<readonly StorePoint[]> {
  const segments = await segmentsIn(target).catch(asFailure);
  const timeMs = momentOf(flags);
  const point = pointAt(segments, timeMs);
  if (point.length === 0) {
    const firstMs = Math.min(...segments.filter(({ isEnd }) => isEnd).map(({ atMs }) => atMs));
    const since = Number.isFinite(firstMs) ? ` The first one is of ${secondText(firstMs)}.` : '';
    const when = flags.at === undefined ? '' : ` of ${secondText(timeMs)} or before`;
    throw new CommandFailure(EXIT.notFound, `${given} has no complete backup${when}.${since}`);
  }
  const gap = point.find((store) => !isWhole(store));
  if (gap) throw new CommandFailure(EXIT.failed, `The backup is damaged: a part of the store ${gap.store} is missing.`);
  for (const note of notesOn(point, segments)) await printNote(stderr, note, flags);
  return point;
}

/** What a restore of this point may lack. */
function notesOn(point: readonly StorePoint[], segments: readonly Segment[]): readonly string[] {
  const lastMs = Math.max(...point.map(({ atMs }) => atMs));
  const absent = absentFrom(point, segments).map(
    (store) =>
      `The backup has no copy of the store ${store} from the day before ${secondText(lastMs)}. If this store was in the cluster then, what only it had is missing.`,
  );
  const late = point
    .filter(({ atMs }) => lastMs - atMs > LATE_MS)
    .map(
      ({ store, atMs }) =>
        `The store ${store} was last copied ${durationText(lastMs - atMs)} before the others. If it has changed since, its last writes are missing, and deleted keys may come back.`,
    );
  return [...absent, ...late];
}
