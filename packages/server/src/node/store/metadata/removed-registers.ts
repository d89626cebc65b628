import { type NamespaceId, namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import type { UpdateView } from '../../../ports/store.ts';
import { readNamespaceFloor } from './register-floors.ts';

/** The limit on listed keys. Each backup of the store includes the list, at about eight bytes per key. */
const KEYS_MAX = 2_000;

/**
 * Lists, in memory, the deleted registers that this process most recently garbage-collected. All replicas must agree
 * before a register is removed, and a key is listed as soon as this store has agreed.
 *
 * If a backup lacks a key, a restore must know whether the store removed the key or never received it. On disk, the
 * store keeps only a *floor* per namespace: the highest Paxos round of any removed register. With a floor of 9, any
 * missing key whose round is 9 or lower may have been removed. With this list, a restore can distinguish the two cases.
 */
export class RemovedRegisters {
  /** The Paxos round of each removed register's tombstone, oldest removal first. */
  readonly #rounds = new Map<RecordKey, number>();
  /** For each namespace, the highest round of a removed register that may be missing from the list. */
  readonly #unlistedRounds = new Map<NamespaceId, number>();

  /**
   * Adds removed tombstones, as pairs of key and round, to the list. Call this in each store update that raises the
   * floor by removing rows, even with no `tombstones` because the rows held only Paxos promises. The first call starts
   * the namespace's list, which is complete above the floor from before the update (read from `view`).
   */
  add(
    view: Pick<UpdateView, 'metadataEntry'>,
    id: NamespaceId,
    tombstones: Iterable<readonly [RecordKey, number]>,
  ): void {
    if (!this.#unlistedRounds.has(id)) this.#unlistedRounds.set(id, readNamespaceFloor(view, id).round);
    for (const [key, round] of tombstones) {
      const listedRound = this.#rounds.get(key) ?? 0;
      this.#rounds.delete(key);
      this.#rounds.set(key, Math.max(listedRound, round));
    }
    for (const [key, round] of this.#rounds) {
      if (this.#rounds.size <= KEYS_MAX) break;
      this.#rounds.delete(key);
      const unlistedRound = this.#unlistedRounds.get(namespaceIdOf(key));
      if (unlistedRound !== undefined && unlistedRound < round) this.#unlistedRounds.set(namespaceIdOf(key), round);
    }
  }

  /**
   * Invalidates a namespace's list. Call this in each store update that raises the floor to cover removals that other
   * stores made, because the list lacks those keys.
   */
  forget(id: NamespaceId): void {
    this.#unlistedRounds.delete(id);
  }

  /**
   * Returns a namespace's listed keys. The list is complete for tombstones with a round above `aboveRound`.
   * `undefined` if the namespace has no valid list, so that only its floor is known.
   */
  listForNamespace(id: NamespaceId): { readonly aboveRound: number; readonly keys: readonly RecordKey[] } | undefined {
    const aboveRound = this.#unlistedRounds.get(id);
    if (aboveRound === undefined) return undefined;
    return { aboveRound, keys: [...this.#rounds.keys()].filter((key) => namespaceIdOf(key) === id) };
  }
}
