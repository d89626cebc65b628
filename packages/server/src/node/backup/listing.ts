import { covers, folderOf, parseSegmentName, type SegmentName } from '@meridian/core/protocol/backup-names';
import type { BackupObject, BackupTarget } from '../../ports/backup-target.ts';

export interface Segment extends SegmentName {
  readonly object: BackupObject;
  /** Its bytes, if they were taken out of a pack. No object of its name needs to exist then. */
  readonly stored?: Uint8Array;
  /**
   * Of a pack and its segments: the remaining objects whose sequences and times lie within the pack. Most were copied into it. But another
   * node of a shared store may have written some at the same time. Those are not in the pack, and that node's later segments need them.
   */
  readonly originals?: readonly Segment[];
}

/** What the names of the objects say about a backup. */
export interface BackupListing {
  /** The segments and packs, in the order of their names, without those that are `packed`. */
  readonly segments: readonly Segment[];
  /** What a pack has too, but was not removed yet. */
  readonly packed: readonly Segment[];
  /** The names of all other objects. */
  readonly notes: ReadonlySet<string>;
}

/**
 * Lists the objects whose names begin with `prefix`. A node may pack segments meanwhile, so that the list has neither them nor their pack.
 * So if there is a gap, what a second list has is added. @throws BackupTargetError
 */
export async function listBackup(target: BackupTarget, prefix = 'stores/'): Promise<BackupListing> {
  const objects = new Map<string, BackupObject>();
  for await (const object of target.list(prefix)) objects.set(object.name, object);
  const listing = listingOf(objects.values());
  if (copiesOf(listing.segments).every(isChain)) return listing;
  for await (const object of target.list(prefix)) objects.set(object.name, object);
  return listingOf([...objects.values()].sort((a, b) => (a.name < b.name ? -1 : 1)));
}

/** Groups segments by the copy that they belong to. */
export function copiesOf<One extends SegmentName>(segments: readonly One[]): readonly (readonly One[])[] {
  return [...Map.groupBy(segments, folderOf).values()];
}

/** Whether none is missing among these segments of one copy: each begins where an earlier one ends. */
export function isChain(segments: readonly SegmentName[]): boolean {
  return firstAfterGap(segments) === undefined;
}

export function firstAfterGap<One extends SegmentName>(segments: readonly One[]): One | undefined {
  let upTo = 0;
  for (const segment of segments) {
    if (segment.after > upTo) return segment;
    upTo = Math.max(upTo, segment.upTo);
  }
  return undefined;
}

function listingOf(objects: Iterable<BackupObject>): BackupListing {
  const all: Segment[] = [];
  const sidecars = new Set<string>();
  for (const object of objects) {
    const name = parseSegmentName(object.name);
    if (name) all.push({ ...name, object });
    else sidecars.add(object.name);
  }
  const segments: Segment[] = [];
  const packed: Segment[] = [];
  for (const copy of copiesOf(all)) {
    const packs = copy.filter(({ pack }) => pack);
    const left = new Set(copy.filter((segment) => packs.some((pack) => holds(pack, segment))));
    const inOrder = [...left];
    for (const segment of copy) {
      const originals = segment.pack && !left.has(segment) ? inOrder.filter((one) => holds(segment, one)) : [];
      (left.has(segment) ? packed : segments).push(originals.length > 0 ? { ...segment, originals } : segment);
    }
  }
  return { segments, packed, notes: sidecars };
}

/** Whether the pack makes this segment, or smaller pack, of the same copy needless. */
export function holds(pack: SegmentName, segment: SegmentName): boolean {
  return (pack.pack?.segments ?? 0) > (segment.pack?.segments ?? 1) && covers(pack, segment);
}
