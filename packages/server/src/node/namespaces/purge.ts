import type { NamespaceId } from '@meridian/core/base/ids';
import type { CancelTimer } from '../../ports/clock.ts';
import type { NodeContext } from '../store/context.ts';
import { pagesOf } from '../store/pages.ts';

const PAGE = { rowsMax: 256, bytesMax: 1024 * 1024 };
/** The delay before a second purge, which deletes the writes that were still in flight when the namespace was dropped. */
const PURGE_AGAIN_MS = 60_000;

/** Deletes the rows of a dropped namespace from this store. It needs no tombstones, because a namespace's id is never used again. */
export class Purge {
  readonly #context: Pick<NodeContext, 'store' | 'clock' | 'log'>;
  readonly #timers = new Set<CancelTimer>();
  #isStopped = false;

  constructor(context: Pick<NodeContext, 'store' | 'clock' | 'log'>) {
    this.#context = context;
  }

  stop(): void {
    this.#isStopped = true;
    for (const cancel of this.#timers) cancel();
    this.#timers.clear();
  }

  start(id: NamespaceId): void {
    if (this.#isStopped) return;
    this.#run(id);
    const cancel = this.#context.clock.timer(PURGE_AGAIN_MS, () => {
      this.#timers.delete(cancel);
      this.#run(id);
    });
    this.#timers.add(cancel);
  }

  #run(id: NamespaceId): void {
    const { log } = this.#context;
    this.removeAll(id).then(
      (removed) =>
        removed > 0 && log.info({ namespaceId: id, removed }, 'a dropped namespace was removed from this store'),
      (error: unknown) =>
        log.warn(
          { namespaceId: id, reason: (error as Error).message },
          'removing a dropped namespace failed and will be tried again at the next start',
        ),
    );
  }

  /** Resolves with the number of rows that it has removed. It may run beside a purge of the same namespace. */
  async removeAll(id: NamespaceId): Promise<number> {
    const { store } = this.#context;
    let removed = 0;
    for await (const rows of pagesOf(store, id, PAGE)) {
      if (this.#isStopped) break;
      const keys = rows.map(({ key }) => key);
      const writes = keys.map((key) => ({ key, record: null }));
      if (keys.length > 0) await store.update(keys, () => ({ writes, result: undefined }));
      removed += keys.length;
    }
    return removed;
  }
}
