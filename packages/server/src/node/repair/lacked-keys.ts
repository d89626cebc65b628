import { type RecordKey, type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import { SAMPLE_KEYS_MAX } from '@meridian/core/protocol/calls/repair';
import type { BackgroundTask } from '../runtime/background-task.ts';
import type { NodeContext } from '../store/context.ts';
import { openAccusations, saveAccusation } from '../store/losses/accusations.ts';

type Dependencies = Pick<NodeContext, 'peers' | 'store'>;

/** Bounds the memory per accused store. A higher count would not change what an operator does. */
const KEYS_MAX = 10_000;

interface Lacked {
  readonly accuser: StoreId;
  readonly accused: StoreId;
  readonly keys: ReadonlySet<RecordKey>;
}

/** Counts the distinct keys behind each of this store's accusations. Every comparison finds the same keys again. */
export class LackedKeys implements BackgroundTask {
  readonly #context: Dependencies;
  readonly #byStore = new Map<StoreName, Lacked>();

  constructor(context: Dependencies) {
    this.#context = context;
  }

  /** Forgets the keys of accusations that have ended. */
  onTick(): void {
    for (const [name, { accused }] of this.#byStore)
      if (!openAccusations(this.#context).some((open) => open.accused === accused)) this.#byStore.delete(name);
  }

  /** Whether `add` would raise the count. */
  areNew(accused: StoreId, keys: readonly RecordKey[]): boolean {
    const counted = this.#keysOf(accused);
    return counted.size < KEYS_MAX && keys.some((key) => !counted.has(key));
  }

  /** @throws StoreFullError, StoreFailedError */
  async add(accused: StoreId, keys: readonly RecordKey[]): Promise<void> {
    const { store } = this.#context;
    const accuser = store.id;
    const all = [...new Set([...this.#keysOf(accused), ...keys])].slice(0, KEYS_MAX);
    const rows = await Promise.all(all.slice(0, SAMPLE_KEYS_MAX).map((key) => store.getRow(key)));
    const samples = rows.flatMap((row) => row?.sequence ?? []);
    await saveAccusation(store, { accuser, accused, keys: all.length, samples });
    this.#byStore.set(storeNameOf(accused), { accuser, accused, keys: new Set(all) });
  }

  #keysOf(accused: StoreId): ReadonlySet<RecordKey> {
    const lacked = this.#byStore.get(storeNameOf(accused));
    return lacked?.accused === accused && lacked.accuser === this.#context.store.id ? lacked.keys : new Set();
  }
}
