// The names of the objects in a backup target, and the rules for which objects are obsolete.
//
// Each store is backed up separately, as a *chain*: a full backup, followed by increments. A chain consists of
// immutable objects, called *segments*, each with rows of that store. A segment's name describes its rows, so listing
// the names is enough to know what can be restored. `SegmentName` describes the parts, of which `copy` names the chain:
//   stores/<store id>/<copy>.<epoch>/<after>-<up to>-<time>-<kind>
// The kinds are:
// - `keys`: rows read in key order, at the start of a full backup.
// - `part`: rows read in write order. The chain has not caught up with the store yet.
// - `end`: the chain has caught up with the store.
// - `cut.<id>`: an `end` in a *cut*, a point at which all stores' chains end together, without a partial transaction.
//
// A *pack* is a tar file of consecutive segments of the kinds `end` and `cut`. It is listed like one long segment:
//   stores/<store id>/<copy>.<epoch>/<after>-<up to>-<time of the last>-<time of the first>-<number of segments>.tar

import { type Sequence, type StoreId, storeNameOf } from '../base/ids.ts';

/** The backup format that nodes write. Until an upgrade is finished, the previous release must be able to read it. */
export const BACKUP_FORMAT = 5;

/**
 * Formats differ only in what their rows may contain: partial updates since 2, causal metadata since 3,
 * fields that a merge has set to `null` since 4, and the results of client writes since 5.
 * Each segment has its own format, so a backup that was started before an upgrade continues after it.
 */
export const FIRST_BACKUP_FORMAT = 1;

/** The name of the object that identifies a directory or bucket as a backup target. */
export const BACKUP_MARKER = 'meridian-backup.json';

export interface SegmentName {
  readonly store: StoreId;
  /** The start time of the chain that this segment belongs to, which identifies the chain. */
  readonly copy: number;
  /**
   * The layout's epoch, a counter that rises with each phase of a layout change, when the full backup began. A layout
   * change can remove records without leaving tombstones, which incremental segments would miss. So a new full backup
   * is needed once the layout change is over.
   */
  readonly epoch: number;
  /** The segment has the rows with sequences above `after`, up to `upTo`. */
  readonly after: Sequence;
  readonly upTo: Sequence;
  /** The cluster time when the rows were read. */
  readonly atMs: number;
  /** Whether the chain had caught up with the store here, so that the store's state at `atMs` can be restored. */
  readonly isEnd: boolean;
  /**
   * Set if the segment's rows were read in key order. Such a segment covers no range of sequences, so its `upTo` is
   * only a serial number: 1, 2, 3. If the next segment is in write order and ends at sequence 900, it is named 3-900,
   * and the four segments together have all rows up to 900.
   */
  readonly isByKey?: true;
  /** The id of the cut that this end segment belongs to, if any. */
  readonly cut?: string;
  /** Set if this is a pack. `fromMs` is the time of its first segment, and `atMs` the time of its last. */
  readonly pack?: { readonly fromMs: number; readonly segments: number };
}

const SEQUENCE_DIGITS = 16;

const sequenceText = (sequence: number): string => String(sequence).padStart(SEQUENCE_DIGITS, '0');

/** The prefix of the names of all segments of a store. */
export function segmentPrefixFor(store: StoreId): string {
  return `stores/${store}/`;
}

/** The directory that holds the objects of one backup chain, with a trailing slash. */
export function chainDirectoryOf({ store, copy, epoch }: Pick<SegmentName, 'store' | 'copy' | 'epoch'>): string {
  return `${segmentPrefixFor(store)}${copy}.${epoch}/`;
}

export function segmentName(segment: SegmentName): string {
  const { after, upTo, atMs, isEnd, isByKey, cut, pack } = segment;
  const end = cut === undefined ? 'end' : `cut.${cut}`;
  const kind = pack ? `${pack.fromMs}-${pack.segments}.tar` : isEnd ? end : isByKey ? 'keys' : 'part';
  return `${chainDirectoryOf(segment)}${sequenceText(after)}-${sequenceText(upTo)}-${atMs}-${kind}`;
}

/** The time of a pack's first segment, or the time of a single segment. */
export const firstMsOf = ({ pack, atMs }: SegmentName): number => pack?.fromMs ?? atMs;

/** Whether the sequence and time ranges of `outer` contain those of `inner`. Both must belong to the same backup chain. */
export function segmentCovers(outer: SegmentName, inner: SegmentName): boolean {
  const hasSequences = outer.after <= inner.after && inner.upTo <= outer.upTo;
  return hasSequences && firstMsOf(outer) <= firstMsOf(inner) && inner.atMs <= outer.atMs;
}

/** Matches a time in milliseconds since 1970. With 13 digits, names sort by time until the year 2286. */
const TIME = '(\\d{13})';
const SEGMENT_NAME_PATTERN = new RegExp(
  `^stores/([^/]+)/${TIME}\\.(\\d+)/(\\d{16})-(\\d{16})-${TIME}-(end|part|keys|${TIME}-(\\d+)\\.tar|cut\\.([0-9a-z]+))$`,
);

/** Parses a name made by `segmentName`. Returns `undefined` if the object is not a segment. */
export function parseSegmentName(name: string): SegmentName | undefined {
  const [, store, copy, epoch, after, upTo, at, kind, from, segments, cut] = SEGMENT_NAME_PATTERN.exec(name) ?? [];
  if (store === undefined || copy === undefined || at === undefined) return undefined;
  return {
    store: store as StoreId,
    copy: Number(copy),
    epoch: Number(epoch),
    after: Number(after) as Sequence,
    upTo: Number(upTo) as Sequence,
    atMs: Number(at),
    isEnd: kind === 'end' || from !== undefined || cut !== undefined,
    ...(cut !== undefined && { cut }),
    ...(kind === 'keys' && { isByKey: true }),
    ...(from !== undefined && { pack: { fromMs: Number(from), segments: Number(segments) } }),
  };
}

/**
 * The segments that are not needed to restore any point in time since `fromMs`. Delete them in the order returned,
 * which is last first, so that an interrupted deletion leaves no gap in the rest of a chain.
 */
export function obsoleteSegments<Segment extends SegmentName>(
  segments: readonly Segment[],
  fromMs: number,
): readonly Segment[] {
  const neededChains = new Set<string>();
  const chainOf = ({ store, copy }: SegmentName): string => `${store}/${copy}`;
  for (const name of new Set(segments.map(({ store }) => storeNameOf(store)))) {
    const storeSegments = segments.filter(({ store }) => storeNameOf(store) === name);
    const restorePoints = storeSegments.filter(({ isEnd }) => isEnd).sort((a, b) => a.atMs - b.atMs);
    const baselinePoint = restorePoints.findLast(({ atMs }) => atMs <= fromMs);
    // The last restore point at or before `fromMs` is needed to restore the state at `fromMs`.
    if (baselinePoint) neededChains.add(chainOf(baselinePoint));
    // Keep every chain that has a segment newer than `fromMs`, because a node may still be adding to it. Several chains
    // of one store can grow at once, if nodes share a database but cannot reach each other.
    for (const segment of storeSegments) if (segment.atMs > fromMs) neededChains.add(chainOf(segment));
    // Always keep the store's newest chain.
    neededChains.add(chainOf(storeSegments.reduce((one, other) => (other.copy > one.copy ? other : one))));
  }
  return segments.filter((segment) => !neededChains.has(chainOf(segment))).reverse();
}

/**
 * While a cut is taken, each store is on *hold*: it delays the writes that would complete a transaction. This is the
 * maximum length of a hold, so the segments of one cut end within this time. An expired hold is removed by the next
 * write that it would have blocked.
 */
export const HOLD_MS_MAX = 4_000;
