import type { RecordKey } from '@meridian/core/base/ids';
import { inBackground } from '../../../runtime/timing.ts';
import type { NodeContext } from '../../../store/context.ts';
import { scheduleComparisons } from '../../../store/metadata/comparison-schedule.ts';

type Dependencies = Pick<NodeContext, 'log' | 'placement' | 'self' | 'store'>;

const ENTRY_PREFIX = 'unreplicated-values';
const [SOME, NONE] = ['some', 'none'];

/**
 * A chosen value of a strong key is replicated by the store that proposed it. If that store never announced the value
 * as chosen, it may lack the value, and then no store replicates it. A node whose row marks such a value as chosen
 * must propose it again, but remembers that only in memory: after a restart, the row looks finished.
 * So this class records on disk whether there are any such keys. If there were some when the node stopped, it schedules
 * anti-entropy with all other stores after the restart.
 */
export class UnreplicatedValues {
  readonly #context: Dependencies;
  /** Nodes that share a store each have their own metadata entry. */
  readonly #entryName: string;
  readonly #keys = new Set<RecordKey>();
  /** Whether the previous process left such keys behind, and anti-entropy has not been scheduled yet. */
  #needsAntiEntropy: boolean;
  #isWriting = false;

  constructor(context: Dependencies) {
    this.#context = context;
    this.#entryName = `${ENTRY_PREFIX} ${context.self.node}`;
    this.#needsAntiEntropy = context.store.metadataEntry(this.#entryName) === SOME;
  }

  add(key: RecordKey): void {
    this.#keys.add(key);
    this.#updateEntry();
  }

  /** Forgets the keys whose proposals are finished. Call this regularly: it also retries a failed metadata write. */
  keepOnly(isUnfinished: (key: RecordKey) => boolean): void {
    for (const key of this.#keys) if (!isUnfinished(key)) this.#keys.delete(key);
    this.#updateEntry();
  }

  #updateEntry(): void {
    const { store, log } = this.#context;
    const text = this.#keys.size > 0 ? SOME : NONE;
    if (this.#isWriting || (!this.#needsAntiEntropy && text === (store.metadataEntry(this.#entryName) ?? NONE))) return;
    this.#isWriting = true;
    const written = this.#write(text).finally(() => {
      this.#isWriting = false;
    });
    inBackground(log, 'recording unreplicated values', written);
  }

  async #write(text: string): Promise<void> {
    const { store, placement, self } = this.#context;
    if (this.#needsAntiEntropy) {
      const others = placement.allStores().flatMap(({ name }) => (name === self.store ? [] : name));
      await scheduleComparisons(store, others);
      this.#needsAntiEntropy = false;
    }
    await store.setMetadataEntry(this.#entryName, text);
  }
}
