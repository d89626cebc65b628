import type { NamespaceId, Sequence } from '@meridian/core/base/ids';
import type { SegmentName } from '@meridian/core/protocol/backup-names';
import { type Store, StoreFailedError, StoreFullError, type UpdateView } from '../../ports/store.ts';
import type { NodeContext } from '../store/context.ts';

/*
 * Records which backup files this disk has written. A store's backup in a *target* (a directory or bucket) is a *chain*
 * of *segments* (files), to which each incremental backup appends.
 * A store records its last segments in its own metadata, and continues only a chain that ends with one of them. Its id
 * and sequence would not be enough: a disk that is rolled back to a snapshot can keep its id, and assigns the same
 * sequences to different writes. Releases up to 0.6.0 recorded no segments, so none of their chains is continued.
 */

/** The first protocol version whose nodes recorded their segments: that of release 0.7.0. */
const FIRST_RECORDING_VERSION = 15;
const SEGMENTS_ENTRY = 'backup-segments';
/**
 * Three segments per node: one that the target has, one that is being uploaded, and the next. Two
 * nodes of a shared store may copy concurrently.
 */
const SEGMENTS_PER_TARGET_MAX = 6;
/** The segments of the least recently used targets are evicted. That costs only a new full backup. */
const SEGMENTS_TOTAL_MAX = 16 * SEGMENTS_PER_TARGET_MAX;

/** What is needed to continue a chain after one of its segments. */
export interface ChainResumeState {
  /** The store's sequence when the chain started. */
  readonly beganAt: Sequence;
  /**
   * For a segment of a full backup, which scans the store in key order: the sequences of some of its rows, last key
   * first. The scan can resume after any of these rows that has not changed. The keys themselves are not stored,
   * because a key's name would then stay in the metadata after the key was erased.
   */
  readonly landmarks?: readonly Sequence[] | undefined;
}

/** Which namespaces a chain holds. Its sidecars record this. */
export interface ChainScope {
  /** The region of the chain's target. */
  readonly region?: string | undefined;
  /** The namespaces of which the chain lacks rows. */
  readonly omitted?: readonly NamespaceId[] | undefined;
  /** The exclusions that the chain has obeyed from its start (`exclusionsOf`). */
  readonly exclusions?: readonly string[] | undefined;
}

export type OwnSegment = SegmentName & ChainResumeState & ChainScope;

/**
 * `copy` is the chain's number. The segment ends at the sequence `upTo`, and was read at `atMs`. `isEnd` says whether
 * it reached the store's last row.
 */
interface RecordedSegment extends ChainResumeState, Pick<SegmentName, 'copy' | 'upTo' | 'atMs' | 'isEnd'> {
  readonly target: string;
}

type MetadataReader = Pick<UpdateView, 'metadataEntry'>;
type Identity = Pick<SegmentName, 'copy' | 'upTo' | 'atMs'>;

const readRecordedSegments = (store: MetadataReader): readonly RecordedSegment[] =>
  JSON.parse(store.metadataEntry(SEGMENTS_ENTRY) ?? '[]');
const isSameSegment = (a: Identity, b: Identity): boolean =>
  a.copy === b.copy && a.upTo === b.upTo && a.atMs === b.atMs;

/** Adds the recorded resume state to a segment. Returns `undefined` unless the segment is one of this disk's last. */
export function matchOwnSegment(store: MetadataReader, segment: SegmentName): OwnSegment | undefined {
  const found = readRecordedSegments(store).findLast((one) => isSameSegment(one, segment));
  return found && { ...segment, beganAt: found.beganAt, landmarks: found.landmarks };
}

/**
 * Whether the target has a segment that this disk should know but does not, as after a rollback of the disk. That is
 * so if the disk has recorded neither this segment, nor a newer one for the target. An older unknown segment proves
 * nothing, because it may merely have been evicted from the metadata.
 */
export function isAheadOfDisk(store: MetadataReader, target: string, segment: SegmentName): boolean {
  return (
    !matchOwnSegment(store, segment) &&
    !readRecordedSegments(store).some((one) => one.target === target && one.atMs > segment.atMs)
  );
}

/**
 * Whether this disk may have written the target's segments without recording them: it has recorded none for the target,
 * and its cluster is older than such records.
 */
export function mayHaveUnrecordedSegments(
  { store, upgrade }: Pick<NodeContext, 'store' | 'upgrade'>,
  target: string,
): boolean {
  return (
    !upgrade.knowsNoStoreOlderThan(FIRST_RECORDING_VERSION) &&
    !readRecordedSegments(store).some((one) => one.target === target)
  );
}

/** The last recorded segment of each target whose backup is still running or was interrupted, and so lacks `isEnd`. */
export function unfinishedChainEnds(store: MetadataReader): readonly RecordedSegment[] {
  return [...new Map(readRecordedSegments(store).map((one) => [one.target, one])).values()].filter(
    ({ isEnd }) => !isEnd,
  );
}

/**
 * Records segments in the store's metadata. Call it before an upload, so that the chain can be continued after a crash.
 * Pass every segment that could be the target's last after such a crash: the last uploaded one, and those not yet
 * uploaded. A store that accepts no writes needs its backup most, so a failure of the store is ignored.
 */
export async function recordSegments(store: Store, target: string, segments: readonly OwnSegment[]): Promise<void> {
  const added = segments.map(
    ({ copy, upTo, atMs, isEnd, beganAt, landmarks }): RecordedSegment => ({
      target,
      copy,
      upTo,
      atMs,
      isEnd,
      beganAt,
      landmarks,
    }),
  );
  try {
    await store.queue.updateFirst((view) => {
      const all = readRecordedSegments(view);
      const earlier = all.filter((one) => one.target === target && !added.some((other) => isSameSegment(one, other)));
      const kept = [
        ...all.filter((one) => one.target !== target),
        ...[...earlier, ...added].slice(-SEGMENTS_PER_TARGET_MAX),
      ];
      const metadata = new Map([[SEGMENTS_ENTRY, JSON.stringify(kept.slice(-SEGMENTS_TOTAL_MAX))]]);
      // `leadsToRemoval` lets this update succeed on a full disk.
      return { writes: [], metadataEntries: metadata, leadsToRemoval: true, result: undefined };
    });
  } catch (error) {
    if (!(error instanceof StoreFullError || error instanceof StoreFailedError)) throw error;
  }
}
