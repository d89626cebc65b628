import { dotText } from '@meridian/core/record/causality/dot';
import { decodeRecord } from '@meridian/core/record/codec/record-codec';
import { decodePageChanges } from '@meridian/core/record/entries/crdt-table';
import type { VersionedRecord } from '@meridian/core/record/entries/record';
import { describeVector } from './key-history.ts';

/**
 * The fields bound the changes of a record: for one path, each store has at most one of a kind, and one mark for the count of each store.
 * Describes the first change that is one too many.
 */
export function surplusIn({ changes }: VersionedRecord): string | undefined {
  const names = new Set<string>();
  for (const change of decodePageChanges(changes?.pages ?? [])) {
    const detail = 'countStore' in change ? ` on ${change.countStore}` : 'type' in change ? ` for ${change.type}` : '';
    const name = `${change.kind}${detail} of ${change.dot.store} at ${JSON.stringify(change.path)}`;
    if (names.has(name)) return name;
    names.add(name);
  }
  return undefined;
}

export function describeRecord(bytes: Uint8Array): string {
  const { vector, siblings, ledger, changes } = decodeRecord(bytes);
  const parts = [
    ...siblings.map(({ dot, body }) => `${body ? 'value' : 'tombstone'} ${dotText(dot)}`),
    ...decodePageChanges(changes?.pages ?? []).map(({ kind, path, dot }) => `${kind}${path} ${dotText(dot)}`),
    ...ledger.map(({ sibling }) => `ledger ${dotText(sibling.dot)}`),
  ];
  return `${bytes.length} bytes with ${parts.join(', ')} under ${describeVector(vector)}`;
}
