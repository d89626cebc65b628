import { type Accepted, type Advice, HINTS } from './accepted-options.ts';
import { isRecord, refusal } from './kinds.ts';
import { plainOptions } from './option-kinds.ts';

export { refusal };

type Given = Readonly<Record<string, unknown>>;

/** The TTLs of Deno KV, Cloudflare KV and clients of Redis: the option that takes their place, and their unit. */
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

/** What a read returns can be passed as the options of a write, whole or in part. */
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

/** For these options, `false` asks for something. */
const CREATING = /^(?:create|upsert|createif(?:missing|notexists|absent))$/;

/** A program that passes its data as options must not fill the log or the memory. */
const WARNINGS_MAX = 100;
const warned = new Set<string>();

/**
 * Checks the options of a call, which no compiler has done for plain JavaScript, and returns them as plain values of their kinds.
 * Translates the TTLs of other clients, and warns once of each option that is ignored.
 * @throws MeridianRequestError INVALID_PARAMETER for a value of another kind, or if ignoring an option could change the outcome
 */
export function optionsOf<Options extends object>(
  method: string,
  given: Options | undefined,
  accepted: Accepted,
): Options {
  if (given === undefined || given === null) return {} as Options;
  if (Object(given)['~standard'])
    throw refusal('options', `\`${method}\` takes a schema as an option: \`{ schema }\`.`);
  if (!isRecord(given)) {
    checkOtherArgument(method, given, accepted);
    return {} as Options;
  }
  const names: readonly string[] = accepted.names;
  const isKnown = Object.keys(given).every((name) => names.includes(name));
  const options = plainOptions(
    isKnown ? given : withOthersChecked(method, given, names, accepted.refused),
    accepted.names,
  );
  // Options that only the client itself and the command line pass, such as `TURN`.
  for (const own of Object.getOwnPropertySymbols(given)) options[own] = Reflect.get(given, own);
  return options as Options;
}

function withOthersChecked(method: string, given: Given, names: readonly string[], rejected: Advice): Given {
  const options = withOwnTtl(given, names);
  const isReadResult = 'value' in options || ('context' in options && names.includes('context'));
  for (const [name, value] of Object.entries(options)) {
    if (value === false && CREATING.test(normalizedName(name)) && !names.includes(name)) warnOfCreating(method, name);
    if (names.includes(name) || isUnset(name, value) || (isReadResult && READ_RESULT_FIELDS.has(name))) continue;
    const meant = names.find((known) => normalizedName(known) === normalizedName(name));
    const instead = meant === undefined ? adviceFor(name, rejected) : `Use \`${meant}\`.`;
    if (instead !== undefined) throw refusal(name, `\`${method}\` has no option \`${name}\`. ${instead}`);
    warnOnce(name, `\`${method}\` ignores the option \`${name}\`. ${adviceFor(name, HINTS) ?? ''}`.trimEnd());
  }
  return options;
}

/**
 * Replaces a TTL of another client with one of `names`. Milliseconds are rounded up to seconds. A `ttlSeconds` or `ttl` wins.
 * @throws MeridianRequestError INVALID_PARAMETER if it is no positive number
 */
export function withOwnTtl<Options extends object>(given: Options, names: readonly string[]): Options {
  let options = given as Given;
  for (const [name, value] of Object.entries(given)) {
    const [option = '', unitMs = 0] = TTLS.get(normalizedName(name)) ?? [];
    if (!names.includes(option)) continue;
    const { [name]: _replaced, ...others } = options;
    options = others;
    if (isUnset(name, value) || others.ttlSeconds !== undefined || others.ttl !== undefined) continue;
    const ms = typeof value === 'number' || typeof value === 'string' ? Number(value) * unitMs : Number.NaN;
    if (!(ms > 0 && ms <= TIME_MS_MAX))
      throw refusal(
        name,
        `The option \`${name}\` must be a number above 0. Or use \`ttlSeconds\`, where \`null\` is for ever.`,
      );
    options = { ...others, [option]: option === 'ttlSeconds' ? Math.ceil(ms / 1_000) : new Date(ms).toISOString() };
  }
  return options as Options;
}

/**
 * Makes methods that have no options check the argument after their last one, where a caller would pass them.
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
      optionsOf(name, given[count] as object | undefined, accepted);
      return method.apply(this, given);
    };
  }
}

/** For what clients of Redis take in the place of options: a callback, more keys, or words such as `'EX', 60`. */
function checkOtherArgument(method: string, given: unknown, { names, isWrite }: Accepted): void {
  if (typeof given === 'function') throw refusal('options', `\`${method}\` takes no callback. It returns a promise.`);
  const problem = `\`${method}\` takes its options as an object`;
  // `keys.map(remove)` passes an index, which these calls cannot take for a TTL or a limit.
  const isIndex = typeof given === 'number' && (method === 'delete' || names.length === 0);
  if (!isWrite || isIndex) warnOnce(problem, `${problem}, and ignores anything else in their place.`);
  else if (method === 'delete') throw refusal('options', `${problem}. For several keys, use \`batch\`.`);
  else throw refusal('options', `${problem}${names.includes('ttlSeconds') ? ', such as `{ ttlSeconds: 60 }`' : ''}.`);
}

function warnOfCreating(method: string, name: string): void {
  const warning = `\`${method}\` ignores \`${name}: false\`. To write only a key that has a value, pass \`create: false\` to \`update\` or \`merge\`.`;
  warnOnce(`${name}: false`, warning);
}

/** In Deno KV, `versionstamp: null` is a condition: the key has no value. Database 0 is the default of Redis. */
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

/** Warns once in a process for each `subject`. */
export function warnOnce(subject: string, warning: string): void {
  if (warned.has(subject) || warned.size >= WARNINGS_MAX) return;
  warned.add(subject);
  console.warn(`Meridian: ${warning}`);
}

/** @deprecated Use `withOwnTtl`. */
export function withOwnLifetime<Options extends object>(given: Options, names: readonly string[]): Options {
  return withOwnTtl(given, names);
}
