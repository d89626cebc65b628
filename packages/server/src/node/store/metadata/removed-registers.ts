import { type NamespaceId, namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import type { UpdateView } from '../../../ports/store.ts';
import { floorOfNamespace } from './register-floors.ts';

/** The first summary of each copy in a backup lists the keys, with about eight bytes each. */
const KEYS_MAX = 2_000;

/**
 * Remembers the registers that this process has last removed, or agreed to remove. The floor only says that any key up to its round may
 * have been removed, which is also true of a key that the store has missed. With this list, a restore can tell the two apart.
 */
export class RemovedRegisters {
  /** The rounds of the tombstones, oldest first. */
  readonly #rounds = new Map<RecordKey, number>();
  readonly #unlistedRounds = new Map<NamespaceId, number>();

  /** Call it in each update that raises the floor for these tombstones, or for rows without one. `view` has the floor before that. */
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

  /** Call it in each update that takes over what other stores have removed. */
  forget(id: NamespaceId): void {
    this.#unlistedRounds.delete(id);
  }

  /** Each removed tombstone above `aboveRound` belongs to one of `keys`. `undefined` if only the floor is known. */
  of(id: NamespaceId): { readonly aboveRound: number; readonly keys: readonly RecordKey[] } | undefined {
    const aboveRound = this.#unlistedRounds.get(id);
    if (aboveRound === undefined) return undefined;
    return { aboveRound, keys: [...this.#rounds.keys()].filter((key) => namespaceIdOf(key) === id) };
  }
}
