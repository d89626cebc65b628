// Keeps the text of the JSON values that a read returns. Parsing alone would move fields with numeric names to the
// front, drop repeated fields, and lose escapes and whitespace.

import type { ValueSeen } from '@meridian/client/api/types';
import { jsonText } from '@meridian/client/arguments/json-text';
import { parseExact } from '@meridian/client/exact-json';
import { endOfString } from '@meridian/client/json/parse-json';

/** A symbol, so that it survives a copy with `...`, and no stored field can have its name. */
const SOURCE = Symbol('source');

interface Parsed {
  [SOURCE]?: string | undefined;
  readonly value?: unknown;
  readonly siblings?: readonly Parsed[];
}

/** The JSON text of a value as it is stored, if `parseResponse` has parsed the value. */
export function storedJsonOf(seen: ValueSeen): string {
  return (seen as Parsed)[SOURCE] ?? jsonText(seen.value);
}

/** Like `parseExact`, but an entry and its siblings remember the text of their `value`. */
export function parseResponse(text: string): unknown {
  const parsed = parseExact(text) as Parsed | null;
  if (parsed?.value === undefined) return parsed;
  const parts = partsOf(text);
  parsed[SOURCE] = fieldIn(parts, 'value');
  const siblingTexts = partsOf(fieldIn(parts, 'siblings') ?? '[]');
  for (const [at, sibling] of (parsed.siblings ?? []).entries())
    sibling[SOURCE] = fieldIn(partsOf(siblingTexts[at] as string), 'value');
  return parsed;
}

function fieldIn(parts: readonly string[], name: string): string | undefined {
  const at = parts.findIndex((part, index) => index % 2 === 0 && part.trim() === `"${name}"`);
  return at < 0 ? undefined : parts[at + 1];
}

/** Splits valid JSON into the texts of an array's items, or of an object's names and values in turn. */
function partsOf(json: string): readonly string[] {
  const parts: string[] = [];
  let [depth, start] = [0, 0];
  for (let at = 0; at < json.length; at++) {
    const character = json[at] as string;
    if (character === '"') at = endOfString(json, at + 1) - 1;
    else if (depth === 1 && ',:]}'.includes(character)) {
      parts.push(json.slice(start, at));
      start = at + 1;
    } else if (character === ']' || character === '}') depth--;
    else if ((character === '[' || character === '{') && ++depth === 1) start = at + 1;
  }
  return parts;
}
