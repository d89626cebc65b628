import { type NamespaceId, namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import type { UpdateView } from '../../../ports/store.ts';
import { floorOfNamespace } from './register-floors.ts';

/** The limit on listed keys. The first summary of each copy in a backup lists them, at about eight bytes per key. */
const KEYS_MAX = 2_000;

/**
 * Lists the registers that this process most recently removed, or agreed to remove. The floor
 * (`register-floors.ts`) only shows that any key up to its round may have been removed, which is also true of a
 * key that the store has missed. With this list, a restore can distinguish the two cases.
 */
export class RemovedRegisters {
  /** The rounds of the tombstones, oldest first. */
  readonly #rounds = new Map<RecordKey, number>();
  readonly #unlistedRounds = new Map<NamespaceId, number>();

  /**
   * Call this in each update that raises the floor for these tombstones, or for rows without a
   * tombstone. `view` has the floor from before the update.
   */
  add(
    view: Pick<UpdateView, 'metadataEntry'>,
    id: NamespaceId,
    tombstones: Iterable<readonly [RecordKey, number]>,
  ): void {
    if (!this.#unlistedRounds.has(id)) this.#unlistedRounds.set(id, floorOfNamespace(view, id).round);
    for (const [key, round] of tombstones) {
      const before = this.#rounds.get(key) ?? 0;
      this.#rounds.delete(key);
      this.#rounds.set(key, Math.max(before, round));
    }
    for (const [key, round] of this.#rounds) {
      if (this.#rounds.size <= KEYS_MAX) break;
      this.#rounds.delete(key);
      const unlisted = this.#unlistedRounds.get(namespaceIdOf(key));
      if (unlisted !== undefined && unlisted < round) this.#unlistedRounds.set(namespaceIdOf(key), round);
    }
  }

  /** Call this in each update that adopts the removals of other stores. */
  forget(id: NamespaceId): void {
    this.#unlistedRounds.delete(id);
  }

  /** Every removed tombstone with a round above `aboveRound` belongs to one of `keys`. Returns `undefined` if only the floor is known. */
  of(id: NamespaceId): { readonly aboveRound: number; readonly keys: readonly RecordKey[] } | undefined {
    const aboveRound = this.#unlistedRounds.get(id);
    if (aboveRound === undefined) return undefined;
    return { aboveRound, keys: [...this.#rounds.keys()].filter((key) => namespaceIdOf(key) === id) };
  }
}
