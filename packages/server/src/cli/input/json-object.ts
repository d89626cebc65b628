import { parseExact } from '@meridian/client/exact-json';
import { parseJson } from '@meridian/client/json/parse-json';
import { orUndefined } from '@meridian/core/base/or-undefined';

/** Parses an argument as a JSON object, preserving the precision of numbers. Returns `undefined` if the argument is anything else. */
export function parseExactObject(json: string): object | undefined {
  return /^\s*\{/.test(json) ? orUndefined(() => parseExact(json) as object) : undefined;
}

/** Parses the text if it is exactly one JSON object, and otherwise returns `undefined`. Long numbers lose precision. */
export function parseObject(text: string): Readonly<Record<string, unknown>> | undefined {
  return text.startsWith('{') ? orUndefined(() => parseJson(text) as Record<string, unknown>) : undefined;
}
