// The text of the rows that `meridian export` writes. Each value keeps its exact JSON text.

import type { ListedKey } from '@meridian/client/api/types';

/** A value of a key. `value` is JSON text, as `parseKeepingRawValues` returns it. */
type RawValue = Pick<ListedKey, 'value' | 'encoding' | 'contentType' | 'expiresAt'>;

/** As in a response, `siblings` lists all concurrent values of the key, the winner first. */
export function exportedRow(item: ListedKey): string {
  const siblings = item.siblings?.map((sibling) => `{${valueFields(sibling)}}`);
  return `{"key":${JSON.stringify(item.key)},${valueFields(item)}${siblings ? `,"siblings":[${siblings.join(',')}]` : ''}}`;
}

/**
 * A value that never expires gets an explicit null TTL, because it would otherwise get the default TTL of the namespace
 * into which it is imported.
 */
function valueFields({ value, encoding, contentType, expiresAt }: RawValue): string {
  const rest = JSON.stringify({ encoding, contentType, ...(expiresAt ? { expiresAt } : { ttl: null }) });
  // JSON text can contain line breaks between its tokens, which would end the row.
  const text = (value as string).trim().replace(/[\r\n]/g, ' ');
  return `"value":${text},${rest.slice(1, -1)}`;
}
