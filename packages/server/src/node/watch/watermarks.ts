// A watcher reads one store's rows in sequence order. Each store numbers its rows differently, so to move to another
// store, the watcher needs a position in that store's order. The local store's *watermark* provides one for each other
// store: 500 for store B means that, for their shared keys, the local store has all of B's rows up to sequence 500.
//
// Claims cannot provide this: they cover only B's own writes, while B's sequence also numbers the rows that B merged
// from other stores. So the watermark is derived from time:
// 1. Each tick saves a *report*: the sequences from the other stores' latest pings. Say that at 12:00, B is at 500.
// 2. B's rows up to 500 can only contain writes that some store, their *writer*, made before 12:00.
// 3. Once the local store has merged all writers' writes up to 12:00, the report *takes effect*: B's entry becomes 500.
// See rules 6 and 7 in docs/internals/watch.md.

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
 * The number of reports to keep, at one per `PING_MS`. A report must be kept until it takes effect. In a strong
 * namespace, that can take twice `CHOSEN_VALUE_DELAY_MS_MAX` if the store lags. The factor 3 leaves a margin.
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
  /** Per writer, the newest report such that the local store has merged all its writes from before that report. */
  readonly effectiveReports: ReadonlyMap<StoreName, Report>;
}

const EMPTY_HISTORY: ReportHistory = { reports: [], effectiveReports: new Map() };

/** Collects the reports, and computes the local store's watermark from them. */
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
   * The watermark for a namespace. An unavailable writer keeps the watermark from advancing. So a watcher can list in
   * `unrelated` the unavailable stores that hold none of its keys. The result is then valid only for its keys.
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
    // A report takes effect only when the writes of all writers are merged, so the writer furthest behind decides.
    const oldestFor = (writers: readonly StoreName[]): Report =>
      oldestOf([self.store, ...writers].map((name) => effectiveReports.get(name) ?? NO_REPORT));
    const otherStores = peers
      .otherStores()
      .flatMap(([name, [node]]) => (node && replicasPerRegion(namespace, node.region) > 0 ? [name] : []));
    // In a strong namespace or during a layout change, any store may write any key. Otherwise, the writers
    // that matter for store B are the replicas of the keys that B shares with the local store.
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
    // A store that may not vote, as during its bootstrap, is assumed to have unstreamed rows (see `#addReport`).
    const ownUnstreamed = status.mayVote ? this.#context.unstreamedDifferences() : { records: true, registers: true };
    const report = { atMs: clock.monotonicMs(), sequences: this.#reportedSequences() };
    const advanceMode = (mode: Namespace['mode']): ReportHistory =>
      this.#addReport(this.#storeId === store.id ? this.#byMode[mode] : EMPTY_HISTORY, mode, ownUnstreamed, report);
    this.#byMode = { eventual: advanceMode('eventual'), strong: advanceMode('strong') };
    this.#storeId = store.id;
    this.#found.clear();
  }

  /** Adds the `latest` report, and updates the effective report of each writer. */
  #addReport(
    { reports, effectiveReports }: ReportHistory,
    mode: Namespace['mode'],
    ownUnstreamed: Unstreamed,
    latest: Report,
  ): ReportHistory {
    const { peers, self } = this.#context;
    const isStrong = mode === 'strong';
    // *Unstreamed* rows are rows that replication does not deliver, such as the `records` of an import. While any store
    // has some, being caught up with replication does not prove that the local store has everything. So the reports
    // that have not taken effect are discarded.
    const hasUnstreamedRows = ({ records, registers }: Unstreamed): boolean => records || (isStrong && registers);
    const peerHasUnstreamedRows = (peer: Peer): boolean => peer.isUp && hasUnstreamedRows(peer.unstreamed);
    if (hasUnstreamedRows(ownUnstreamed) || [...peers.all()].some(peerHasUnstreamedRows))
      return { reports: [], effectiveReports };
    const nowMs = latest.atMs;
    // After Paxos has chosen a value, replication sends it only once its row is flagged as chosen. The margin allows
    // for that delay. A node that exceeds the margin reports unstreamed `registers`.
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
      // If no kept report is old enough, the writer's effective report stays. A store that has just joined has none.
      // It had written nothing at the time of the earlier reports, so it starts with the oldest effective report.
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
