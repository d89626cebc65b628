import { type Sequence, type StoreId, storeNameOf } from '../ids.ts';

/**
 * A backup consists of segments. Each has rows of one store, and is never changed. Its name says which rows, so a list of the names is enough to
 * know what can be restored:
 *
 * `stores/<store id>/<copy>.<layout>/<after>-<up to>-<time>-<end | part | keys>`
 */
export const BACKUP_FORMAT = 1;

/** The object that marks a place as one for backups. */
export const BACKUP_MARKER = 'meridian-backup.json';

export interface SegmentName {
  readonly store: StoreId;
  /** The copy that this segment belongs to, by the time when it began. It has the whole store first, and then what changes. */
  readonly copy: number;
  /** That of the cluster's layout when the copy began. Another layout may take records from a store without a trace, so it needs another copy. */
  readonly epoch: number;
  /** The segment has the rows with sequences above `after`, up to `upTo`. */
  readonly after: Sequence;
  readonly upTo: Sequence;
  /** The cluster's time when the rows were read. */
  readonly atMs: number;
  /** Whether the copy was complete with this segment. Then the state of the store at that time can be restored. */
  readonly isEnd: boolean;
  /**
   * The segment has a range of keys, not of sequences, and `upTo` is only its number. A copy can begin with such segments. They and the first
   * segment after them have all rows up to the `upTo` of that one.
   */
  readonly isByKey?: true;
}

const SEQUENCE_DIGITS = 16;

const sequenceText = (sequence: number): string => String(sequence).padStart(SEQUENCE_DIGITS, '0');

export function segmentsOf(store: StoreId): string {
  return `stores/${store}/`;
}

export function segmentName({ store, copy, epoch, after, upTo, atMs, isEnd, isByKey }: SegmentName): string {
  const range = `${sequenceText(after)}-${sequenceText(upTo)}`;
  return `${segmentsOf(store)}${copy}.${epoch}/${range}-${atMs}-${isEnd ? 'end' : isByKey ? 'keys' : 'part'}`;
}

/** Milliseconds since 1970. They sort by time until the year 2286. */
const TIME = '(\\d{13})';
const NAME = new RegExp(`^stores/([^/]+)/${TIME}\\.(\\d+)/(\\d{16})-(\\d{16})-${TIME}-(end|part|keys)$`);

/** `undefined` for the name of another object. */
export function parseSegmentName(name: string): SegmentName | undefined {
  const [, store, copy, epoch, after, upTo, at, kind] = NAME.exec(name) ?? [];
  if (store === undefined || copy === undefined || at === undefined) return undefined;
  return {
    store: store as StoreId,
    copy: Number(copy),
    epoch: Number(epoch),
    after: Number(after) as Sequence,
    upTo: Number(upTo) as Sequence,
    atMs: Number(at),
    isEnd: kind === 'end',
    ...(kind === 'keys' && { isByKey: true }),
  };
}

/**
 * Segments that are not needed to restore any moment since `fromMs`. To be removed in this order, the last ones first: if that is cut off, what
 * is left of a copy still has no gap.
 */
export function needlessSince<Segment extends SegmentName>(
  segments: readonly Segment[],
  fromMs: number,
): readonly Segment[] {
  const needed = new Set<string>();
  const copyOf = ({ store, copy }: SegmentName): string => `${store}/${copy}`;
  for (const name of new Set(segments.map(({ store }) => storeNameOf(store)))) {
    const ofStore = segments.filter(({ store }) => storeNameOf(store) === name);
    const ends = ofStore.filter(({ isEnd }) => isEnd).sort((a, b) => a.atMs - b.atMs);
    const first = ends.findLast(({ atMs }) => atMs <= fromMs);
    if (first) needed.add(copyOf(first));
    // A copy without an end may be under way. There can be several: nodes of a shared store that do not reach each other make one each.
    for (const segment of ofStore) if (segment.atMs > fromMs) needed.add(copyOf(segment));
    needed.add(copyOf(ofStore.reduce((one, other) => (other.copy > one.copy ? other : one))));
  }
  return segments.filter((segment) => !needed.has(copyOf(segment))).reverse();
}
