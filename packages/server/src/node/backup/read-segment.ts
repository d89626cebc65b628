// Collects pages of the store's rows into one *segment*: a file that is then uploaded to a backup target.

import { type NamespaceId, namespaceIdOf, type Sequence } from '@meridian/core/base/ids';
import { CATALOG_NAMESPACE } from '@meridian/core/cluster/definitions/namespace-definition';
import { isBackedUpIn } from '@meridian/core/cluster/placement/residency';
import type { PageLimits } from '../../ports/store.ts';
import type { NodeContext } from '../store/context.ts';
import type { PackPeriods } from './pack-segments.ts';
import type { PageToCopy } from './pages-to-copy.ts';
import { SegmentWriter, wasRowInTransaction } from './segment.ts';
import type { StoreSummary } from './segment-summary.ts';

type Dependencies = Pick<NodeContext, 'catalog'>;

/** The sizes of segments (the files of a backup) and of the pages read for them. The simulator sets small sizes to get many segments. */
export interface SegmentLimits {
  /** Bytes of keys and records in a segment, before they are compressed. */
  readonly segmentBytes: number;
  readonly page: PageLimits;
  /** The time spans, such as an hour and a day, whose old segments are combined into one archive. */
  readonly periods?: PackPeriods;
}

export const SEGMENT_LIMITS: SegmentLimits = {
  segmentBytes: 8 * 1024 * 1024,
  page: { rowsMax: 2_000, bytesMax: 1024 * 1024 },
};
/** A full backup scans in key order. A segment records up to this many *landmarks*: rows where the scan can resume. */
const LANDMARKS_MAX = 8;

export interface ReadOptions {
  /** The target's region, if it is known. */
  readonly region?: string | undefined;
  readonly limits?: SegmentLimits | undefined;
  /** Called for each row of a key that has been in a transaction. */
  readonly onTransacted: () => void;
  /**
   * Called before each page is read and each segment is written.
   * @throws to abort the copy
   */
  readonly ensureMayContinue: () => void;
}

/** A segment that was read from the store, with the position and time of its last page. */
export interface ReadSegment extends Omit<PageToCopy, 'rows'> {
  readonly segment: SegmentWriter;
  readonly landmarks: readonly Sequence[];
  /** The namespaces whose rows were left out. */
  readonly omitted: ReadonlySet<NamespaceId>;
  /** The id of the cut (a snapshot that is consistent across stores) at which the segment ends, if any. */
  readonly cut?: string | undefined;
}

/** Reads pages until a segment is full or the store has no more rows. In the latter case the segment ends with the `summary`. */
export async function readSegment(
  context: Dependencies,
  pages: AsyncGenerator<PageToCopy, never>,
  summary: (() => StoreSummary) | undefined,
  { region, limits = SEGMENT_LIMITS, ensureMayContinue, onTransacted }: ReadOptions,
): Promise<ReadSegment> {
  const pageEnds: Sequence[] = [];
  const omitted = new Set<NamespaceId>();
  for (let segment: SegmentWriter | undefined; ;) {
    ensureMayContinue();
    const { rows, ...page } = (await pages.next()).value;
    segment ??= new SegmentWriter(page.isEnd ? undefined : limits.segmentBytes + limits.page.bytesMax);
    for (const row of rows) {
      const id = namespaceIdOf(row.key);
      if (!belongsInTarget(region, id, context)) {
        omitted.add(id);
        continue;
      }
      segment.add(row);
      if (wasRowInTransaction(row.record)) onTransacted();
    }
    const lastRow = rows.at(-1);
    if (lastRow) pageEnds.push(lastRow.sequence);
    if (!page.isEnd && segment.bytes < limits.segmentBytes) continue;
    if (page.isEnd && summary) segment.addSummary(summary());
    // Adjacent keys often change together, so the landmarks are spread over the segment.
    const step = Math.ceil(pageEnds.length / LANDMARKS_MAX);
    return { ...page, segment, omitted, landmarks: pageEnds.reverse().filter((_sequence, at) => at % step === 0) };
  }
}

/**
 * Whether the rows of a namespace belong in a backup target in `region`. The catalog's belong in every target. Those of
 * an unknown or deleted namespace belong in none, because it may be resident.
 */
export function belongsInTarget(region: string | undefined, id: NamespaceId, { catalog }: Dependencies): boolean {
  const namespace = catalog.byId(id);
  if (!namespace || namespace === 'dropped') return id === CATALOG_NAMESPACE;
  // A namespace that was dropped or replaced by a restore has much the same data as the live one of its name.
  const live = catalog.get(namespace.name);
  return isBackedUpIn(region, namespace) && (!live?.residency || isBackedUpIn(region, live));
}
