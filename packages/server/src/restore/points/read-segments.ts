import { MalformedBytes } from '@meridian/core/base/bytes';
import { chainDirectoryOf, segmentCovers } from '@meridian/core/protocol/backup-names';
import { readIfExists, readSegmentsInOrder } from '../../node/backup/concurrent-requests.ts';
import { listBackup, packSupersedes, type Segment } from '../../node/backup/listing.ts';
import type { StoredSegment } from '../../node/backup/pack-file.ts';
import { type BackupRow, decodeSegmentRows } from '../../node/backup/segment.ts';
import type { StoreSummary } from '../../node/backup/segment-summary.ts';
import { type Backup, BackupTargetError } from '../../ports/backup-target.ts';
import { openPack, readSegmentDuplicates } from './open-pack.ts';

/*
 * Reads the rows of a backup, and works around missing and corrupt objects where it can.
 *
 * A *copy* (also called a chain) is one full backup of a store with its increments. It has a directory of its own, with
 * objects called *segments*, each of which has some rows. Nodes combine old segments into archives called *packs*. The
 * type `Segment` describes any listed object: in a pack, its field `pack` is set.
 */

/** The most segments per copy that may fail to decrypt (with the error `LOCKED`). See `Decoder`. */
const LOCKED_MAX = 2;

/** The result of reading a segment. */
export interface SegmentContents {
  readonly segment: Segment;
  /** `undefined` if the segment is missing or corrupt. */
  readonly rows: readonly BackupRow[] | undefined;
  /** The store's record of its claims, tombstone removals and known disk losses, if this segment has one. */
  readonly summary?: StoreSummary | undefined;
  /** The segment's stored size, for progress reports. A pack's size is divided evenly among its segments. */
  readonly bytes: number;
}

/**
 * Reads the listed segments and packs in order, and yields a result per segment. Missing or corrupt data yields a
 * result without `rows`.
 * @throws BackupTargetError, UnknownSegmentFormat
 */
export async function* readSegments(
  backup: Backup,
  listedSegments: readonly Segment[],
): AsyncGenerator<SegmentContents> {
  const [movedSegments, decoder] = [new MovedSegments(backup), new Decoder(backup)];
  for await (const [segment, stored] of readSegmentsInOrder(backup.target, listedSegments)) {
    const segmentsFound = segment.pack
      ? await openPack(backup.target, segment, stored)
      : stored
        ? [{ ...segment, stored }]
        : [];
    // If the object is gone (no `stored` bytes) and nothing was found in its place, a node may have moved it into a
    // pack since the listing.
    const members = stored || segmentsFound.length > 0 ? segmentsFound : await movedSegments.find(segment);
    // How many segments the object should have. If some are missing, one result without `rows` reports that.
    const count = segment.pack?.segments ?? 1;
    const bytes = segment.object.bytes / count;
    for (const member of members)
      yield { segment: member, rows: undefined, ...(await decoder.contentOf(member)), bytes };
    if (members.length < count) yield { segment, rows: undefined, bytes: bytes * (count - members.length) };
  }
  decoder.endCopy();
}

type Content = Pick<SegmentContents, 'rows' | 'summary'>;

/**
 * Decrypts and decodes segments. A corrupt encryption header and a wrong key both give the error `LOCKED`, so they are
 * told apart per copy. The key is taken to be wrong, and the error is thrown, if more than `LOCKED_MAX` segments fail
 * that way, or if some do and none decrypts. Otherwise the failed segments count as corrupt.
 */
class Decoder {
  readonly #backup: Backup;
  /** The copy being read: its directory, whether any segment has decrypted (`isOpened`), and its `LOCKED` errors. */
  #copy = { folder: '', isOpened: false, locked: [] as BackupTargetError[] };

  constructor(backup: Backup) {
    this.#backup = backup;
  }

  /**
   * Decodes a segment. If a packed segment is corrupt, tries the separate object from which it was packed, if that
   * still exists. Returns `undefined` if nothing intact is found.
   * @throws BackupTargetError, UnknownSegmentFormat
   */
  async contentOf(segment: StoredSegment): Promise<Content | undefined> {
    let content = await this.#decode(segment);
    if (!content)
      for (const duplicate of await readSegmentDuplicates(this.#backup.target, segment))
        content ??= await this.#decode(duplicate);
    return content;
  }

  async #decode(segment: StoredSegment): Promise<Content | undefined> {
    if (chainDirectoryOf(segment) !== this.#copy.folder) this.endCopy(chainDirectoryOf(segment));
    try {
      const bytes = await this.#backup.decode(segment.object.name, segment.stored);
      this.#copy.isOpened = true;
      const summaries: StoreSummary[] = [];
      const rows = [...decodeSegmentRows(bytes, (summary) => summaries.push(summary))];
      return { rows, summary: summaries[0] };
    } catch (error) {
      if (error instanceof MalformedBytes) return undefined;
      if (!(error instanceof BackupTargetError)) throw error;
      if (error.problem === 'DAMAGED') return undefined;
      if (error.problem === 'LOCKED' && this.#copy.locked.push(error) <= LOCKED_MAX) return undefined;
      throw error;
    }
  }

  /**
   * Finishes the current copy. `next` is the directory of the copy that follows, if any.
   * @throws BackupTargetError LOCKED if a segment of the finished copy was undecryptable, and none was decrypted
   */
  endCopy(next = ''): void {
    const { isOpened, locked } = this.#copy;
    if (!isOpened && locked[0]) throw locked[0];
    this.#copy = { folder: next, isOpened: false, locked: [] };
  }
}

/**
 * Finds segments that were packed after they were listed. It caches the last pack, which usually has the next segments
 * too.
 */
class MovedSegments {
  readonly #backup: Backup;
  #lastPack: { readonly pack: Segment; readonly members: readonly StoredSegment[] } | undefined;

  constructor(backup: Backup) {
    this.#backup = backup;
  }

  async find(segment: Segment): Promise<readonly StoredSegment[]> {
    const { target } = this.#backup;
    const isIn = (pack: Segment): boolean =>
      chainDirectoryOf(pack) === chainDirectoryOf(segment) && packSupersedes(pack, segment);
    if (!this.#lastPack || !isIn(this.#lastPack.pack)) {
      const pack = (await listBackup(target, chainDirectoryOf(segment))).segments.find(isIn);
      const stored = pack && (await readIfExists(target, pack.object.name));
      if (!pack || !stored) return [];
      this.#lastPack = { pack, members: await openPack(target, pack, stored) };
    }
    return this.#lastPack.members.filter((member) => segmentCovers(segment, member));
  }
}
