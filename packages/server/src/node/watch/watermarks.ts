import type { Sequence, StoreId, StoreName } from '@meridian/core/base/ids';
import { invariant } from '@meridian/core/base/invariant';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { storesSharingReplicasWith } from '@meridian/core/cluster/placement/sources';
import { EMPTY_VECTOR, type VersionVector } from '@meridian/core/record/causality/version-vector';
import type { Peer, Unstreamed } from '../cluster/peer.ts';
import { CHOSEN_VALUE_DELAY_MS_MAX, PING_MS } from '../runtime/limits.ts';
import { replicasPerRegion } from '../store/catalog/catalog.ts';
import type { NodeContext } from '../store/context.ts';
import { isWrittenByReplicasOnly, namespaceStalenessMs } from '../store/freshness/staleness.ts';

type Dependencies = Pick<
  NodeContext,
  'bootstrap' | 'catalog' | 'clock' | 'peers' | 'self' | 'sleeps' | 'status' | 'store' | 'unstreamedDifferences'
>;

/**
 * The number of reports to keep, at one per `PING_MS`. A report must be kept until it takes effect (see `Watermarks`).
 * If the store lags, that takes up to twice `CHOSEN_VALUE_DELAY_MS_MAX`, the time that a node may take to flag a strong
 * value as chosen. The factor 3 leaves a margin.
 */
const REPORTS_MAX = (3 * CHOSEN_VALUE_DELAY_MS_MAX) / PING_MS;

/** The sequence numbers that the other stores had reported by a given time. */
interface Report {
  readonly atMs: number;
  readonly sequences: ReadonlyMap<StoreName, readonly [StoreId, Sequence]>;
}

/** The placeholder for a store with which the local store has never been caught up. */
const NO_REPORT: Report = { atMs: Number.NEGATIVE_INFINITY, sequences: new Map() };

/** Tracking state, shared by all namespaces of one mode. */
interface ReportHistory {
  /** The recent reports, oldest first. */
  readonly reports: readonly Report[];
  /** Per writing store S, the newest report such that all of S's writes up to its `atMs` have been merged locally. */
  readonly effectiveReports: ReadonlyMap<StoreName, Report>;
}

const EMPTY_HISTORY: ReportHistory = { reports: [], effectiveReports: new Map() };

/**
 * Computes the *watermark* of the local store: the sequence at which a watcher that has read all of this store could
 * resume in each other store. Say store B reports sequence 500 in a ping at 12:00. Once the local store has merged
 * every store's writes up to a time after 12:00, it has all that B had of their shared keys at 500. The report then
 * *takes effect*: the watermark for B is 500.
 * Claims would not suffice: B's sequence also counts the writes that B has merged from other stores, and writes that
 * its claims do not cover yet.
 */
export class Watermarks {
  readonly #context: Dependencies;
  #byMode: Record<Namespace['mode'], ReportHistory> = { eventual: EMPTY_HISTORY, strong: EMPTY_HISTORY };
  /** Caches the results of `watermarkFor` until the next tick. */
  readonly #found = new Map<string, VersionVector>();
  /** The local store's id at the last tick. If the id changes, the reports so far are discarded. */
  #storeId: StoreId | undefined;

  constructor(context: Dependencies) {
    this.#context = context;
  }

  /**
   * The watermark for a namespace. `unrelated` names unavailable stores whose writes are not awaited, so the result is
   * valid only for keys that they do not hold.
   */
  watermarkFor(namespace: Namespace, unrelated: readonly StoreName[] = []): VersionVector {
    const { catalog, store } = this.#context;
    if (this.#storeId !== store.id) return EMPTY_VECTOR;
    const cacheKey = `${namespace.id} ${catalog.layout.epoch} ${unrelated.join()}`;
    const watermark = this.#found.get(cacheKey) ?? this.#compute(namespace, unrelated);
    this.#found.set(cacheKey, watermark);
    return watermark;
  }

  #compute(namespace: Namespace, unrelated: readonly StoreName[]): VersionVector {
    const { catalog, peers, self } = this.#context;
    const { effectiveReports } = this.#byMode[namespace.mode];
    // A report has taken effect once that is so for all writers, so the writer that is furthest behind decides.
    const oldestFor = (writers: readonly StoreName[]): Report =>
      oldestOf([self.store, ...writers].map((name) => effectiveReports.get(name) ?? NO_REPORT));
    const otherStores = peers
      .otherStores()
      .flatMap(([name, [node]]) => (node && replicasPerRegion(namespace, node.region) > 0 ? [name] : []));
    // In a strong namespace or during a layout change, any store may write any key, so all stores' writes are needed.
    // Otherwise only the writes of the stores that hold the shared keys are.
    if (!isWrittenByReplicasOnly(this.#context, namespace)) {
      const { sequences } = oldestFor(otherStores);
      return toVector(otherStores.map((name) => sequences.get(name)));
    }
    const ownReplicaLists = catalog
      .replicaListsIn(namespace)
      .filter((list) => list.some(({ store }) => store === self.store));
    const writersWith = (other: StoreName) =>
      storesSharingReplicasWith(ownReplicaLists, other).filter((name) => !unrelated.includes(name));
    return toVector(otherStores.map((name) => oldestFor(writersWith(name)).sequences.get(name)));
  }

  onTick(): void {
    const { clock, store, status } = this.#context;
    // Whether this store has rows that its replication stream omits: `records` during an import or while anti-entropy
    // is due, `registers` while chosen values are flagged late. Both are assumed while the store may not vote.
    const ownUnstreamed = status.mayVote ? this.#context.unstreamedDifferences() : { records: true, registers: true };
    const report = { atMs: clock.monotonicMs(), sequences: this.#reportedSequences() };
    const advanceMode = (mode: Namespace['mode']): ReportHistory =>
      this.#addReport(this.#storeId === store.id ? this.#byMode[mode] : EMPTY_HISTORY, mode, ownUnstreamed, report);
    this.#byMode = { eventual: advanceMode('eventual'), strong: advanceMode('strong') };
    this.#storeId = store.id;
    this.#found.clear();
  }

  /** Adds the `latest` report, and determines for each store which report has taken effect. */
  #addReport(
    { reports, effectiveReports }: ReportHistory,
    mode: Namespace['mode'],
    ownUnstreamed: Unstreamed,
    latest: Report,
  ): ReportHistory {
    const { peers, self } = this.#context;
    const isStrong = mode === 'strong';
    // While any store has rows that its replication streams omit, as during an import, merging the streams does not
    // prove that the local store has everything. The waiting reports are then discarded.
    const hasUnstreamedRows = ({ records, registers }: Unstreamed): boolean => records || (isStrong && registers);
    const peerHasUnstreamedRows = (peer: Peer): boolean => peer.isUp && hasUnstreamedRows(peer.unstreamed);
    if (hasUnstreamedRows(ownUnstreamed) || [...peers.all()].some(peerHasUnstreamedRows))
      return { reports: [], effectiveReports };
    const nowMs = latest.atMs;
    // A strong value is replicated only once its row is flagged as chosen, so allow time for that. A node that takes
    // longer says so in its pings (`unstreamed.registers`).
    const marginMs = isStrong ? CHOSEN_VALUE_DELAY_MS_MAX : 0;
    const mergedReportOf = (name: StoreName): Report => {
      // How far the local store lags behind the writes of store `name`, for a namespace placed in all regions.
      const behindMs = namespaceStalenessMs(this.#context, { mode, placement: 'all' }, [name]);
      const freshAtMs = nowMs - (behindMs ?? Number.POSITIVE_INFINITY);
      const report = reports.findLast(({ atMs }) => atMs + marginMs < freshAtMs);
      invariant(
        !isStrong || !report || report.atMs + CHOSEN_VALUE_DELAY_MS_MAX < nowMs,
        'rule 7 of watch: the watermark of a strong namespace waits until chosen values are flagged',
      );
      // A store that has just joined had made no writes by the time of the earlier reports.
      return report ?? effectiveReports.get(name) ?? oldestOf([...effectiveReports.values()]);
    };
    const names = [self.store, ...peers.otherStores().map(([name]) => name)];
    return {
      reports: [...reports.slice(-REPORTS_MAX), latest],
      effectiveReports: new Map(names.map((name) => [name, mergedReportOf(name)])),
    };
  }

  #reportedSequences(): Report['sequences'] {
    const { peers } = this.#context;
    const sequences = new Map<StoreName, readonly [StoreId, Sequence]>();
    for (const [name] of peers.otherStores()) {
      const peer = peers.bestNodeOfStore(name);
      if (peer?.storeId && peer.isBootstrapped) sequences.set(name, [peer.storeId, peer.sequence]);
    }
    return sequences;
  }
}

function oldestOf(reports: readonly Report[]): Report {
  return reports.reduce((one, other) => (other.atMs < one.atMs ? other : one), reports[0] ?? NO_REPORT);
}

function toVector(entries: readonly (readonly [StoreId, Sequence] | undefined)[]): VersionVector {
  return new Map(entries.filter((entry) => entry !== undefined));
}
