import { parseExact } from '@meridian/client/exact-json';

/** The JSON object in an argument, with the digits of its numbers. `undefined` if the argument is anything else. */
export function objectIn(json: string): object | undefined {
  try {
    return /^\s*\{/.test(json) ? (parseExact(json) as object) : undefined;
  } catch {
    return undefined;
  }
}
