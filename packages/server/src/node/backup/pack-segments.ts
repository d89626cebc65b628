// Combines old backup segments into packs (tar files), so that a restore has fewer objects to read. A *segment* is one
// file of a backup, and a *chain* is one store's series of segments: a full backup, followed by incremental ones.

import { sameBytes } from '@meridian/core/base/bytes';
import { firstMsOf, type SegmentName, segmentName } from '@meridian/core/protocol/backup-names';
import { type BackupTarget, BackupTargetError } from '../../ports/backup-target.ts';
import { readSegmentsInOrder } from './concurrent-requests.ts';
import { groupByChain, type Segment } from './listing.ts';
import { buildPack, bytesInPack, isPackIntact, toTarBlocks, unpackSegments } from './pack-file.ts';

/**
 * The periods whose segments are packed together, once the period is over. Normally, each hour's segments become one
 * pack (`shortMs`), and each day's packs become one larger pack (`longMs`). The simulator sets shorter periods.
 */
export interface PackPeriods {
  readonly shortMs: number;
  /** A multiple of `shortMs`. */
  readonly longMs: number;
}

/** A pack is held in memory while it is made or read. */
const PACK_BYTES_MAX = 16 * 1024 * 1024;

/**
 * Chooses what to pack: runs of consecutive segments from one past period. For a past long period, these may be packs themselves.
 * The last segment of a chain stays unpacked, because the node checks that it exists before continuing the chain.
 */
export function runsToPack(
  segments: readonly Segment[],
  nowMs: number,
  { shortMs, longMs }: PackPeriods,
): readonly (readonly Segment[])[] {
  const periodEndOf = ({ atMs }: Segment): number => {
    const endOf = (periodMs: number): number => periodMs * (1 + Math.floor(atMs / periodMs));
    return endOf(longMs) <= nowMs ? endOf(longMs) : endOf(shortMs);
  };
  const runs: Segment[][] = [];
  for (const chain of groupByChain(segments)) {
    let [run, bytes]: [Segment[], number] = [[], 0];
    for (const segment of chain.slice(0, -1)) {
      // Only segments that reached the store's last row (`isEnd`), and so are restore points, are packed.
      if (!segment.isEnd || periodEndOf(segment) > nowMs) continue;
      const last = run.at(-1);
      // A segment covers the sequences from `after` to `upTo`.
      const isConsecutive = last?.upTo === segment.after && last.atMs <= firstMsOf(segment);
      bytes += bytesInPack(segment);
      if (!last || !isConsecutive || periodEndOf(last) !== periodEndOf(segment) || bytes > PACK_BYTES_MAX) {
        [run, bytes] = [[], bytesInPack(segment)];
        runs.push(run);
      }
      run.push(segment);
    }
  }
  return runs.filter(({ length }) => length > 1);
}

/**
 * Writes the pack of a run, and reads it back. Returns whether the run's objects may be removed. They
 * are kept if one of them is missing, or is a corrupt pack.
 * @throws BackupTargetError
 */
export async function writePack(target: BackupTarget, run: readonly Segment[]): Promise<boolean> {
  const blocks: Uint8Array[] = [];
  for await (const [segment, stored] of readSegmentsInOrder(target, run)) {
    if (stored?.length !== segment.object.bytes || (segment.pack && !isPackIntact({ ...segment, stored })))
      return false;
    blocks.push(toTarBlocks({ ...segment, stored }));
  }
  const [name, bytes] = [segmentName(nameOfPack(run)), buildPack(blocks)];
  await target.write(name, bytes);
  if (sameBytes(await target.read(name), bytes)) return true;
  await target.remove(name);
  throw new BackupTargetError(
    'DAMAGED',
    `The backup object ${name} was corrupt when read back after writing. Check the storage of the backup target.`,
  );
}

/**
 * A pack's *originals* are the objects in its range that still exist separately, as after an interrupted packing.
 * Returns those that can be removed because the pack holds the same bytes. Returns none if the pack is corrupt.
 * @throws BackupTargetError
 */
export async function redundantOriginals(target: BackupTarget, pack: Segment): Promise<readonly Segment[]> {
  const members = unpackSegments({ ...pack, stored: await target.read(pack.object.name) });
  if (members.length !== pack.pack?.segments) return [];
  const packedBytesByName = new Map(members.map(({ object, stored }) => [object.name, stored]));
  const redundant: Segment[] = [];
  for await (const [segment, stored] of readSegmentsInOrder(target, pack.originals ?? [])) {
    if (!stored) continue;
    const contained = segment.pack ? unpackSegments({ ...segment, stored }) : [{ ...segment, stored }];
    // If any segment differs from the pack's version of it, nothing is safe to remove.
    if (contained.some((one) => !sameBytes(packedBytesByName.get(one.object.name) ?? one.stored, one.stored)))
      return [];
    if (contained.every(({ object }) => packedBytesByName.has(object.name))) redundant.push(segment);
  }
  return redundant;
}

function nameOfPack(run: readonly Segment[]): SegmentName {
  const [first, last] = [run[0], run.at(-1)] as [Segment, Segment];
  const segments = run.reduce((sum, { pack }) => sum + (pack?.segments ?? 1), 0);
  return { ...last, after: first.after, pack: { fromMs: firstMsOf(first), segments } };
}
