import type { LayoutDefinition } from '@meridian/core/cluster/definitions/layout-definition';
import { DEFAULT_DEFINITION, namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { DEFAULT_NAMESPACE } from '@meridian/core/cluster/placement/namespace';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import type { StoreSummary } from '../../node/backup/segment-summary.ts';
import { lastGapEndSequence, type StorePoint } from '../points/restore-point.ts';

/**
 * What a restore has learned by reading one store's backup (its *copy*): a full backup and its increments. `MergedRows`
 * fills it in. The restore uses it to decide whether a key that the copy lacks was deleted, or is merely missing.
 */
export class StoreCopy {
  /** The store, the time of the state that was read, and the backup objects (`segments`) that hold that state. */
  readonly point: StorePoint;
  /** Whether the cluster has detected that this disk lost rows. It is unknown when, so the copy may predate that. */
  readonly mayLackRows: boolean;
  /** Whether the other copies show that this copy lacks live values which its store had merged. */
  lacksValues = false;
  /** 0 if the copy is intact. Otherwise the sequence at which its last missing or corrupt object ends. */
  corruptUpTo: number;
  /** The time of the copy's last restore point before any missing or corrupt object, or 0. */
  intactUntilMs = 0;
  /** The layout that the store knew. */
  layout: LayoutDefinition | undefined;
  /**
   * The namespaces that the store knew, including dropped ones, but excluding any that a restore was still populating.
   */
  readonly namespaces = new Set([namespaceIdFor(DEFAULT_NAMESPACE, DEFAULT_DEFINITION.generation)]);
  /** The store's record of its claims, tombstone removals and known disk losses. Releases up to 0.6.0 wrote none. */
  summary: StoreSummary | undefined;
  /**
   * The first summary that the store wrote once bootstrapped. Tombstones that it removed later are still in the copy.
   */
  firstSummary: (StoreSummary & { readonly atMs: number }) | undefined;
  /**
   * A substitute for a missing summary. `reached` is the last write per origin store that this store has had. `sinceMs`
   * is when its current disk was first backed up, or 0 if it has had no other disk.
   */
  inferredSummary: { readonly reached: VersionVector; readonly sinceMs: number } | undefined;

  constructor(point: StorePoint, mayLackRows = false) {
    this.mayLackRows = mayLackRows;
    this.point = point;
    this.corruptUpTo = lastGapEndSequence(point);
  }

  onSummary(summary: StoreSummary, atMs: number): void {
    if (summary.isBootstrapped) this.firstSummary ??= { ...summary, atMs };
    // A store keeps its rows while it repeats its bootstrap, so its last summary from before that remains valid.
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

  /** When the full backup started. Each of its objects (`segments`) has that time in `copy`. */
  get beganAtMs(): number {
    return this.point.segments[0]?.copy ?? this.point.atMs;
  }
}
