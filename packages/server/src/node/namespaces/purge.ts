import { MeridianError } from '@meridian/core/base/errors';
import type { NamespaceId } from '@meridian/core/base/ids';
import { FULL_SCAN_BEHIND_AFTER_MS, Job } from '../runtime/job.ts';
import type { NodeContext } from '../store/context.ts';
import { scanNamespacePages } from '../store/rows/pages.ts';

const PAGE = { rowsMax: 256, bytesMax: 1024 * 1024 };
/** The delay before a second purge, which deletes the writes that were still in flight when the namespace was dropped. */
const PURGE_AGAIN_MS = 60_000;

/** Deletes the rows of a dropped namespace from this store. It needs no tombstones, because a namespace's id is never used again. */
export class Purge {
  readonly job: Job;
  readonly #context: Pick<NodeContext, 'store' | 'clock' | 'log'>;
  /** The scheduled purges, each with the monotonic time at which it is due. */
  readonly #planned = new Set<{ readonly id: NamespaceId; readonly atMs: number }>();
  readonly #isStillNeeded: (id: NamespaceId) => boolean;

  /**
   * `isStillNeeded` returns true for a dropped namespace whose writes this node has yet to copy into the namespace that
   * replaced it. Its purge is postponed meanwhile. That happens if a new store accepted writes to `default` before it
   * learned that a restore had replaced that namespace (`EarlyWrites`).
   */
  constructor(context: Pick<NodeContext, 'store' | 'clock' | 'log'>, isStillNeeded = (_id: NamespaceId) => false) {
    this.#isStillNeeded = isStillNeeded;
    this.#context = context;
    this.job = new Job(context, {
      name: 'purge',
      isDue: () => this.#dueCount() > 0,
      pass: () => this.#pass(),
      backlog: () => this.#dueCount(),
      behindAfterMs: FULL_SCAN_BEHIND_AFTER_MS,
    });
  }

  schedule(id: NamespaceId): void {
    const nowMs = this.#context.clock.monotonicMs();
    this.#planned.add({ id, atMs: nowMs }).add({ id, atMs: nowMs + PURGE_AGAIN_MS });
    this.job.run();
  }

  #dueCount(): number {
    const nowMs = this.#context.clock.monotonicMs();
    return new Set([...this.#planned].flatMap(({ id, atMs }) => (atMs <= nowMs && !this.#isStillNeeded(id) ? id : [])))
      .size;
  }

  /** A namespace whose purge fails stays due, and does not block the others. */
  async #pass(): Promise<void> {
    const { clock, log } = this.#context;
    const errors: unknown[] = [];
    for (const planned of this.#planned) {
      if (planned.atMs > clock.monotonicMs() || this.#isStillNeeded(planned.id)) continue;
      const removed = await this.removeAll(planned.id).catch((error: unknown) => void errors.push(error));
      if (this.job.isStopped) return;
      if (removed !== undefined) this.#planned.delete(planned);
      if (removed)
        log.info(
          { event: 'namespace.purged', namespaceId: planned.id, removed },
          'removed the data of a dropped namespace from this store',
        );
    }
    if (errors.length > 0) throw errors[0];
  }

  /** Resolves with the number of rows removed. May run concurrently with a purge of the same namespace. */
  async removeAll(id: NamespaceId): Promise<number> {
    const { store } = this.#context;
    if (this.#isStillNeeded(id))
      throw new MeridianError(
        'REPLICA_UNAVAILABLE',
        'The old data of a replaced namespace cannot be deleted yet: this node must first copy writes from it to the new namespace. Try again later.',
      );
    let removed = 0;
    for await (const rows of scanNamespacePages(store, id, PAGE)) {
      if (this.job.isStopped) break;
      const keys = rows.map(({ key }) => key);
      const writes = keys.map((key) => ({ key, record: null }));
      if (keys.length > 0) await store.update(keys, () => ({ writes, result: undefined }));
      removed += keys.length;
    }
    return removed;
  }
}
