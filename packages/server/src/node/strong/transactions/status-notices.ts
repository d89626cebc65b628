import type { NodeName, RecordKey } from '@meridian/core/base/ids';
import { PendingBatch } from '@meridian/core/base/pending-batch';
import { DECIDED, type Decided } from '@meridian/core/protocol/messages';
import type { NodeContext } from '../../store/context.ts';
import type { IntentParts } from './parts.ts';

type Dependencies = Pick<NodeContext, 'links' | 'clock' | 'peers' | 'self'>;

/** Notices are collected for this long, and then sent together. */
const TELL_MS = 2;
const IDS_MAX = 2_048;

/** The ids of attempts, by their outcome. */
interface Notice {
  readonly committed: string[];
  readonly resolved: string[];
}

/**
 * Broadcasts the outcomes of this node's attempts, and its round-trip time to a majority, from which the meeting node is chosen. Both are
 * only optimizations, so a lost notice does no harm.
 */
export class StatusNotices {
  /** The round-trip time to a majority that each node, including this one, has last reported. */
  readonly roundMs = new Map<NodeName, number>();
  readonly #context: Dependencies;
  readonly #parts: IntentParts;
  readonly #pending = new PendingBatch<Notice>({
    create: () => ({ committed: [], resolved: [] }),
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
   * Schedules a notice, unless one is pending, with this node's round-trip time to a majority of the key's replicas. Returns the notice's
   * lists of attempt ids, to which the caller may add.
   */
  tellDistance(key: RecordKey): Notice {
    if (!this.#pending.isOpen)
      this.roundMs.set(this.#context.self.node, Math.round(this.#parts.intentProposer.replicasOf(key).roundMs));
    return this.#pending.open();
  }

  #send({ committed, resolved }: Notice): void {
    const { peers, self } = this.#context;
    const roundMs = this.roundMs.get(self.node) as number;
    for (const { node, isUp } of peers.all())
      if (isUp) this.#context.links.send(node, [DECIDED, committed, resolved, roundMs]);
  }

  onDecided(from: NodeName, [, committed, resolved, roundMs]: Decided): void {
    for (const id of committed) this.#parts.statusCache.learn(id, 'committed');
    for (const id of resolved) this.#parts.statusCache.learn(id, 'resolved');
    this.roundMs.set(from, roundMs);
  }
}
