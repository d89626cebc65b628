import type { NodeName, RecordKey } from '@meridian/core/base/ids';
import { PendingBatch } from '@meridian/core/base/pending-batch';
import { EXTRA, extraOf, HOT_KEYS_TOLD_MAX, toldHotKeys, withExtras } from '@meridian/core/protocol/extra-fields';
import { DECIDED, type Decided } from '@meridian/core/protocol/messages';
import type { NodeContext } from '../../store/context.ts';
import type { IntentParts } from './parts.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'links' | 'clock' | 'peers' | 'self'>;

/** Notices are collected for this long, and then sent together. */
const TELL_MS = 2;
const IDS_MAX = 2_048;

/** The ids of attempts by their outcome, and hot keys. */
interface Notice {
  readonly committed: string[];
  readonly resolved: string[];
  readonly hot: (readonly [key: RecordKey, isChanging: boolean])[];
}

/**
 * Broadcasts the outcomes of this node's attempts, hot keys, and its distance, from which the meeting node is chosen. All are
 * only optimizations, so a lost notice does no harm.
 */
export class StatusNotices {
  /** What a write from the farthest replica would take through each node, including this one, as that node has last reported it. */
  readonly distanceMs = new Map<NodeName, number>();
  onHot: (key: RecordKey, isChanging: boolean) => void = () => {};
  readonly #context: Dependencies;
  readonly #parts: IntentParts;
  readonly #pending = new PendingBatch<Notice>({
    create: () => ({ committed: [], resolved: [], hot: [] }),
    schedule: (send) => this.#context.clock.timer(TELL_MS, send),
    send: (notice) => this.#send(notice),
  });

  constructor(context: Dependencies, parts: IntentParts) {
    this.#context = context;
    this.#parts = parts;
  }

  tell(key: RecordKey, id: string, status: 'committed' | 'resolved'): void {
    this.#parts.statusCache.learn(id, status);
    const ids = this.tellDistance(key)[status];
    if (ids.length < IDS_MAX) ids.push(id);
  }

  /**
   * Schedules a notice, unless one is pending, with this node's distance from the key's replicas. Returns the notice's
   * lists of attempt ids, to which the caller may add.
   */
  tellDistance(key: RecordKey): Notice {
    if (!this.#pending.isOpen) {
      const replicas = this.#parts.intentProposer.replicasOf(key);
      this.distanceMs.set(this.#context.self.node, Math.round(replicas.roundMs + replicas.farthestMs()));
    }
    return this.#pending.open();
  }

  tellHot(key: RecordKey, isChanging: boolean): void {
    const { hot } = this.tellDistance(key);
    if (hot.length < HOT_KEYS_TOLD_MAX) hot.push([key, isChanging]);
  }

  #send({ committed, resolved, hot }: Notice): void {
    const { catalog, links, peers, self } = this.#context;
    const notice: Decided = [DECIDED, committed, resolved, this.distanceMs.get(self.node) as number];
    for (const { node, region, isUp } of peers.all()) {
      // The name of a key goes only to the regions that hold it.
      const keys = hot.filter(([key]) => catalog.replicasInRegion(key, region).length > 0);
      if (isUp) links.send(node, keys.length > 0 ? withExtras(notice, [[EXTRA.hotKeys, keys]]) : notice);
    }
  }

  onDecided(from: NodeName, notice: Decided): void {
    const [, committed, resolved, distanceMs] = notice;
    for (const [key, isChanging] of extraOf(notice, EXTRA.hotKeys, toldHotKeys) ?? [])
      if (this.#context.catalog.replicas(key).length > 0) this.onHot(key, isChanging);
    for (const id of committed) this.#parts.statusCache.learn(id, 'committed');
    for (const id of resolved) this.#parts.statusCache.learn(id, 'resolved');
    this.distanceMs.set(from, distanceMs);
  }
}
