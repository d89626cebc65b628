import type { Sequence, StoreId, StoreName } from '@meridian/core/base/ids';
import { invariant } from '@meridian/core/base/invariant';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { storesSharingReplicasWith } from '@meridian/core/cluster/placement/sources';
import { EMPTY_VECTOR, type VersionVector } from '@meridian/core/record/causality/version-vector';
import type { Peer, Unstreamed } from '../cluster/peer.ts';
import { PING_MS, UNFLAGGED_MS } from '../runtime/limits.ts';
import { replicasPerRegion } from '../store/catalog/catalog.ts';
import type { NodeContext } from '../store/context.ts';
import { isWrittenByReplicasOnly, stalenessMsIn } from '../store/freshness/staleness.ts';

type Dependencies = Pick<
  NodeContext,
  'bootstrap' | 'catalog' | 'clock' | 'peers' | 'self' | 'sleeps' | 'status' | 'store' | 'unstreamed'
>;

/**
 * The number of reports to keep. `UNFLAGGED_MS` is the time that a node may take to flag a strong value as chosen.
 * If the store lags, a report takes up to twice that time to take effect, and must be kept until then.
 */
const REPORTS_MAX = (3 * UNFLAGGED_MS) / PING_MS;

/** The sequence numbers that the other stores had reported by a given time. */
interface Report {
  readonly atMs: number;
  readonly sequences: ReadonlyMap<StoreName, readonly [StoreId, Sequence]>;
}

/** The placeholder for a store with which the local store has never been caught up. */
const NO_REPORT: Report = { atMs: Number.NEGATIVE_INFINITY, sequences: new Map() };

/** Tracking state, shared by all namespaces of one mode. */
interface Tracked {
  /** The recent reports, oldest first. */
  readonly reports: readonly Report[];
  /** Per store, the latest report such that the local store has all writes which that store had made by the report's time. */
  readonly counted: ReadonlyMap<StoreName, Report>;
}

const UNTRACKED: Tracked = { reports: [], counted: new Map() };

/**
 * Computes the *watermark* of the local store: for each other store, a sequence number up to which the
 * local store has everything that the other store has of their shared keys. A watcher that has read the
 * local store to its end can resume from there at any other store.
 * The sequence numbers come from pings. They take effect once the local store has merged all writes to
 * those keys that any store had made by a later time.
 * Claims would not suffice, because a store's index also contains other stores' writes, and writes that its claims do not cover yet.
 */
export class Watermarks {
  readonly #context: Dependencies;
  #byMode: Record<Namespace['mode'], Tracked> = { eventual: UNTRACKED, strong: UNTRACKED };
  /** Caches the results of `of` until the next tick. */
  readonly #found = new Map<string, VersionVector>();
  #storeId: StoreId | undefined;

  constructor(context: Dependencies) {
    this.#context = context;
  }

  /** With `unrelated`, the watermark is valid only for keys that none of those stores holds. */
  of(namespace: Namespace, unrelated: readonly StoreName[] = []): VersionVector {
    const { catalog, store } = this.#context;
    if (this.#storeId !== store.id) return EMPTY_VECTOR;
    const cacheKey = `${namespace.id} ${catalog.layout.epoch} ${unrelated.join()}`;
    const watermark = this.#found.get(cacheKey) ?? this.#find(namespace, unrelated);
    this.#found.set(cacheKey, watermark);
    return watermark;
  }

  #find(namespace: Namespace, unrelated: readonly StoreName[]): VersionVector {
    const { catalog, peers, self } = this.#context;
    const { counted } = this.#byMode[namespace.mode];
    const oldestFor = (writers: readonly StoreName[]): Report =>
      oldestOf([self.store, ...writers].map((name) => counted.get(name) ?? NO_REPORT));
    const others = peers
      .otherStores()
      .flatMap(([name, [node]]) => (node && replicasPerRegion(namespace, node.region) > 0 ? [name] : []));
    // In a strong namespace or during a layout change, any store may write any key, so all stores' writes are needed.
    // Otherwise only the writes of the stores that hold the shared keys are.
    if (!isWrittenByReplicasOnly(this.#context, namespace)) {
      const { sequences } = oldestFor(others);
      return vectorIn(others.map((name) => sequences.get(name)));
    }
    const own = catalog.replicaListsIn(namespace).filter((list) => list.some(({ store }) => store === self.store));
    const writersWith = (other: StoreName) =>
      storesSharingReplicasWith(own, other).filter((name) => !unrelated.includes(name));
    return vectorIn(others.map((name) => oldestFor(writersWith(name)).sequences.get(name)));
  }

  onTick(): void {
    const { clock, store, status } = this.#context;
    const own = status.mayVote ? this.#context.unstreamed() : { records: true, registers: true };
    const report = { atMs: clock.monotonicMs(), sequences: this.#reported() };
    const advanced = (mode: Namespace['mode']): Tracked =>
      this.#advanced(this.#storeId === store.id ? this.#byMode[mode] : UNTRACKED, mode, own, report);
    this.#byMode = { eventual: advanced('eventual'), strong: advanced('strong') };
    this.#storeId = store.id;
    this.#found.clear();
  }

  /** Adds the `latest` report, and determines for each store which report has taken effect. */
  #advanced({ reports, counted }: Tracked, mode: Namespace['mode'], own: Unstreamed, latest: Report): Tracked {
    const { peers, self } = this.#context;
    const isStrong = mode === 'strong';
    // While any store has rows that its replication streams omit, as during an import, merging the streams does not
    // prove that the local store has everything. The waiting reports are then discarded.
    const hasUnstreamedRows = ({ records, registers }: Unstreamed): boolean => records || (isStrong && registers);
    const peerHasUnstreamedRows = (peer: Peer): boolean => peer.isUp && hasUnstreamedRows(peer.unstreamed);
    if (hasUnstreamedRows(own) || [...peers.all()].some(peerHasUnstreamedRows)) return { reports: [], counted };
    const nowMs = latest.atMs;
    // A stream carries a chosen value only once it is flagged. A node that takes longer than this to flag
    // values reports that in its pings.
    const marginMs = isStrong ? UNFLAGGED_MS : 0;
    const countedFor = (name: StoreName): Report => {
      const behindMs = stalenessMsIn(this.#context, { mode, placement: 'all' }, [name]);
      const freshAtMs = nowMs - (behindMs ?? Number.POSITIVE_INFINITY);
      const report = reports.findLast(({ atMs }) => atMs + marginMs < freshAtMs);
      invariant(
        !isStrong || !report || report.atMs + UNFLAGGED_MS < nowMs,
        'rule 7 of watch: the watermark of a strong namespace waits until chosen values are flagged',
      );
      // A store that has just joined had made no writes by the time of the earlier reports.
      return report ?? counted.get(name) ?? oldestOf([...counted.values()]);
    };
    const names = [self.store, ...peers.otherStores().map(([name]) => name)];
    return {
      reports: [...reports.slice(-REPORTS_MAX), latest],
      counted: new Map(names.map((name) => [name, countedFor(name)])),
    };
  }

  #reported(): Report['sequences'] {
    const { peers } = this.#context;
    const sequences = new Map<StoreName, readonly [StoreId, Sequence]>();
    for (const [name] of peers.otherStores()) {
      const peer = peers.ofStore(name);
      if (peer?.storeId && peer.isBootstrapped) sequences.set(name, [peer.storeId, peer.sequence]);
    }
    return sequences;
  }
}

function oldestOf(reports: readonly Report[]): Report {
  return reports.reduce((one, other) => (other.atMs < one.atMs ? other : one), reports[0] ?? NO_REPORT);
}

function vectorIn(entries: readonly (readonly [StoreId, Sequence] | undefined)[]): VersionVector {
  return new Map(entries.filter((entry) => entry !== undefined));
}
