// Deletes a prefix so that the undo file has exactly the deleted values: a key is deleted only after its row is on disk,
// and only if it still has that version. The row of a key that was not deleted is blanked, because the undo would
// otherwise revive a key that somebody else has deleted.

import { setTimeout as sleep } from 'node:timers/promises';
import { MeridianRequestError, MeridianUnreachableError } from '@meridian/client/api/errors';
import type { ListedKey } from '@meridian/client/api/types';
import type { MeridianClient } from '@meridian/client/client';
import { withRetries } from '../../bulk/retry-policy.ts';
import { KeyTally } from '../output/key-tally.ts';
import type { UndoFile } from './undo-file.ts';

const PAGE_SIZE = 1_000;
/** A key that changes after each of this many reads is kept, so that its writers cannot stall the deletion. */
const SAVES_MAX = 5;

interface Attempt {
  /** `in doubt`: a request without a response may have deleted the key, so its row must stay. */
  readonly outcome: 'deleted' | 'not deleted' | 'in doubt';
  /** Set if the deletion cannot go on. */
  readonly error?: unknown;
}

export class SavingDeletion {
  readonly #client: MeridianClient;
  readonly #namespace: string;
  readonly #file: UndoFile;
  deleted = 0;
  /** The keys that still have a value, because others kept writing them. */
  readonly kept = new KeyTally();

  /** `client` must use `namespace`, and parse responses with `parseKeepingRawValues`. */
  constructor(client: MeridianClient, namespace: string, file: UndoFile) {
    this.#namespace = namespace;
    this.#client = client;
    this.#file = file;
  }

  /** Deletes one page of keys, and returns the cursor of the next, if there is one. */
  async deletePage(prefix: string, cursor: string | undefined): Promise<string | undefined> {
    const range = { prefix, pageSize: PAGE_SIZE, values: true };
    const page = await withRetries(() => this.#client.listPage(range, cursor), sleep);
    let { items } = page;
    const deletedBefore = this.deleted;
    const audit = () => this.#client.reportDeletion(this.#namespace, prefix, this.deleted - deletedBefore);
    try {
      for (let saves = 0; saves < SAVES_MAX && items.length > 0; saves++) items = await this.#saveAndDelete(items);
    } catch (error) {
      // The node that failed the deletion will probably fail this too, and the first error says more.
      await audit().catch(() => undefined);
      throw error;
    }
    await withRetries(audit, sleep);
    for (const { key } of items) this.kept.add(key);
    return page.cursor;
  }

  /** Returns the new versions of the keys that have changed since they were read. */
  async #saveAndDelete(items: readonly ListedKey[]): Promise<readonly ListedKey[]> {
    const rows = await this.#file.append(items);
    const attempts = await Promise.all(rows.map(async (row) => ({ ...row, ...(await this.#deleteVersion(row.item)) })));
    const unfinished = attempts.filter(({ outcome }) => outcome !== 'deleted');
    this.deleted += attempts.length - unfinished.length;
    await this.#file.blank(unfinished.filter(({ outcome }) => outcome === 'not deleted'));
    const failed = unfinished.find(({ error }) => error !== undefined);
    if (failed) throw failed.error;
    const changed = await Promise.all(
      unfinished.map(async ({ item, outcome }) => {
        const current = await this.#read(item.key);
        if (outcome === 'not deleted') return current ?? [];
        // The row stays, so the key must not get a second one.
        if (current) this.kept.add(item.key);
        else this.deleted += 1;
        return [];
      }),
    );
    return changed.flat();
  }

  async #deleteVersion({ key, context, version }: ListedKey): Promise<Attempt> {
    // A strong key's context is a condition by itself. An eventual key would lose the saved part of a newer value.
    const condition = { context, overlap: version === undefined ? 'refuse-all' : undefined } as const;
    let otherwise: Attempt['outcome'] = 'not deleted';
    const send = () =>
      this.#client.delete(key, condition).catch((error: unknown) => {
        if (mayBeApplied(error)) otherwise = 'in doubt';
        throw error;
      });
    try {
      return { outcome: (await withRetries(send, sleep)).existed ? 'deleted' : otherwise };
    } catch (error) {
      return hasChanged(error) ? { outcome: otherwise } : { outcome: otherwise, error };
    }
  }

  /** Uses a listing, because only there do siblings keep their exact text. A key sorts first among its extensions. */
  async #read(key: string): Promise<ListedKey | undefined> {
    const list = () => Array.fromAsync(this.#client.list({ prefix: key, values: true, maxItems: 1 }));
    return (await withRetries(list, sleep)).find((item) => item.key === key);
  }
}

function hasChanged(error: unknown): boolean {
  return error instanceof MeridianRequestError && error.code === 'CONDITION_FAILED';
}

function mayBeApplied(error: unknown): boolean {
  if (error instanceof MeridianUnreachableError) return error.wasSent;
  return !(error instanceof MeridianRequestError) || (error.retry === 'check' && !hasChanged(error));
}
