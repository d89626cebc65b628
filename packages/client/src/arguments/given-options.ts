// Validates and normalizes the options passed to a client call at runtime.

import { type Accepted, type Advice, HINTS } from './accepted-options.ts';
import { plainOptions } from './option-validators.ts';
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

/** The fields of a read result, which can be passed as the options of a write, whole or in part. */
const READ_RESULT_FIELDS: ReadonlySet<string> = new Set([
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
]);

/** `create: false` and its synonyms forbid creating the key, so unlike other `false` options they are not "unset". */
const CREATE_OPTION_NAMES = /^(?:create|upsert|createif(?:missing|notexists|absent))$/;

/** Caps the warnings, so that a program that passes its data as options does not flood the log or the memory. */
const WARNINGS_MAX = 100;
const warnedSubjects = new Set<string>();

/**
 * Validates a call's options, which no compiler has checked in plain JavaScript, and returns a validated copy, made
 * by `plainOptions`. Translates other clients' TTL options, and warns once per ignored option.
 * @param accepted the `names` of the call's options, and patterns for names that are `refused` rather than ignored
 * @throws MeridianRequestError INVALID_PARAMETER for an invalid value, or if ignoring an option could change the
 * outcome
 */
export function validateOptions<Options extends object>(
  method: string,
  given: Options | undefined,
  accepted: Accepted,
): Options {
  if (given === undefined || given === null) return {} as Options;
  // `~standard` marks a validation schema, as from Zod.
  if (Object(given)['~standard'])
    throw invalidArgumentError('options', `\`${method}\` takes a schema as an option: \`{ schema }\`.`);
  if (!isRecord(given)) {
    checkNonObjectOptions(method, given, accepted);
    return {} as Options;
  }
  const names: readonly string[] = accepted.names;
  const areAllAccepted = Object.keys(given).every((name) => names.includes(name));
  const options = plainOptions(
    areAllAccepted ? given : withUnknownOptionsChecked(method, given, names, accepted.refused),
    accepted.names,
  );
  // Copies the internal options that only the client itself and the CLI pass. Their keys are symbols.
  for (const symbol of Object.getOwnPropertySymbols(given)) options[symbol] = Reflect.get(given, symbol);
  return options as Options;
}

/** Handles the options that the call does not accept: translates TTL options, and rejects or warns about the rest. */
function withUnknownOptionsChecked(
  method: string,
  given: GivenOptions,
  names: readonly string[],
  rejected: Advice,
): GivenOptions {
  const options = withOwnTtl(given, names);
  // As in `put(key, value, entry)`. The fields of a read result that are not options are then ignored silently.
  const isReadResult = 'value' in options || ('context' in options && names.includes('context'));
  for (const [name, value] of Object.entries(options)) {
    if (value === false && CREATE_OPTION_NAMES.test(normalizedName(name)) && !names.includes(name))
      warnOfIgnoredCreateOption(method, name);
    if (names.includes(name) || isUnset(name, value) || (isReadResult && READ_RESULT_FIELDS.has(name))) continue;
    const intendedName = names.find((known) => normalizedName(known) === normalizedName(name));
    const rejectionAdvice = intendedName === undefined ? adviceFor(name, rejected) : `Use \`${intendedName}\`.`;
    if (rejectionAdvice !== undefined)
      throw invalidArgumentError(name, `\`${method}\` has no option \`${name}\`. ${rejectionAdvice}`);
    warnOnce(name, `\`${method}\` ignores the option \`${name}\`. ${adviceFor(name, HINTS) ?? ''}`.trimEnd());
  }
  return options;
}

/**
 * Replaces another client's TTL option with Meridian's equivalent, if that is among the accepted `names`. For example,
 * `{ px: 1500 }` becomes `{ ttlSeconds: 2 }`, rounded up. An explicit `ttlSeconds` or `ttl` takes precedence.
 * @throws MeridianRequestError INVALID_PARAMETER if the TTL is not a positive number
 */
export function withOwnTtl<Options extends object>(given: Options, names: readonly string[]): Options {
  let options = given as GivenOptions;
  for (const [name, value] of Object.entries(given)) {
    const [option = '', unitMs = 0] = TTLS.get(normalizedName(name)) ?? [];
    if (!names.includes(option)) continue;
    const { [name]: _replaced, ...others } = options;
    options = others;
    if (isUnset(name, value) || others.ttlSeconds !== undefined || others.ttl !== undefined) continue;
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
  accepted: Accepted,
  counts: { readonly [Method in keyof Client]?: number },
): void {
  const methods = prototype as Record<string, (...given: unknown[]) => Promise<unknown>>;
  for (const [name, count] of Object.entries(counts) as [string, number][]) {
    const method = methods[name] as (typeof methods)[string];
    methods[name] = async function (this: Client, ...given) {
      validateOptions(name, given[count] as object | undefined, accepted);
      return method.apply(this, given);
    };
  }
}

/** Handles what Redis clients accept in place of options: a callback, more keys, or words such as `'EX', 60`. */
function checkNonObjectOptions(method: string, given: unknown, { names, isWrite }: Accepted): void {
  if (typeof given === 'function')
    throw invalidArgumentError('options', `\`${method}\` takes no callback. It returns a promise.`);
  const problem = `\`${method}\` takes its options as an object`;
  // `Array.map` passes an index as the second argument, as in `keys.map(client.delete, client)`. For `delete` and for
  // calls without options, a number cannot be meant as a TTL or a limit, so it is safe to ignore.
  const isIndex = typeof given === 'number' && (method === 'delete' || names.length === 0);
  if (!isWrite || isIndex) warnOnce(problem, `${problem}, and has ignored an argument that is not an object.`);
  else if (method === 'delete') throw invalidArgumentError('options', `${problem}. For several keys, use \`batch\`.`);
  else
    throw invalidArgumentError(
      'options',
      `${problem}${names.includes('ttlSeconds') ? ', such as `{ ttlSeconds: 60 }`' : ''}.`,
    );
}

function warnOfIgnoredCreateOption(method: string, name: string): void {
  const warning = `\`${method}\` ignores \`${name}: false\`. To write only a key that has a value, pass \`create: false\` to \`update\` or \`merge\`.`;
  warnOnce(`${name}: false`, warning);
}

/**
 * Whether a value amounts to not setting the option. In Deno KV, `versionstamp: null` is a condition:
 * the key has no value. Database 0 is the Redis default.
 */
function isUnset(name: string, value: unknown): boolean {
  if (value === null) return name !== 'versionstamp';
  return value === undefined || value === false || (name === 'db' && value === 0);
}

function normalizedName(name: string): string {
  return name.toLowerCase().replaceAll(/[-_]/g, '');
}

function adviceFor(name: string, advice: Advice): string | undefined {
  return advice.find(([names]) => names.test(normalizedName(name)))?.[1];
}

/** Warns once per process and `subject`. */
export function warnOnce(subject: string, warning: string): void {
  if (warnedSubjects.has(subject) || warnedSubjects.size >= WARNINGS_MAX) return;
  warnedSubjects.add(subject);
  console.warn(`Meridian: ${warning}`);
}
