import type { LayoutDefinition } from '@meridian/core/cluster/definitions/layout-definition';
import { DEFAULT_DEFINITION, namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { DEFAULT_NAMESPACE } from '@meridian/core/cluster/placement/namespace';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import type { StoreSummary } from '../../node/backup/segment-summary.ts';
import { lastGapEndSequence, type StorePoint } from '../points/restore-point.ts';

/**
 * What a restore knows about one store's *copy*: a full backup and its increments, stored in files called *segments*.
 *
 * A restore merges the copies of all stores. If one copy has a key and another lacks it, the restore must decide
 * whether the key was deleted and its tombstone removed, or whether the second copy is merely incomplete. This class
 * holds the evidence, which `MergedRows` collects as it reads the segments. Much of it comes from *summaries*. A store
 * appends one to each finished backup, with its claims, its tombstone removals and the disk losses that it knows of.
 */
export class StoreCopy {
  /** The store, the time of the state that was read, and the segments that hold that state. */
  readonly point: StorePoint;
  /** Whether the cluster reported that this disk lost rows. The time of the loss is unknown: the copy may be older. */
  readonly mayLackRows: boolean;
  /** Whether the restore itself found such a loss: the copy lacks a key that the store had and nobody deleted. */
  lacksValues = false;
  /** 0 if the copy is intact. Otherwise the sequence at which its last missing or corrupt segment ends. */
  corruptUpTo: number;
  /** The time of the copy's last restore point before any missing or corrupt segment, or 0. */
  intactUntilMs = 0;
  /** The layout that the store knew. */
  layout: LayoutDefinition | undefined;
  /**
   * The namespaces that the store knew, including dropped ones, but excluding any that a restore was still populating.
   */
  readonly namespaces = new Set([namespaceIdFor(DEFAULT_NAMESPACE, DEFAULT_DEFINITION.generation)]);
  /** The latest valid summary. Copies made by releases up to 0.6.0 have none. */
  summary: StoreSummary | undefined;
  /**
   * The copy's first summary from a time when the store was bootstrapped. Only the tombstones that the store had
   * removed by then can be missing from the copy. A tombstone that was removed afterwards stays in its segment.
   */
  firstSummary: (StoreSummary & { readonly atMs: number }) | undefined;
  /**
   * For a copy without a summary, what `earlier-releases.ts` could infer. `reached` covers the writes that the store
   * had received. `sinceMs` is when its current disk was first backed up, or 0 if it has had no other disk.
   */
  inferredSummary: { readonly reached: VersionVector; readonly sinceMs: number } | undefined;

  constructor(point: StorePoint, mayLackRows = false) {
    this.mayLackRows = mayLackRows;
    this.point = point;
    this.corruptUpTo = lastGapEndSequence(point);
  }

  onSummary(summary: StoreSummary, atMs: number): void {
    if (summary.isBootstrapped) this.firstSummary ??= { ...summary, atMs };
    // A store keeps its rows during a second bootstrap, so the last summary from before that bootstrap remains valid.
    if (summary.isBootstrapped || !this.firstSummary) this.summary = summary;
  }

  get isBootstrapped(): boolean {
    return this.summary?.isBootstrapped ?? true;
  }

  /** Whether the copy has all keys of its store. */
  get isComplete(): boolean {
    return this.corruptUpTo === 0 && this.isBootstrapped;
  }

  /** Whether a layout change is in progress, or its phase counter (`epoch`) has risen since the copy began. */
  get spansLayoutChange(): boolean {
    const { epoch = 0, phase = 'stable' } = this.layout?.running ?? {};
    return phase !== 'stable' || epoch !== this.point.segments[0]?.epoch;
  }

  /** When the full backup started. That time also serves as the copy's number, in each segment's field `copy`. */
  get beganAtMs(): number {
    return this.point.segments[0]?.copy ?? this.point.atMs;
  }
}
