// Derives the structure of a backup from the names of its objects, without reading them.
//
// A *segment* is a file with one store's rows, for the sequences above `after`, up to `upTo`. A *chain* is a series of
// segments: a full backup, followed by incremental ones. Older segments are combined into tar files, called *packs*,
// and then deleted. All other objects are *sidecars*.

import {
  chainDirectoryOf,
  parseSegmentName,
  type SegmentName,
  segmentCovers,
} from '@meridian/core/protocol/backup-names';
import type { BackupObject, BackupTarget } from '../../ports/backup-target.ts';

/** A segment, or a pack if `pack` is set. `pack.segments` is the number of segments in the pack. */
export interface Segment extends SegmentName {
  readonly object: BackupObject;
  /** The bytes of a segment that was extracted from a pack. Its own object may no longer exist. */
  readonly stored?: Uint8Array;
  /**
   * Set on a pack, and on the segments extracted from it: the objects that still exist separately within the pack's
   * range of sequences and times. Most are duplicates that await deletion, but some may not be in the pack. If nodes A
   * and B of a shared store backed up concurrently and only A's segments were packed, B's lie in the same range, and
   * B's later segments need them.
   */
  readonly originals?: readonly Segment[];
}

/** The structure of a backup, as derived from its object names. */
export interface BackupListing {
  /** The segments and packs in name order, excluding those in `packed`. */
  readonly segments: readonly Segment[];
  /** The `originals` of all packs. Their names suggest that a pack contains them, but that has not been verified. */
  readonly packed: readonly Segment[];
  /** The names of all other objects, such as a chain's settings. */
  readonly sidecars: ReadonlySet<string>;
}

/**
 * Lists the objects whose names start with `prefix`. If a node packs segments during the listing, the listing may miss
 * both the segments and their pack. So if a chain has a gap, the results of a second listing are added.
 * @throws BackupTargetError
 */
export async function listBackup(target: BackupTarget, prefix = 'stores/'): Promise<BackupListing> {
  const objects = new Map<string, BackupObject>();
  for await (const object of target.list(prefix)) objects.set(object.name, object);
  const listing = classifyObjects(objects.values());
  if (groupByChain(listing.segments).every(hasNoGaps)) return listing;
  for await (const object of target.list(prefix)) objects.set(object.name, object);
  return classifyObjects([...objects.values()].sort((a, b) => (a.name < b.name ? -1 : 1)));
}

/** Groups segments by the chain that they belong to. */
export function groupByChain<One extends SegmentName>(segments: readonly One[]): readonly (readonly One[])[] {
  return [...Map.groupBy(segments, chainDirectoryOf).values()];
}

/** Whether these segments of one chain have no gap: each starts where an earlier segment ends. */
export function hasNoGaps(segments: readonly SegmentName[]): boolean {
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

function classifyObjects(objects: Iterable<BackupObject>): BackupListing {
  const all: Segment[] = [];
  const sidecars = new Set<string>();
  for (const object of objects) {
    const name = parseSegmentName(object.name);
    if (name) all.push({ ...name, object });
    else sidecars.add(object.name);
  }
  const segments: Segment[] = [];
  const packed: Segment[] = [];
  for (const chain of groupByChain(all)) {
    const packs = chain.filter(({ pack }) => pack);
    const redundant = new Set(chain.filter((segment) => packs.some((pack) => packSupersedes(pack, segment))));
    const redundantSegments = [...redundant];
    for (const segment of chain) {
      const originals =
        segment.pack && !redundant.has(segment) ? redundantSegments.filter((one) => packSupersedes(segment, one)) : [];
      (redundant.has(segment) ? packed : segments).push(originals.length > 0 ? { ...segment, originals } : segment);
    }
  }
  return { segments, packed, sidecars };
}

/** Whether the pack makes this segment, or smaller pack, of the same chain redundant. */
export function packSupersedes(pack: SegmentName, segment: SegmentName): boolean {
  return (pack.pack?.segments ?? 0) > (segment.pack?.segments ?? 1) && segmentCovers(pack, segment);
}
