import type { StoreName } from '@meridian/core/base/ids';
import type { SegmentName } from '@meridian/core/protocol/backup-names';
import type { Call } from '@meridian/core/protocol/calls';
import type { ClusterView, NodeContext } from '../store/context.ts';
import { filterStrongNamespaces, storesCoverNamespaces } from './enough-stores.ts';

type Dependencies = ClusterView & Pick<NodeContext, 'calls'>;

// A *cut* is a backup snapshot that is consistent across stores (see `snapshots.ts`). Each store uploads its own *part*
// of a cut to the *target* (a directory or bucket), and then reports that to the other stores, in a `cut` call with the
// step `stored`.

/** Precedes the cut's id in that step. */
const ID_PREFIX = '+';
/** How many recent cuts are remembered. */
const CUTS_MAX = 16;
const CALL_MS = 1_000;
/** A cut's id starts with its timestamp. */
const TIME_DIGITS = 13;

interface StoredCut {
  /** The stores whose part of the cut is in the target. */
  readonly stores: Set<StoreName>;
  /** When this store was read for the cut. If it was not read, the cut's start time, taken from its id. */
  atMs: number;
  /** Whether `stores` hold a majority of the replicas of every strong key, so that a restore can use the cut. */
  isUsable: boolean;
}

/**
 * Tracks which of the recent cuts in one target a restore can use. For each key of every strong namespace, a
 * majority of the replicas must have uploaded their parts. Making a cut is not enough, because its parts are uploaded
 * afterwards. So each store notifies the others once its part is uploaded.
 */
export class StoredCuts {
  readonly #context: Dependencies;
  readonly #targetName: string;
  readonly #cuts = new Map<string, StoredCut>();
  /** The id of the last cut of which this store has uploaded its part. */
  #lastUploadedCutId: string | undefined;
  #runningNotifications = 0;
  /** The time of the latest usable cut, or a later time if no newer cut is needed (see `restorableAtMs`). */
  #usableAtMs: number | null = null;

  constructor(context: Dependencies, targetName: string) {
    this.#context = context;
    this.#targetName = targetName;
  }

  get isNotifying(): boolean {
    return this.#runningNotifications > 0;
  }

  /**
   * The latest time up to which this store's keys can be restored, or `null` if none is known. The target has all of
   * the store's writes up to `completeAtMs`, and `last` is its newest backup file. Call this whenever either changes.
   * `needsCut` is false if the cluster has had no transactions, or has only one store.
   */
  restorableAtMs(completeAtMs: number | null, last: SegmentName | undefined, needsCut: boolean): number | null {
    // A store that has not changed since a usable cut needs no later cut.
    if (!needsCut || (last?.cut && this.#cuts.get(last.cut)?.isUsable)) this.#usableAtMs = completeAtMs;
    return this.#usableAtMs === null || completeAtMs === null ? null : Math.min(this.#usableAtMs, completeAtMs);
  }

  /**
   * If the given segment (the last uploaded backup file) ends at a cut, records this store's part and notifies the
   * peers. Call it after the upload, and again periodically, because messages can be lost.
   */
  onSegmentUploaded({ cut, atMs }: SegmentName): void {
    const isNew = cut !== this.#lastUploadedCutId;
    if (cut === undefined || (!isNew && (this.isNotifying || this.#cuts.get(cut)?.isUsable))) return;
    this.#lastUploadedCutId = cut;
    this.#add(cut, this.#context.self.store, atMs);
    this.#runningNotifications += 1;
    void this.#notifyPeers(cut).finally(() => {
      this.#runningNotifications -= 1;
    });
  }

  /** Forgets all cuts. Call it if the target has no complete backup of this store. */
  clear(): void {
    this.#cuts.clear();
    this.#usableAtMs = null;
  }

  /** Records that the target has another store's part of a cut. Returns whether it also has this store's part. */
  onPeerStored(store: StoreName, prefixedId: string): boolean {
    return this.#add(prefixedId.slice(ID_PREFIX.length), store).stores.has(this.#context.self.store);
  }

  #add(id: string, store: StoreName, atMs?: number): StoredCut {
    const cut = this.#cuts.get(id) ?? { stores: new Set(), atMs: Number(id.slice(0, TIME_DIGITS)), isUsable: false };
    this.#cuts.set(id, cut);
    for (const old of [...this.#cuts.keys()].slice(0, -CUTS_MAX)) this.#cuts.delete(old);
    cut.stores.add(store);
    cut.atMs = atMs ?? cut.atMs;
    cut.isUsable ||= storesCoverNamespaces(
      filterStrongNamespaces(this.#context.catalog.retainedNamespaces()),
      cut.stores,
      this.#context,
    );
    if (cut.isUsable) this.#usableAtMs = Math.max(this.#usableAtMs ?? 0, cut.atMs);
    return cut;
  }

  async #notifyPeers(id: string): Promise<void> {
    const { peers, calls } = this.#context;
    const live = [...peers.all()].filter((peer) => peers.isLive(peer) && !peers.isRetired(peer));
    const call: Call<'cut'> = { kind: 'cut', step: 'stored', target: this.#targetName, id: ID_PREFIX + id };
    await Promise.allSettled(
      live.map(async ({ node, storeName }) => {
        // `'cut'` is the request id that appears in the logs.
        const { isDone: peerHasUploaded } = await calls.call(node, 'cut', CALL_MS, call);
        if (peerHasUploaded) this.#add(id, storeName);
      }),
    );
  }
}
