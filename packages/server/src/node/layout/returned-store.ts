import type { StoreId } from '@meridian/core/base/ids';
import { type RetiredStore, retirementOf, withReturned } from '@meridian/core/cluster/definitions/layout-definition';
import type { LinkOwner } from '../replication/link-owner.ts';
import { inBackground } from '../runtime/timing.ts';
import type { NodeContext } from '../store/context.ts';
import type { StoreIdentity } from '../store/identity.ts';
import type { LayoutAgreement } from './layout-agreement.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'clock' | 'log' | 'store'>;

/**
 * Keeps a store that returns after it was retired (declared lost) from taking a new id twice. Under this key, the store's metadata holds
 * the layout version of the retirement, and the new id.
 */
const NOTE = 'returned-after';
/** The name of the task of giving a returning store its new id. If several nodes share the store, `LinkOwner` picks one to do it. */
const TASK = 'return';
const CALL_TIMEOUT_MS = 5_000;
const AGAIN_MS = 2_000;

interface ReturnParts {
  readonly identity: StoreIdentity;
  readonly agreement: LayoutAgreement;
  readonly linkOwner: LinkOwner;
  readonly followAllAgain: () => void;
}

/**
 * Brings this store back into the cluster if it was retired (declared lost) while it was away. The store may hold values whose tombstones
 * the other stores have removed, so they treat it as down until it has taken a new id. It is then bootstrapped again. Writes that
 * only this store has are replicated as writes of its former id.
 */
export class ReturnedStore {
  readonly #context: Dependencies;
  readonly #parts: ReturnParts;
  #isReturning = false;
  #triedAtMs = Number.NEGATIVE_INFINITY;

  constructor(context: Dependencies, parts: ReturnParts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** Called every `PING_MS`. */
  onTick(): void {
    const { catalog, store, clock, log } = this.#context;
    const entry = retirementOf(catalog.layout.latest, store.id);
    if (!entry || this.#isReturning || !this.#parts.linkOwner.isDoneHere(TASK)) return;
    if (store.note(NOTE) !== noteOf(entry, store.id)) {
      this.#parts.identity.renewRetired(() => store.setNote(NOTE, noteOf(entry, store.id)));
      return;
    }
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#triedAtMs < AGAIN_MS) return;
    this.#triedAtMs = nowMs;
    this.#isReturning = true;
    const returned = this.#return().finally(() => {
      this.#isReturning = false;
    });
    inBackground(log, 'returning to the layout', returned);
  }

  /**
   * Records the store's new id in the agreed layout, and then requests all replication streams again, because peers send a retired store
   * nothing until the layout has its new id.
   */
  async #return(): Promise<void> {
    const { store, log } = this.#context;
    const options = { requestId: 'layout', level: 'strong', timeoutMs: CALL_TIMEOUT_MS } as const;
    const { id } = store;
    await this.#parts.agreement.change(options, (found) => found && withReturned(found, id));
    log.info({ store: id }, 'this store is back in the layout after it was retired');
    this.#parts.followAllAgain();
  }
}

function noteOf({ since }: RetiredStore, id: StoreId): string {
  return `${since} ${id}`;
}
