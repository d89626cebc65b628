// Chooses the replicas that a watcher reads next. `WatcherCatchUp` asks before it fetches pages (batches of changes).
// A watcher reads each key from one replica, its *source*. A *view* is one choice of sources for a namespace, and a
// *detour* is a view whose sources are not the nearest replicas. To *move* to another view, a watcher needs a
// *watermark* from its current sources: for each other store, a sequence up to which the watcher already has that
// store's data. Without one it is *reset*, and must receive the full state again.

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

/**
 * Decides when a watcher moves to other source stores, and to which. A move consumes the watcher's watermark,
 * and a store that has just restarted cannot provide a new one. In a rolling restart, a watcher that always
 * read the nearest stores would therefore be reset when the next node stops.
 */
export class Moves {
  readonly #views: Views;
  readonly #pages: PageFetcher;
  /** Watchers share the probes, which are discarded together with the detours chosen from their results. */
  readonly #probes = new WeakMap<Detours, Map<StoreId, Probe>>();

  constructor(views: Views, pages: PageFetcher) {
    this.#views = views;
    this.#pages = pages;
  }

  /**
   * The view that a watcher reads next. `formerView` is the one that it last read on this node, if any. A promise means
   * that stores are being probed: call again once it settles.
   * @throws NAMESPACE_NOT_FOUND, REPLICA_UNAVAILABLE
   */
  chooseNextView(
    name: string,
    scope: WatchScope,
    checkpoint: Checkpoint,
    formerView?: NamespaceView,
  ): ScopedView | Promise<unknown> {
    // What switching to a view would do to the watcher: it `stays` at its read positions, `moves`, or gets a `reset`.
    // `checkpoint` is the content of its cursor, and `focus` is set if all its keys are in one partition.
    const actionFor = ({ view, focus }: ScopedView) => cursorActionFor(checkpoint, view, focus).kind;
    const nearest = this.#views.nearestView(name, scope);
    const nearestAction = actionFor(nearest);
    // `detours` describes the stores that a detour may use. It is `undefined` if no detour is needed or allowed.
    const detours = nearestAction === 'stays' ? undefined : this.#views.allowedDetours(name);
    if (!detours) return nearest;
    const usableStoresExcept = (ids: readonly StoreId[]) => detours.usableStores.filter((id) => !ids.includes(id));
    // Look for a detour on which the watcher keeps its sources. Normally these are the sources of `formerView`.
    // A watcher that arrives from another node has only its cursor, which names, say, store A. If this node's nearest
    // store B would reset the watcher, it stays with A, provided that this node assigns A the same partitions. Only
    // strong namespaces try this: in an eventual namespace, a store gets a watermark within seconds unless it lags.
    const triesCursorSources = !formerView && nearestAction === 'reset' && nearest.view.definition.mode === 'strong';
    const formerSourcesView = triesCursorSources
      ? this.#views.viewAvoidingStores(name, scope, usableStoresExcept([...checkpoint.offsets.keys()]))
      : formerView && this.#views.viewKeepingSources(formerView, scope);
    const unchangedView = formerSourcesView && actionFor(formerSourcesView) === 'stays' ? formerSourcesView : undefined;
    if (nearestAction === 'reset') return unchangedView ?? nearest;
    // Do not move voluntarily while stores are still coming and going.
    if (unchangedView && !detours.isMembershipStable) return unchangedView;

    // Prefer *safe* sources: those that have not failed a probe, so that the watcher can move again later.
    const probes = this.#probes.get(detours) ?? new Map<StoreId, Probe>();
    this.#probes.set(detours, probes);
    const storesWith = (outcome: Probe['outcome']) =>
      [...probes].flatMap(([id, probe]) => (probe.outcome === outcome ? id : []));
    const unsafeStores = [...storesWith('no watermark'), ...storesWith('no response')];
    const isSafe = ({ view }: ScopedView) => !view.sources.some((id) => unsafeStores.includes(id));
    if (unchangedView && !isSafe(nearest)) return unchangedView;
    const safest = isSafe(nearest) ? nearest : this.#views.viewAvoidingStores(name, scope, unsafeStores);
    // If there are no safe sources, the watcher cannot move again, whichever stores it picks. So pick those that have
    // no watermark: they have just restarted, and are the least likely to stop next.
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
