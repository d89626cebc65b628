import type { VersionedRecord } from '@meridian/core/causality/record';
import { changesIn } from '@meridian/core/changes/change-table';

/**
 * The fields bound the changes of a record: for one path, each store has at most one of a kind, and one mark for the count of each store.
 * Describes the first change that is one too many.
 */
export function surplusIn({ changes }: VersionedRecord): string | undefined {
  const names = new Set<string>();
  for (const change of changesIn(changes?.pages ?? [])) {
    const detail = 'of' in change ? ` on ${change.of}` : 'type' in change ? ` for ${change.type}` : '';
    const name = `${change.kind}${detail} of ${change.dot.store} at ${JSON.stringify(change.path)}`;
    if (names.has(name)) return name;
    names.add(name);
  }
  return undefined;
}
