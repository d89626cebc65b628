import type { HttpAnswer } from './connection.ts';
import { exactTextOf, parseExact } from './exact-json.ts';
import { refusal } from './given-options.ts';
import { textOf } from './internal/utf8.ts';

type Parse = (text: string) => unknown;
type Fields = Readonly<Record<string, unknown>>;

/** In an answer, never inside of a text: there the quotes have a backslash before them. */
const COUNTER = /[{,]"value":(-?\d[\d.eE+-]*)[,}]/;
const WHOLE = /^-?\d+$/;
const NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:e[+-]?\d+)?$/i;

/** Options of `increment` that are numbers. `ttl`, `min` and `max` are not here: they are words that a program may well count. */
const NUMBER_OPTIONS: ReadonlySet<string> = new Set(['ttlSeconds', 'timeoutMs']);

/** Whether a step names fields. A number of `parseExact` is an object too. */
export function hasFields(step: unknown): step is Fields {
  return Object.prototype.toString.call(step) === '[object Object]' && exactTextOf(step) === undefined;
}

/**
 * Refuses options in the place of the step, which would be counted as fields.
 * @throws MeridianRequestError INVALID_PARAMETER
 */
export function refuseOptionsAsStep(step: Fields, optionNames: readonly string[]): void {
  const isOption = ([name, value]: [string, unknown]): boolean =>
    NUMBER_OPTIONS.has(name) || (typeof value === 'string' && optionNames.includes(name));
  if (Object.entries(step).some(isOption))
    throw refusal('by', '`increment` takes the amount before its options, as in `increment(key, 1, options)`.');
}

/** The number after an increment: a `bigint` if it is whole and a `number` could not hold it. `undefined` if the answer has none. */
export function counterIn(response: HttpAnswer, parse: Parse): unknown {
  const parsed = (response.json as { readonly value?: unknown } | undefined)?.value;
  if (Number.isSafeInteger(parsed)) return parsed;
  const text = COUNTER.exec(textOf(response))?.[1];
  return text === undefined ? undefined : exactSum(text, parse);
}

/** The `value` of an answer, with the digits of its numbers. */
export function exactValueIn(response: HttpAnswer): unknown {
  return (parseExact(textOf(response)) as { readonly value?: unknown } | null)?.value;
}

/** What the fields that `steps` names hold in `value`, which comes from `exactValueIn`. A missing field counts as 0. */
export function sumsOf(steps: Fields, value: unknown, parse: Parse): Fields {
  const sumOf = (name: string, step: unknown): unknown => {
    const sum = hasFields(value) && Object.hasOwn(value, name) ? value[name] : 0;
    if (hasFields(step)) return sumsOf(step, sum, parse);
    // A hash holds its numbers as strings.
    const text = exactTextOf(sum) ?? String(sum);
    if (!NUMBER.test(text)) return Number.NaN;
    return typeof step === 'bigint' ? exactSum(text, parse) : parse(text);
  };
  const sent = Object.entries(steps).filter(([, step]) => step !== undefined);
  return Object.fromEntries(sent.map(([name, step]) => [name, sumOf(name, step)]));
}

function exactSum(text: string, parse: Parse): unknown {
  if (!WHOLE.test(text)) return parse(text);
  return Number.isSafeInteger(Number(text)) ? Number(text) : BigInt(text);
}
