import { isDeepStrictEqual } from 'node:util';
import type { BackupKey, MergedRows } from './merged-rows.ts';

export type Comparison =
  | { readonly isEqual: true; readonly keys: number }
  | { readonly isEqual: false; readonly namespace: string; readonly key: string };

/**
 * Compares the rows that were restored with a backup of the cluster into which they were restored. Returns how many
 * keys were compared, or the first key that differs.
 */
export async function compareBackups(before: MergedRows, after: MergedRows): Promise<Comparison> {
  let keys = 0;
  const restored = new Map((await after.namespaces()).map((namespace) => [namespace.name, namespace]));
  for (const namespace of await before.namespaces()) {
    const found = after.keys(restored.get(namespace.name) ?? namespace);
    for await (const { key, values } of before.keys(namespace)) {
      // A value that has expired between the two backups is rightly missing from the second.
      const live = values.filter(({ expiresAtMs }) => expiresAtMs === null || expiresAtMs > after.atMs);
      if (live.length === 0) continue;
      const { value } = await found.next();
      if (value?.key !== key || !isDeepStrictEqual(textsOf(value.values), textsOf(live)))
        return { isEqual: false, namespace: namespace.name, key };
      keys += 1;
    }
  }
  return { isEqual: true, keys };
}

/** The winner, and all concurrent values. */
function textsOf(values: BackupKey['values']): readonly [string | undefined, ReadonlySet<string>] {
  const texts = values.map(({ body, contentType }) => `${contentType} ${Buffer.from(body ?? []).toString('base64')}`);
  return [texts[0], new Set(texts)];
}
