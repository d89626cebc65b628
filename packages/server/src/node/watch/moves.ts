// Chooses the replicas that a watcher reads, so that a rolling restart does not make it start over (rule 12 of
// docs/internals/watch.md).
//
// A watcher reads each key from one replica, the key's *source*. A *view* is the choice of sources for a namespace. To
// *move* to other sources, the watcher needs a *watermark*: for each other store, the sequence at which it can resume
// there. A watcher that must move without a watermark is *reset*, and receives the full state again.
//
// A watermark is good for one move. The next must come from the new sources, and a store that has just restarted cannot
// provide one. Say the nearest store, A, restarts, and the watcher moves to B. If it moved back as soon as A is up, it
// would have no watermark, and its next move would be a reset. So it stays with B for a while. Such a view, whose
// sources are not the nearest replicas, is a *detour*.

import type { StoreId } from '@meridian/core/base/ids';
import { type Checkpoint, cursorActionFor } from '@meridian/core/replication/watch/checkpoint';
import type { WatchScope } from '@meridian/core/replication/watch/scope';
import { toWantedKeys } from './page.ts';
import type { PageFetcher } from './pages.ts';
import type { Detours, NamespaceView, ScopedView, Views } from './views.ts';

/** Matches no key, because keys are never empty. A page for this scope has a watermark and no rows. */
const NO_KEYS = toWantedKeys([{ text: '', isPrefix: false }]);

/** A test of whether a store currently provides a watermark. `outcome` is unset while the test runs. */
interface Probe {
  outcome?: 'watermark' | 'no watermark' | 'no response';
  readonly ended: Promise<void>;
}

/** Decides when a watcher moves, and to which stores. */
export class Moves {
  readonly #views: Views;
  readonly #pages: PageFetcher;
  /** The probes of each namespace, shared by its watchers. They expire when `Views` replaces the `Detours` object. */
  readonly #probes = new WeakMap<Detours, Map<StoreId, Probe>>();

  constructor(views: Views, pages: PageFetcher) {
    this.#views = views;
    this.#pages = pages;
  }

  /**
   * The view that a watcher of the namespace `name` reads next. `checkpoint` is the content of its cursor, and
   * `formerView` the view that it last read on this node, if any. A promise means that stores are being probed: call
   * again once it settles.
   * @throws NAMESPACE_NOT_FOUND, REPLICA_UNAVAILABLE
   */
  chooseNextView(
    name: string,
    scope: WatchScope,
    checkpoint: Checkpoint,
    formerView?: NamespaceView,
  ): ScopedView | Promise<unknown> {
    // What a view would mean for the watcher: it `stays` at its read positions, `moves`, or gets a `reset`.
    const actionFor = ({ view, focus }: ScopedView) => cursorActionFor(checkpoint, view, focus).kind;
    const nearest = this.#views.nearestView(name, scope);
    const nearestAction = actionFor(nearest);
    // Take the nearest view if the watcher reads it already, or if detours are not allowed now, as in a layout change.
    const detours = nearestAction === 'stays' ? undefined : this.#views.allowedDetours(name);
    if (!detours) return nearest;
    const usableStoresExcept = (ids: readonly StoreId[]) => detours.usableStores.filter((id) => !ids.includes(id));
    // Look for `unchangedView`, in which the watcher keeps its sources. A watcher that arrives from another node has no
    // `formerView`, so try the sources named in its cursor, if that may avoid a reset. Only strong namespaces do this:
    // in an eventual namespace, a store has a watermark within seconds unless it lags.
    const triesCursorSources = !formerView && nearestAction === 'reset' && nearest.view.definition.mode === 'strong';
    const formerSourcesView = triesCursorSources
      ? this.#views.viewAvoidingStores(name, scope, usableStoresExcept([...checkpoint.offsets.keys()]))
      : formerView && this.#views.viewKeepingSources(formerView, scope);
    const unchangedView = formerSourcesView && actionFor(formerSourcesView) === 'stays' ? formerSourcesView : undefined;
    if (nearestAction === 'reset') return unchangedView ?? nearest;
    // Do not move voluntarily while stores are still coming and going.
    if (unchangedView && !detours.isMembershipStable) return unchangedView;

    // Prefer sources from which the watcher can move again later. A store counts as *safe* until it fails a probe. The
    // order of preference is: the nearest sources if they are safe, the unchanged ones, and then the nearest safe ones.
    const probes = this.#probes.get(detours) ?? new Map<StoreId, Probe>();
    this.#probes.set(detours, probes);
    const storesWith = (outcome: Probe['outcome']) =>
      [...probes].flatMap(([id, probe]) => (probe.outcome === outcome ? id : []));
    const unsafeStores = [...storesWith('no watermark'), ...storesWith('no response')];
    const isSafe = ({ view }: ScopedView) => !view.sources.some((id) => unsafeStores.includes(id));
    if (unchangedView && !isSafe(nearest)) return unchangedView;
    const safest = isSafe(nearest) ? nearest : this.#views.viewAvoidingStores(name, scope, unsafeStores);
    // If some partition has no safe replica, the next move will be a reset anyway. To put it off, pick the stores
    // without a watermark: they have just restarted, and are the least likely to stop next.
    const target = isSafe(safest)
      ? safest
      : this.#views.viewAvoidingStores(name, scope, usableStoresExcept(storesWith('no watermark')));
    const runningProbes = target.view.sources.flatMap((id) => {
      const probe = probes.get(id) ?? this.#probe(target.view, id, detours.usableStores);
      probes.set(id, probe);
      return probe.outcome ? [] : probe.ended;
    });
    if (runningProbes.length > 0) return Promise.all(runningProbes);
    return actionFor(target) === 'reset' ? nearest : target;
  }

  /** Checks whether a store's watermark would let a watcher move on to any of the usable stores. */
  #probe(view: NamespaceView, source: StoreId, usable: readonly StoreId[]): Probe {
    const ask = async (): Promise<void> => {
      // Fetching from `null` returns only the store's current position (`to`). The page from there has the watermark.
      const currentOffsetPage = await this.#pages.fetch(view, source, NO_KEYS, null);
      const page = currentOffsetPage && (await this.#pages.fetch(view, source, NO_KEYS, currentOffsetPage.to));
      if (!page) probe.outcome = 'no response';
      else probe.outcome = usable.every((id) => id === source || page.watermark.has(id)) ? 'watermark' : 'no watermark';
    };
    const probe: Probe = { ended: ask() };
    return probe;
  }
}
