import type { Edit } from '@meridian/core/record/edits/edit';
import type { KeyOperation, KeyOperationResult, PutValue } from '@meridian/server/node/service/key-values';

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** A value in braces is a JSON object, and any other is text. */
export function valueOfText(text: string, ttl?: string): PutValue {
  return {
    body: encoder.encode(text),
    contentType: text.startsWith('{') ? 'application/json' : 'text/plain',
    ttlSeconds: ttl === undefined ? undefined : Number(ttl),
  };
}

/** Reads `add NUMBER to KEY [min NUMBER]` or `merge JSON into KEY`. */
export function editIn([verb, what = '', , key = '', word, min]: readonly string[]): { key: string; edit: Edit } {
  if (verb === 'merge') return { key, edit: { kind: 'merge', patch: encoder.encode(what) } };
  return { key, edit: { kind: 'increment', by: what, min: word === 'min' ? Number(min) : undefined } };
}

/** Reads the operations of a transaction, which stand in brackets, with semicolons between them. */
export function operationsIn(line: string): readonly KeyOperation[] {
  const list = line.slice(line.indexOf('[') + 1, line.lastIndexOf(']'));
  return list.split(';').map((text) => operationIn(text.trim().split(/\s+/)));
}

function operationIn(words: readonly string[]): KeyOperation {
  const [key = '', value = ''] = (words[1] ?? '').split('=');
  switch (words[0]) {
    case 'get':
      return { key, action: 'get' };
    case 'put':
      return { key, action: { kind: 'put', value: valueOfText(value) } };
    case 'add':
    case 'merge': {
      const { key: edited, edit } = editIn(words);
      return { key: edited, action: { kind: 'edit', edit } };
    }
    default:
      throw new Error(`unknown operation '${words[0]}' in the script`);
  }
}

export function shownResult({ key, action }: KeyOperation, { values, counter }: KeyOperationResult): string {
  if (action === 'get') return values[0] ? `${key}=${decoder.decode(values[0].body)}` : `${key} not found`;
  return counter === undefined ? `${key} written` : `${key}=${counter}`;
}
