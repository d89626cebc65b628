import { parseExact } from '@meridian/client/exact-json';
import { parseJson } from '@meridian/client/parse-json';
import { orUndefined } from '@meridian/core/base/or-undefined';

/** The JSON object in an argument, with the digits of its numbers. `undefined` if the argument is anything else. */
export function parseExactObject(json: string): object | undefined {
  return /^\s*\{/.test(json) ? orUndefined(() => parseExact(json) as object) : undefined;
}

/** The object if the whole text is one JSON object, else `undefined`. Long numbers lose digits. */
export function parseObject(text: string): Readonly<Record<string, unknown>> | undefined {
  return text.startsWith('{') ? orUndefined(() => parseJson(text) as Record<string, unknown>) : undefined;
}
