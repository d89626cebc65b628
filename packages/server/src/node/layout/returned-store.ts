import type { StoreId } from '@meridian/core/base/ids';
import {
  findRetirement,
  type RetiredStore,
  withStoreReturned,
} from '@meridian/core/cluster/definitions/layout-definition';
import type { LinkOwner } from '../replication/link-owner.ts';
import { Job, type PassResult } from '../runtime/job.ts';
import type { NodeContext } from '../store/context.ts';
import type { StoreIdentity } from '../store/identity/identity.ts';
import type { LayoutAgreement } from './layout-agreement.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'clock' | 'log' | 'store'>;

/**
 * Prevents a store that returns after it was retired (declared lost) from taking a new id twice. This
 * metadata entry holds the layout version in which the store was retired (`RetiredStore.since`), and the new id.
 */
const METADATA_NAME = 'returned-after';
/** The name of the task that gives a returning store its new id. If several nodes share the store, `LinkOwner` picks one to run it. */
const TASK = 'return';
const CALL_TIMEOUT_MS = 5_000;
const RETRY_MS = 2_000;

interface Collaborators {
  readonly identity: StoreIdentity;
  readonly agreement: LayoutAgreement;
  readonly linkOwner: LinkOwner;
  /** Requests the replication streams of all other stores again. */
  readonly followAllAgain: () => void;
}

/**
 * Brings this store back into the cluster if it was retired (declared lost) while it was unreachable. The store may hold
 * values whose tombstones the other stores have removed, so they treat it as down until it has taken a new id. It is then
 * bootstrapped again. Writes that only this store has are replicated as writes of its former id.
 */
export class ReturnedStore {
  readonly job: Job;
  readonly #context: Dependencies;
  readonly #collaborators: Collaborators;

  constructor(context: Dependencies, collaborators: Collaborators) {
    this.#context = context;
    this.#collaborators = collaborators;
    this.job = new Job(context, {
      name: 'store-return',
      isDue: () => this.#retirement() !== undefined && collaborators.linkOwner.isTaskAssignedHere(TASK),
      pass: () => this.#pass(),
    });
  }

  #retirement(): RetiredStore | undefined {
    const { catalog, store } = this.#context;
    return findRetirement(catalog.layout.latest, store.id);
  }

  async #pass(): Promise<PassResult> {
    const { store } = this.#context;
    const retirement = this.#retirement();
    if (retirement && store.metadataEntry(METADATA_NAME) !== metadataValueOf(retirement, store.id)) {
      // The callback runs once `store.id` is the new id. A later pass then records that id in the layout.
      this.#collaborators.identity.takeNewIdAfterRetirement(() =>
        store.setMetadataEntry(METADATA_NAME, metadataValueOf(retirement, store.id)),
      );
      return { isUnfinished: true };
    }
    await this.#recordReturn();
    return { pauseMs: RETRY_MS };
  }

  /**
   * Records the store's new id in the agreed layout, and then requests all replication streams again, because peers send a retired store
   * nothing until the layout has its new id.
   */
  async #recordReturn(): Promise<void> {
    const { store, log } = this.#context;
    const options = { requestId: 'layout', level: 'strong', timeoutMs: CALL_TIMEOUT_MS } as const;
    const { id } = store;
    await this.#collaborators.agreement.change(
      options,
      (currentLayout) => currentLayout && withStoreReturned(currentLayout, id),
    );
    log.info({ event: 'layout.store_returned', store: id }, 'this retired store has rejoined the layout');
    this.#collaborators.followAllAgain();
  }
}

function metadataValueOf({ since }: RetiredStore, id: StoreId): string {
  return `${since} ${id}`;
}
