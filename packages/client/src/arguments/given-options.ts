// Validates and normalizes the options passed to a client call at runtime.

import type { Accepted } from './accepted-options.ts';
import { plainOptions } from './option-validators.ts';
import { rejectContextOfMissingKey, rejectOptionalEntry, rejectUnusedContext, withReadValue } from './read-results.ts';
import { invalidArgumentError, isRecord } from './validators.ts';

type GivenOptions = Readonly<Record<string, unknown>>;

/** The TTL options of Deno KV, Cloudflare KV and Redis clients, each with its Meridian equivalent and its unit. */
const TTLS: ReadonlyMap<string, readonly [option: 'ttlSeconds' | 'expiresAt', unitMs: number]> = new Map([
  ['expirein', ['ttlSeconds', 1]],
  ['expirationttl', ['ttlSeconds', 1_000]],
  ['ex', ['ttlSeconds', 1_000]],
  ['px', ['ttlSeconds', 1]],
  ['expiration', ['expiresAt', 1_000]],
  ['exat', ['expiresAt', 1_000]],
  ['pxat', ['expiresAt', 1]],
]);
/** The latest time that a `Date` can hold. */
const TIME_MS_MAX = 8.64e15;

/** The fields of a result, which can be passed as the options of a write. */
const RESULT_FIELDS: ReadonlySet<string> = new Set([
  'key',
  'value',
  'contentType',
  'encoding',
  'region',
  'time',
  'expiresAt',
  'conflict',
  'conflicts',
  'overruled',
  'siblings',
  'status',
  'entry',
  'head',
  'context',
  'valueContext',
  'etag',
  'version',
  'receipt',
  'bytes',
  'isNew',
  'existed',
  'mirrored',
]);

/** `keys.map(client.get, client)` passes an index as the options, and in these calls a number can mean nothing else. */
const METHODS_FOR_MAP: ReadonlySet<string> = new Set(['get', 'read', 'getRaw', 'delete', 'tx.get', 'tx.delete']);

/** The calls that replace what their context names, and so depend on it. */
const REPLACING_METHODS: ReadonlySet<string> = new Set(['put', 'putText', 'putRaw', 'delete', 'merge']);

/** The writes of one key that take no context. */
const CONTEXT_FREE_METHODS: ReadonlySet<string> = new Set([
  'increment',
  'touch',
  'update',
  'tx.put',
  'tx.delete',
  'tx.increment',
  'tx.merge',
]);

/**
 * Validates a call's options, which no compiler has checked in plain JavaScript, and returns a validated copy, made
 * by `plainOptions`. Translates other clients' TTL options.
 * @throws MeridianRequestError INVALID_PARAMETER for an invalid value, or an option that the call does not apply
 */
export function validateOptions<Options extends object>(
  method: string,
  given: Options | undefined,
  accepted: Accepted,
): Options {
  if (given === undefined || given === null || (typeof given === 'number' && METHODS_FOR_MAP.has(method)))
    return {} as Options;
  // `~standard` marks a validation schema, as from Zod.
  if (Object(given)['~standard'])
    throw invalidArgumentError('options', `\`${method}\` takes a schema as an option: \`{ schema }\`.`);
  if (typeof given === 'function')
    throw invalidArgumentError('options', `\`${method}\` takes no callback. It returns a promise.`);
  if (!isRecord(given))
    throw invalidArgumentError('options', `\`${method}\` takes its options as an object. ${listOf(accepted)}`);
  const names: readonly string[] = accepted;
  const areAllAccepted = Object.keys(given).every((name) => names.includes(name));
  const options = plainOptions(areAllAccepted ? given : withoutUnknownOptions(method, given, names), accepted);
  if (REPLACING_METHODS.has(method)) rejectContextOfMissingKey(options);
  // Copies the internal options that only the client itself and the CLI pass. Their keys are symbols.
  for (const symbol of Object.getOwnPropertySymbols(given)) options[symbol] = Reflect.get(given, symbol);
  return options as Options;
}

function withoutUnknownOptions(method: string, given: GivenOptions, names: readonly string[]): GivenOptions {
  if (names.includes('context')) rejectOptionalEntry(method, given);
  else if (CONTEXT_FREE_METHODS.has(method)) rejectUnusedContext(method, given);
  const options = withOwnTtl(given, names);
  const isResult = isResultOfCall(options, names);
  for (const [name, value] of Object.entries(options))
    if (value !== undefined && !names.includes(name) && !(isResult && RESULT_FIELDS.has(name)))
      throw invalidArgumentError(name, `\`${method}\` has no option \`${name}\`. ${listOf(names)}`);
  return method.startsWith('put') ? withReadValue(options) : options;
}

/** As in `put(key, value, await read(key))`. In options written by hand, a `version` or an `expiresAt` is meant to have an effect. */
function isResultOfCall(options: GivenOptions, names: readonly string[]): boolean {
  if ('value' in options && 'time' in options) return true;
  const hasContext = names.includes('context') && (options.context ?? options.valueContext) !== undefined;
  return hasContext && ['key', 'value', 'head', 'region'].some((name) => name in options);
}

function listOf(names: readonly string[]): string {
  return names.length === 0 ? 'It has no options.' : `Its options are \`${names.toSorted().join('`, `')}\`.`;
}

/**
 * Replaces another client's TTL option with Meridian's equivalent, if that is among the accepted `names`. For example,
 * `{ px: 1500 }` becomes `{ ttlSeconds: 2 }`, rounded up.
 * @throws MeridianRequestError INVALID_PARAMETER if the TTL is not a positive number, or is not the only one
 */
export function withOwnTtl<Options extends object>(given: Options, names: readonly string[]): Options {
  let options = given as GivenOptions;
  for (const [name, value] of Object.entries(given)) {
    const [option = '', unitMs = 0] = TTLS.get(normalizedName(name)) ?? [];
    if (!names.includes(option)) continue;
    const { [name]: _replaced, ...others } = options;
    options = others;
    if ((value ?? false) === false) continue;
    if (others.ttlSeconds !== undefined || others.ttl !== undefined)
      throw invalidArgumentError(name, `The option \`${name}\` is a second TTL. Pass only \`ttlSeconds\`.`);
    const ms = typeof value === 'number' || typeof value === 'string' ? Number(value) * unitMs : Number.NaN;
    if (!(ms > 0 && ms <= TIME_MS_MAX))
      throw invalidArgumentError(
        name,
        `The option \`${name}\` must be a number above 0. Or use \`ttlSeconds\`, where \`null\` means no expiry.`,
      );
    options = { ...others, [option]: option === 'ttlSeconds' ? Math.ceil(ms / 1_000) : new Date(ms).toISOString() };
  }
  return options as Options;
}

/**
 * Wraps methods that take no options, so that they validate the extra argument in which a caller would pass options.
 * @param counts how many arguments each method takes
 */
export function expectNoOptions<Client extends object>(
  prototype: Client,
  counts: { readonly [Method in keyof Client]?: number },
): void {
  const methods = prototype as Record<string, (...given: unknown[]) => Promise<unknown>>;
  for (const [name, count] of Object.entries(counts) as [string, number][]) {
    const method = methods[name] as (typeof methods)[string];
    methods[name] = async function (this: Client, ...given) {
      validateOptions(name, given[count] as object | undefined, []);
      return method.apply(this, given);
    };
  }
}

function normalizedName(name: string): string {
  return name.toLowerCase().replaceAll(/[-_]/g, '');
}
