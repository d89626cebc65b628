import type { RecordKey } from '@meridian/core/base/ids';
import { inBackground } from '../../../runtime/timing.ts';
import type { NodeContext } from '../../../store/context.ts';
import { scheduleComparisons } from '../../../store/metadata/comparison-schedule.ts';

type Dependencies = Pick<NodeContext, 'log' | 'placement' | 'self' | 'store'>;

const ENTRY_PREFIX = 'unreplicated-values';
const [SOME, NONE] = ['some', 'none'];

/**
 * Records on disk whether some rows are marked as chosen although possibly no store replicates them. Only this node's memory
 * records that it must propose their values again, and a scan would treat the rows as finished. So if the node stops before
 * it has proposed them, it runs anti-entropy with the other stores after its restart.
 */
export class UnreplicatedValues {
  readonly #context: Dependencies;
  /** Nodes that share a store each have their own metadata entry. */
  readonly #entryName: string;
  readonly #keys = new Set<RecordKey>();
  #needsComparisons: boolean;
  #isWriting = false;

  constructor(context: Dependencies) {
    this.#context = context;
    this.#entryName = `${ENTRY_PREFIX} ${context.self.node}`;
    this.#needsComparisons = context.store.metadataEntry(this.#entryName) === SOME;
  }

  add(key: RecordKey): void {
    this.#keys.add(key);
    this.#updateEntry();
  }

  /** Call this regularly. It also retries a failed write of the metadata entry. */
  keepOnly(isUnfinished: (key: RecordKey) => boolean): void {
    for (const key of this.#keys) if (!isUnfinished(key)) this.#keys.delete(key);
    this.#updateEntry();
  }

  #updateEntry(): void {
    const { store, log } = this.#context;
    const text = this.#keys.size > 0 ? SOME : NONE;
    if (this.#isWriting || (!this.#needsComparisons && text === (store.metadataEntry(this.#entryName) ?? NONE))) return;
    this.#isWriting = true;
    const written = this.#write(text).finally(() => {
      this.#isWriting = false;
    });
    inBackground(log, 'recording unreplicated values', written);
  }

  async #write(text: string): Promise<void> {
    const { store, placement, self } = this.#context;
    if (this.#needsComparisons) {
      const others = placement.allStores().flatMap(({ name }) => (name === self.store ? [] : name));
      await scheduleComparisons(store, others);
      this.#needsComparisons = false;
    }
    await store.setMetadataEntry(this.#entryName, text);
  }
}
