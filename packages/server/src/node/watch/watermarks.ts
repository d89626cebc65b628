import type { Sequence, StoreId } from '@meridian/core/base/ids';
import { invariant } from '@meridian/core/base/invariant';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { EMPTY_VECTOR, type VersionVector } from '@meridian/core/record/causality/version-vector';
import type { Peer, Unstreamed } from '../cluster/peer.ts';
import { PING_MS, UNFLAGGED_MS } from '../runtime/limits.ts';
import { replicasPerRegion } from '../store/catalog/catalog.ts';
import type { NodeContext } from '../store/context.ts';
import { type NamespaceKind, stalenessMsIn } from '../store/freshness/staleness.ts';

type Dependencies = Pick<
  NodeContext,
  'catalog' | 'clock' | 'peers' | 'placement' | 'sleeps' | 'status' | 'store' | 'unstreamed'
>;

/** A report can wait for twice `UNFLAGGED_MS` if the store lags. This keeps more reports than are taken in that time. */
const REPORTS_MAX = (3 * UNFLAGGED_MS) / PING_MS;
/** These are always tracked. Their watermarks hold for fewer regions too, so a new namespace has one at once. */
const EVERYWHERE = {
  eventual: { mode: 'eventual', placement: 'all' },
  strong: { mode: 'strong', placement: 'all' },
} as const;

interface Tracked {
  /** Stands for all namespaces that have this mode and these regions. */
  readonly namespace: NamespaceKind;
  /** The sequences that the peers had reported by some recent moments, the oldest first. */
  reports: { readonly atMs: number; readonly sequences: VersionVector }[];
  watermark: VersionVector;
}

/**
 * Finds the *watermark* of this store: for each other store, a sequence up to which this one has all that the other has. A watcher that has
 * read this store to its end can go on at any other store from there.
 *
 * The sequences come from pings. They count once this store has merged all writes that any store had made by a later time. Claims would not
 * do, because a store's index also has the writes of others, and ones that its claims do not cover yet.
 */
export class Watermarks {
  readonly #context: Dependencies;
  #byKind = new Map<string, Tracked>();
  #definitions: number | undefined;
  #storeId: StoreId | undefined;

  constructor(context: Dependencies) {
    this.#context = context;
  }

  of(namespace: Namespace): VersionVector {
    const isOfThisDisk = this.#storeId === this.#context.store.id;
    return (isOfThisDisk && this.#trackedFor(namespace)?.watermark) || EMPTY_VECTOR;
  }

  #trackedFor(namespace: NamespaceKind): Tracked | undefined {
    return this.#byKind.get(this.#kindOf(namespace)) ?? this.#byKind.get(this.#kindOf(EVERYWHERE[namespace.mode]));
  }

  onTick(): void {
    const { catalog, store, status } = this.#context;
    if (this.#definitions !== catalog.fingerprint || this.#storeId !== store.id) this.#trackAll();
    const own = status.mayVote ? this.#context.unstreamed() : { records: true, registers: true };
    for (const tracked of this.#byKind.values()) this.#advance(tracked, own);
  }

  #trackAll(): void {
    const { catalog, store } = this.#context;
    if (this.#storeId !== store.id) this.#byKind.clear();
    this.#definitions = catalog.fingerprint;
    this.#storeId = store.id;
    this.#byKind = new Map(
      [...catalog.all(), ...Object.values(EVERYWHERE)].map((namespace) => [
        this.#kindOf(namespace),
        { reports: [], watermark: EMPTY_VECTOR, ...this.#trackedFor(namespace), namespace },
      ]),
    );
  }

  #kindOf(namespace: NamespaceKind): string {
    const regions = this.#context.placement.layout.regions.filter(({ name }) => replicasPerRegion(namespace, name) > 0);
    return [namespace.mode, ...regions.map(({ name }) => name)].join(' ');
  }

  #advance(tracked: Tracked, own: Unstreamed): void {
    const { peers, clock } = this.#context;
    const { namespace } = tracked;
    const isStrong = namespace.mode === 'strong';
    const isInDoubt = ({ records, registers }: Unstreamed): boolean => records || (isStrong && registers);
    const isOfDoubt = (peer: Peer): boolean => peer.isUp && isInDoubt(peer.unstreamed);
    if (isInDoubt(own) || [...peers.all()].some(isOfDoubt)) {
      tracked.reports = [];
      return;
    }
    const nowMs = clock.monotonicMs();
    const freshAtMs = nowMs - (stalenessMsIn(this.#context, namespace) ?? Number.POSITIVE_INFINITY);
    // A stream carries a chosen value only once it is flagged. A node that takes longer than this for it says so in its pings.
    const marginMs = isStrong ? UNFLAGGED_MS : 0;
    const counted = tracked.reports.findLastIndex(({ atMs }) => atMs + marginMs < freshAtMs);
    const report = tracked.reports[counted];
    invariant(
      !isStrong || !report || report.atMs + UNFLAGGED_MS < nowMs,
      'rule 7 of watch: the watermark of a strong namespace waits until chosen values are flagged',
    );
    tracked.watermark = report?.sequences ?? tracked.watermark;
    const waiting = tracked.reports.slice(counted + 1).slice(-REPORTS_MAX);
    tracked.reports = [...waiting, { atMs: nowMs, sequences: this.#reported(namespace) }];
  }

  #reported(namespace: NamespaceKind): VersionVector {
    const { peers } = this.#context;
    const sequences = new Map<StoreId, Sequence>();
    for (const [name] of peers.otherStores()) {
      const peer = peers.ofStore(name);
      if (peer?.storeId && peer.isBootstrapped && replicasPerRegion(namespace, peer.region) > 0)
        sequences.set(peer.storeId, peer.sequence);
    }
    return sequences;
  }
}
