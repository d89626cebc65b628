// A response parser for `meridian get` and `meridian export`, which must print each value exactly as it was stored.

import { endOfString } from '@meridian/client/json/parse-json';

const QUOTE = 0x22;
const COMMA = 0x2c;
const COLON = 0x3a;
const [BRACKET_OPEN, BRACKET_CLOSE, BRACE_OPEN, BRACE_CLOSE] = [0x5b, 0x5d, 0x7b, 0x7d];

/** The nesting depth of an item's fields in a listing: in `{"items":[{"value":1}]}`, three brackets enclose `value`. */
const ITEM_DEPTH = 3;

/**
 * Parses a response, but keeps each `value` as the JSON text that was received: the values of a listing's
 * items and their siblings, or the value of a single entry. Parsing would alter a value: JavaScript moves numeric property names
 * to the front, and drops duplicate names. Other responses are parsed as usual.
 */
export function parseKeepingRawValues(json: string): unknown {
  const parsed: unknown = JSON.parse(json);
  const { items, value } = (parsed ?? {}) as { items?: unknown; value?: unknown };
  if (value !== undefined) return { ...(parsed as object), value: rawFields(json, 1, 'value')[0] };
  if (!Array.isArray(items)) return parsed;
  const texts = rawFields(json, ITEM_DEPTH, 'value');
  const siblingTexts = items.some(({ siblings }) => siblings) ? rawFields(json, ITEM_DEPTH, 'siblings') : [];
  const withRawValues = (item: { readonly siblings?: readonly object[] }, at: number): object => {
    if (!item.siblings) return { ...item, value: texts[at] };
    const values = rawFields(siblingTexts[at] ?? '', 2, 'value');
    return {
      ...item,
      value: texts[at],
      siblings: item.siblings.map((one, index) => ({ ...one, value: values[index] })),
    };
  };
  return { ...(parsed as object), items: items.map(withRawValues) };
}

/** The text of this field in each object at this depth. `json` must be valid JSON. */
export function rawFields(json: string, itemDepth: number, field: string): (string | undefined)[] {
  const texts: (string | undefined)[] = [];
  let depth = 0;
  let name = '';
  let value: string | undefined;
  let valueStart: number | undefined;
  const finishValue = (at: number) => {
    if (valueStart !== undefined) value = json.slice(valueStart, at);
    valueStart = undefined;
  };
  for (let at = 0; at < json.length; at++) {
    const code = json.charCodeAt(at);
    if (code === QUOTE) {
      const closingQuoteAt = endOfString(json, at + 1) - 1;
      if (depth === itemDepth && valueStart === undefined) name = json.slice(at + 1, closingQuoteAt);
      at = closingQuoteAt;
    } else if (code === COLON) {
      if (depth === itemDepth && name === field) valueStart ??= at + 1;
    } else if (code === COMMA) {
      if (depth === itemDepth) {
        finishValue(at);
        name = '';
      }
    } else if (code === BRACE_OPEN || code === BRACKET_OPEN) {
      depth += 1;
    } else if (code === BRACE_CLOSE || code === BRACKET_CLOSE) {
      if (depth === itemDepth) {
        finishValue(at);
        texts.push(value);
        [name, value] = ['', undefined];
      }
      depth -= 1;
    }
  }
  return texts;
}
