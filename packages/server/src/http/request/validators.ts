// Validates requests against their JSON schemas with Ajv, converts failures to Meridian errors, and parses query
// strings.

import { type ErrorCode, invalidBody, MeridianError } from '@meridian/core/base/errors';
import { orUndefined } from '@meridian/core/base/or-undefined';
import { Ajv, type ErrorObject, type ValidateFunction } from 'ajv';
import { truncateForMessage } from '../json/reader.ts';
import { schemaPropertyNames, UnknownNameError } from './unknown-names.ts';

type HttpPart = 'body' | 'querystring' | 'headers' | 'params';
type Check = (data: unknown) => true | { error: MeridianError };

/**
 * The schemas are part of the program, and `openapi.test.ts` validates them. Validating them again would
 * delay every startup. `verbose` attaches the schema to each error, for `describeAjvError`.
 */
const AJV_OPTIONS = { meta: false, validateSchema: false, verbose: true } as const;
/** For bodies. JSON has types, so `"1"` is not a number. Unknown fields are rejected, not dropped. */
const bodyAjv = new Ajv({
  ...AJV_OPTIONS,
  coerceTypes: false,
  removeAdditional: false,
  useDefaults: false,
  discriminator: true,
  allowUnionTypes: true,
});
/** For queries and headers, which are text: numbers and booleans are converted. */
const parameterAjv = new Ajv({ ...AJV_OPTIONS, coerceTypes: true, removeAdditional: false, useDefaults: false });
for (const ajv of [bodyAjv, parameterAjv]) ajv.addFormat('binary', true);

const CODES: Readonly<Record<HttpPart, ErrorCode>> = {
  body: 'INVALID_BODY',
  querystring: 'INVALID_PARAMETER',
  headers: 'INVALID_PARAMETER',
  params: 'INVALID_REQUEST',
};

/** What Fastify asks to compile: the schema of one part of a route's requests, such as the body or the query. */
export interface SchemaToCompile {
  readonly schema: unknown;
  readonly httpPart?: string | undefined;
  readonly contentType?: string | undefined;
}

/**
 * The router does not allow a query parser to throw. So for a malformed query such as `?a=%zz`, `parseQuery` adds a
 * parameter with this name, and validation then rejects the request. No client can send the name.
 */
export const UNDECODABLE_QUERY_MARKER = '\u0000undecodable';

const NON_ASCII = /[\u0080-\uffff]/;
const EMPTY_QUERY: Record<string, string | string[]> = Object.freeze(Object.create(null) as Record<string, string>);

/** A cache of compiled schemas. Many routes share a schema, and each compilation costs memory and startup time. */
const checksBySchema = new Map<string, Check>();

/** Compiles a schema for Fastify. `/openapi.json` shows the same schemas. */
export function compileValidator(part: SchemaToCompile): Check {
  const key = `${part.httpPart} ${part.contentType} ${JSON.stringify(part.schema)}`;
  const cachedCheck = checksBySchema.get(key);
  if (cachedCheck) return cachedCheck;
  const check = compile(part);
  checksBySchema.set(key, check);
  return check;
}

function compile({ schema, httpPart, contentType }: SchemaToCompile): Check {
  const part = (httpPart ?? 'body') as HttpPart;
  if (part === 'body' && contentType !== undefined && contentType !== 'application/json') return () => true;
  // The router passes exactly the route's path parameters, as strings. So plain strings need no validation.
  if (part === 'params' && hasOnlyUnconstrainedStrings(schema as WithProperties)) return () => true;
  const effectiveSchema =
    part === 'headers' ? withLowercaseNames(schema as WithProperties) : (schema as WithProperties);
  // Compiled lazily on the first request, because compiling the schemas of all routes would take a sixth of a node's
  // startup time.
  let validate: ValidateFunction | undefined;
  const integerParameters = part === 'body' ? [] : findIntegerParameters(effectiveSchema);
  const booleans = part === 'querystring' ? booleanParameterNames(effectiveSchema) : [];
  /** The last valid input, which is not validated again. Requests often share one headers or query object. */
  let lastValidInput: unknown = {};
  return (data) => {
    if (data === lastValidInput) return true;
    const invalidName = integerParameters.length === 0 ? undefined : findNonInteger(data, integerParameters);
    if (invalidName !== undefined)
      return {
        error: new MeridianError(CODES[part], `"${invalidName}" must be a whole number.`, { parameter: invalidName }),
      };
    for (const name of booleans) lowercaseBoolean(data as Record<string, unknown>, name);
    validate ??= (part === 'body' ? bodyAjv : parameterAjv).compile(effectiveSchema);
    if (!validate(data)) {
      const error = toValidationError(part, validate, data);
      // The errors reference the body, which must not stay in memory.
      validate.errors = null;
      return { error };
    }
    // Bodies are not cached, because a large body must not stay in memory.
    if (part !== 'body') lastValidInput = data;
    return true;
  };
}

function hasOnlyUnconstrainedStrings({ properties = {} }: WithProperties): boolean {
  return Object.values(properties).every((of) =>
    Object.keys(of).every((key) => key === 'type' || key === 'description'),
  );
}

interface Property {
  readonly type?: string;
  readonly enum?: readonly string[];
  readonly anyOf?: readonly Property[];
}

interface WithProperties {
  readonly properties?: Readonly<Record<string, Property>>;
}

/** Converts header names such as `Meridian-Timeout` to lower case, as Node does. */
function withLowercaseNames(schema: WithProperties): WithProperties {
  const entries = Object.entries(schema.properties ?? {}).map(([name, of]) => [name.toLowerCase(), of]);
  return { ...schema, properties: Object.fromEntries(entries) };
}

function booleanParameterNames({ properties = {} }: WithProperties): readonly string[] {
  return Object.entries(properties)
    .filter(([, { type, enum: words }]) => type === 'boolean' || words?.includes('true'))
    .map(([name]) => name);
}

/** Python writes its booleans into a query as `True` and `False`. */
function lowercaseBoolean(query: Record<string, unknown>, name: string): void {
  const value = query[name];
  if (value === 'True' || value === 'False') query[name] = value.toLowerCase();
}

/** A parameter that must be a whole number or one of `words`. */
interface IntegerParameter {
  readonly name: string;
  readonly words: readonly string[];
}

/** The integer parameters, which need an extra check because Ajv also accepts `0x10` and ` 1`. */
function findIntegerParameters({ properties = {} }: WithProperties): readonly IntegerParameter[] {
  return Object.entries(properties).flatMap(([name, property]) => {
    const { anyOf = [property] } = property;
    const words = anyOf.flatMap((of) => of.enum ?? []);
    return anyOf.some(({ type }) => type === 'integer') ? [{ name, words }] : [];
  });
}

function findNonInteger(data: unknown, numbers: readonly IntegerParameter[]): string | undefined {
  const fields = data as Record<string, unknown>;
  for (const { name, words } of numbers) {
    const value = fields[name];
    if (typeof value === 'string' && !/^-?[0-9]{1,16}$/.test(value) && !words.includes(value)) return name;
  }
  return undefined;
}

function toValidationError(part: HttpPart, validate: ValidateFunction, data: unknown): MeridianError {
  // Parsing stopped at the undecodable parameter, so Ajv may report later parameters as missing.
  if (part === 'querystring' && UNDECODABLE_QUERY_MARKER in (data as object))
    return new MeridianError('INVALID_PARAMETER', 'The query must be percent-encoded UTF-8.');
  const error = validate.errors?.[0];
  if (!error)
    return new MeridianError(
      CODES[part],
      'The request does not match the API schema. See /docs for what this call accepts.',
    );
  const unknown =
    error.keyword === 'additionalProperties' ? truncateForMessage(String(error.params.additionalProperty)) : undefined;
  if (part !== 'body') return parameterError(part, error, unknown);
  const location =
    error.instancePath === ''
      ? 'The body'
      : `"${truncateForMessage(error.instancePath.slice(1).replaceAll('/', '.'))}"`;
  if (unknown !== undefined)
    return new UnknownNameError({
      kind: 'field',
      name: unknown,
      known: schemaPropertyNames(error.parentSchema),
      problem: `${location} has the unknown field "${unknown}".`,
    });
  const hint = error.instancePath === '' && isEnvelope(validate) ? ENVELOPE_HINT : '';
  return invalidBody(`${location} ${describeAjvError(error)}.${hint}`);
}

const ENVELOPE_HINT = ' Send the value in an envelope: {"value": ...}.';

/** Whether the schema describes an *envelope*: the JSON object that wraps a `value` and its metadata. */
function isEnvelope({ schema }: ValidateFunction): boolean {
  return typeof schema === 'object' && 'value' in ((schema as WithProperties).properties ?? {});
}

/** Replacements for Ajv's messages. Every parameter is a string, unless it is repeated. */
const PARAMETER_MESSAGES: ReadonlyMap<string | undefined, string> = new Map([
  ['must be string', 'must be sent only once'],
  ['must be boolean', 'must be true or false'],
]);

function parameterError(part: HttpPart, error: ErrorObject, unknown: string | undefined): MeridianError {
  if (unknown !== undefined)
    return new UnknownNameError({
      kind: 'parameter',
      name: unknown,
      known: schemaPropertyNames(error.parentSchema),
      problem: `This call has no parameter "${unknown}".`,
    });
  if (error.keyword === 'required') {
    const missing = String(error.params.missingProperty);
    return new MeridianError(CODES[part], `The parameter "${missing}" is missing.`, { parameter: missing });
  }
  const name = truncateForMessage(error.instancePath.slice(1));
  const detail = PARAMETER_MESSAGES.get(error.message) ?? describeAjvError(error);
  return new MeridianError(CODES[part], `"${name}" ${detail}.`, { parameter: name });
}

interface SchemaPart {
  readonly type?: string;
  readonly minimum?: number;
  readonly maximum?: number;
}

function describeAjvError(error: ErrorObject): string {
  if (error.keyword === 'enum')
    return `must be one of ${(error.params.allowedValues as unknown[]).map((value) => (value === '' ? '""' : value)).join(', ')}`;
  if (error.keyword === 'required') return `has no "${error.params.missingProperty}"`;
  if (error.keyword === 'type' && error.params.type === 'object') return 'must be a JSON object';
  const { type, minimum, maximum } = (error.parentSchema ?? {}) as SchemaPart;
  if (type === 'integer') {
    const bounds = minimum === undefined || maximum === undefined ? '' : ` from ${minimum} to ${maximum}`;
    return `must be a whole number${bounds}${typeof error.data === 'string' ? ', not a string' : ''}`;
  }
  if (error.keyword === 'discriminator')
    return 'must have an "op" of get, put, delete, increment, touch or merge (a transaction also allows check)';
  return (error.message ?? 'does not match the schema').replaceAll('NOT', 'not');
}

/**
 * Parses `a=1&b=2`, where `+` is a space. Unlike most parsers, this one does not accept malformed
 * percent-encoding as literal text. A repeated name becomes an array, which every schema rejects.
 */
export function parseQuery(text: string): Record<string, string | string[]> {
  return text.length === 0 ? EMPTY_QUERY : (COMMON_QUERIES.get(text) ?? parseUncached(text));
}

/** Pre-parsed common queries. Validation converts nothing in them, so requests can share them. */
const COMMON_QUERIES = new Map(
  ['raw', ...['eventual', 'session', 'quorum', 'strong'].map((level) => `consistency=${level}`)].map((text) => [
    text,
    Object.freeze(parseUncached(text)),
  ]),
);

function parseUncached(text: string): Record<string, string | string[]> {
  const query = Object.create(null) as Record<string, string | string[]>;
  for (const pair of text.split('&')) {
    if (pair === '') continue;
    const equals = pair.indexOf('=');
    const name = decode(equals < 0 ? pair : pair.slice(0, equals));
    const value = equals < 0 ? '' : decode(pair.slice(equals + 1));
    if (name === undefined || value === undefined) {
      query[UNDECODABLE_QUERY_MARKER] = '';
      return query;
    }
    const earlierValue = query[name];
    query[name] = earlierValue === undefined ? value : [earlierValue, value].flat();
  }
  return query;
}

function decode(text: string): string | undefined {
  if (NON_ASCII.test(text)) return undefined;
  return orUndefined(() => decodeURIComponent(text.includes('+') ? text.replaceAll('+', ' ') : text));
}
