import { namesToPrune } from '../node/backup/copy-notes.ts';
import { listBackup, type Segment } from '../node/backup/listing.ts';
import { removeAll } from '../node/backup/side-by-side.ts';
import type { BackupTarget } from '../ports/backup-target.ts';
import type { Observer } from './surroundings.ts';

export interface Pruned {
  readonly objects: number;
  readonly bytes: number;
}

/** Removes what is not needed to restore any moment since `fromMs`. `confirm` ends it by throwing. @throws BackupTargetError */
export async function pruneBackup(
  target: BackupTarget,
  fromMs: number,
  confirm: (pruned: Pruned) => Promise<void>,
  observer: Observer,
): Promise<Pruned> {
  const listing = await listBackup(target);
  const names = namesToPrune(listing, fromMs);
  const needless = new Set(names);
  const bytesOf = ({ object }: Segment): number => (needless.has(object.name) ? object.bytes : 0);
  const bytes = [...listing.segments, ...listing.packed].reduce((sum, segment) => sum + bytesOf(segment), 0);
  const pruned = { objects: names.length, bytes };
  if (names.length === 0) return pruned;
  await confirm(pruned);
  const progress = observer.progress('removed', names.length);
  await removeAll(target, names, (removed) => progress.update(removed, removed)).finally(() => progress.stop());
  return pruned;
}
