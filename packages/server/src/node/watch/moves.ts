import type { StoreId } from '@meridian/core/base/ids';
import { type Checkpoint, cursorActionFor } from '@meridian/core/replication/watch/checkpoint';
import type { WatchScope } from '@meridian/core/replication/watch/scope';
import { keysIn } from './page.ts';
import type { Pages } from './pages.ts';
import type { Detours, NamespaceView, ScopedView, Views } from './views.ts';

/** Matches no key, because keys are never empty. A page for this scope has a watermark and no rows. */
const NO_KEYS = keysIn([{ text: '', isPrefix: false }]);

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
  readonly #pages: Pages;
  /** Watchers share the probes, which are discarded together with the detours chosen from their results. */
  readonly #probes = new WeakMap<Detours, Map<StoreId, Probe>>();

  constructor(views: Views, pages: Pages) {
    this.#views = views;
    this.#pages = pages;
  }

  /**
   * The view that a watcher reads next, after `former` on this node. A promise means that stores are
   * being probed: call again once it settles.
   * @throws NAMESPACE_NOT_FOUND, REPLICA_UNAVAILABLE
   */
  next(name: string, scope: WatchScope, checkpoint: Checkpoint, former?: NamespaceView): ScopedView | Promise<unknown> {
    const stepTo = ({ view, focus }: ScopedView) => cursorActionFor(checkpoint, view, focus).kind;
    const nearest = this.#views.of(name, scope);
    const step = stepTo(nearest);
    const detours = step === 'stays' ? undefined : this.#views.detoursIn(name);
    if (!detours) return nearest;
    const allBut = (ids: readonly StoreId[]) => detours.usable.filter((id) => !ids.includes(id));
    // A watcher from another node resumes at the sources in its cursor, if this node assigns them the same partitions. This does
    // not apply to an eventual namespace, where a store gets a watermark within seconds unless it lags.
    const resumes = !former && step === 'reset' && nearest.view.of.mode === 'strong';
    const kept = resumes
      ? this.#views.avoiding(name, scope, allBut([...checkpoint.offsets.keys()]))
      : former && this.#views.keeping(former, scope);
    const staying = kept && stepTo(kept) === 'stays' ? kept : undefined;
    if (step === 'reset') return staying ?? nearest;
    if (staying && !detours.isCalm) return staying;

    const probes = this.#probes.get(detours) ?? new Map<StoreId, Probe>();
    this.#probes.set(detours, probes);
    const found = (outcome: Probe['outcome']) =>
      [...probes].flatMap(([id, probe]) => (probe.outcome === outcome ? id : []));
    const unsafe = [...found('no watermark'), ...found('no response')];
    const isSafe = ({ view }: ScopedView) => !view.sources.some((id) => unsafe.includes(id));
    if (staying && !isSafe(nearest)) return staying;
    const safest = isSafe(nearest) ? nearest : this.#views.avoiding(name, scope, unsafe);
    // If this must be the watcher's last move, the stores that have restarted already are the least likely to stop.
    const target = isSafe(safest) ? safest : this.#views.avoiding(name, scope, allBut(found('no watermark')));
    const awaited = target.view.sources.flatMap((id) => {
      const probe = probes.get(id) ?? this.#probe(target.view, id, detours.usable);
      probes.set(id, probe);
      return probe.outcome ? [] : probe.ended;
    });
    if (awaited.length > 0) return Promise.all(awaited);
    return stepTo(target) === 'reset' ? nearest : target;
  }

  /** Checks whether a store's watermark would let a watcher move on to any of the usable stores. */
  #probe(view: NamespaceView, source: StoreId, usable: readonly StoreId[]): Probe {
    const ask = async (): Promise<void> => {
      const present = await this.#pages.fetch(view, source, NO_KEYS, null);
      const page = present && (await this.#pages.fetch(view, source, NO_KEYS, present.to));
      if (!page) probe.outcome = 'no response';
      else probe.outcome = usable.every((id) => id === source || page.watermark.has(id)) ? 'watermark' : 'no watermark';
    };
    const probe: Probe = { ended: ask() };
    return probe;
  }
}
