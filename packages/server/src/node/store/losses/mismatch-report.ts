import type { BackgroundTask } from '../../runtime/background-task.ts';
import { inBackground } from '../../runtime/timing.ts';
import type { NodeContext } from '../context.ts';

type Dependencies = Pick<NodeContext, 'bootstrap' | 'incompleteStores' | 'log' | 'status' | 'store'>;

/** Logs a mismatch (`SharedStoreAccess.hasMismatch`), and lists the store as incomplete, so that all peers learn of it. */
export class MismatchReport implements BackgroundTask {
  readonly #context: Dependencies;
  #isLogged = false;

  constructor(context: Dependencies) {
    this.#context = context;
  }

  onTick(): void {
    const { bootstrap, incompleteStores, log, status, store } = this.#context;
    const wasLogged = this.#isLogged;
    this.#isLogged = status.hasMismatch;
    if (!status.hasMismatch) return;
    if (!wasLogged)
      log.error(
        { event: 'store.records_mismatch', store: store.id },
        'the table "records" was emptied, or restored without the other tables, and is not used; "meridian status" shows the remedy',
      );
    // A refill ends the mismatch only after the store has its new id. That id must not be listed, or it would stay so.
    if (bootstrap.isBootstrapped() && !incompleteStores.ids().includes(store.id))
      inBackground(log, 'recording an incomplete store', incompleteStores.add([store.id]));
  }
}
