import type { RecordKey } from '@meridian/core/base/ids';
import { inBackground } from '../../../runtime/timing.ts';
import type { NodeContext } from '../../../store/context.ts';
import { scheduleComparisons } from '../../../store/metadata/comparison-schedule.ts';

type Dependencies = Pick<NodeContext, 'log' | 'placement' | 'self' | 'store'>;

const ENTRY_PREFIX = 'unreplicated-values';
const [SOME, NONE] = ['some', 'none'];

/**
 * Makes sure that a restart does not leave a chosen value of a strong key unreplicated. Normally the store that
 * proposed a value replicates it. But suppose that store A gets a value chosen at B and C, and fails to store it
 * itself. A cannot replicate the value, so B must propose it again. B remembers this duty only in memory: if B's row
 * marks the value as chosen, the row looks finished after a restart.
 *
 * So this class records on disk whether this node has that duty for any key. If it had when the node stopped, the class
 * schedules anti-entropy with all other stores after the restart.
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
      const otherStores = placement.allStores().flatMap(({ name }) => (name === self.store ? [] : name));
      await scheduleComparisons(store, otherStores);
      this.#needsAntiEntropy = false;
    }
    await store.setMetadataEntry(this.#entryName, text);
  }
}
