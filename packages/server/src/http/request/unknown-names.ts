// Builds the errors for unknown fields and parameters, with advice on the correct name or location. An unknown option
// may be meant as a safeguard, such as a dry run, a condition or a TTL, so the advice never says to omit it.
import { MeridianError } from '@meridian/core/base/errors';
import { findClosestWord } from '@meridian/core/base/nearest';
import type { FastifySchema } from 'fastify';

/** The names allowed in one part of a request: its query, headers or body. */
interface RequestPart {
  readonly names: readonly string[];
  /** The sentence that tells the client to use this name in this part. */
  readonly advice: (name: string) => string;
}

/** A concept for which other stores and clients use different names. */
interface Concept {
  /** Those other names, as normalized by `normalizeName`. */
  readonly synonyms: RegExp;
  /** The concept's names in the Meridian calls that support it. */
  readonly names?: readonly string[];
  /** Appended after the advice with the correct name. */
  readonly remark?: string;
  /** The advice for calls that do not support the concept. */
  readonly adviceIfUnsupported?: string;
}

const CONCEPTS: readonly Concept[] = [
  {
    synonyms: /^(?:dry|dryrun|preview|simulate|noop|whatif|validateonly)$/,
    names: ['dryRun'],
    adviceIfUnsupported: 'This call has no dry run: it always takes effect.',
  },
  {
    synonyms: /^(?:ns|namespace|db|database|bucket|table)$/,
    names: ['namespace'],
    adviceIfUnsupported: 'A namespace is named in the path, as in /namespaces/NAME/kv/KEY.',
  },
  { synonyms: /^(?:consisten.*|level|mode|strong|quorum|linearizable)$/, names: ['mode', 'consistency'] },
  {
    synonyms: /^(?:(?:default)?ttl.*|expir.*|exp?|px|lifetime|maxage|timetolive)$/,
    names: ['ttl', 'defaultTtl'],
    remark: 'It is a duration in seconds.',
  },
  {
    synonyms: /^(?:if.*|cas|nx|xx|etag|version|condition.*|prev(?:value|index|exist))$/,
    adviceIfUnsupported:
      'Conditions are "ifMatch" and "ifNoneMatch" in a transaction, and the headers "If-Match" and "If-None-Match" in a single write.',
  },
  {
    synonyms: /^(?:atomic|transaction|transactional)$/,
    adviceIfUnsupported: 'To apply several operations atomically, use POST /namespaces/NAME/transaction.',
  },
  { synonyms: /^(?:pagesize|maxkeys)$/, names: ['limit'] },
  { synonyms: /^(?:by|amount|delta)$/, names: ['increment'] },
  { synonyms: /^(?:regions?|replicas)$/, names: ['placement'] },
  { synonyms: /^quota$/, names: ['quotaBytes'] },
];

/**
 * Response fields that a write accepts and ignores, so that a response can be sent back. They are
 * never suggested: a caller who sent one as a safeguard would be unprotected.
 */
const IGNORED_FIELDS = ['time', 'region', 'conflict', 'conflicts', 'overruled', 'status', 'version'];

/** Removes `IGNORED_FIELDS` from the fields of a write, which are recognized by including `value`. */
function withoutIgnored(names: readonly string[]): readonly string[] {
  return names.includes('value') ? names.filter((name) => !IGNORED_FIELDS.includes(name)) : names;
}

/** Normalizes a name, so that `dry_run`, `dryRun` and `Meridian-Dry-Run` are equal. */
function normalizeName(name: string): string {
  return name.toLowerCase().replaceAll(/^meridian|[-_ ]/g, '');
}

const namesAllowedInSamePart = (names: readonly string[]): RequestPart => ({
  names,
  advice: (name) => `It is called "${name}" here.`,
});
export const namesAllowedInQuery = (names: readonly string[]): RequestPart => ({
  names,
  advice: (name) => `Send it as "${name}" in the query.`,
});
export const namesAllowedInHeaders = (names: readonly string[]): RequestPart => ({
  names,
  advice: (name) => `Send it as the header "${name}".`,
});
/** In a route with several media types, only a JSON body has fields. Any other is data, such as the value itself. */
const namesAllowedInBody = (body: unknown): RequestPart => ({
  names: withoutIgnored(schemaPropertyNames(body)),
  advice: (name) =>
    Object.keys((body as ObjectSchema).content ?? {}).length > 1
      ? `Send it as "${name}" in the body, which must then be an application/json object with the data in a field. A body of another type has no room for options.`
      : `Send it as "${name}" in the body.`,
});

/**
 * Advice on how to spell an unknown name, or where to send it: for `dry_run`, `Send it as "dryRun" in the query.`
 * Request parts that are listed first are preferred. `undefined` if no part has a similar name.
 */
export function adviceForUnknownName(unknown: string, parts: readonly RequestPart[]): string | undefined {
  const word = normalizeName(unknown);
  const known = parts.flatMap(({ names, advice }) =>
    names.map((name) => ({ name, word: normalizeName(name), advice })),
  );
  const exactMatch = known.find((one) => one.word === word);
  if (exactMatch) return exactMatch.advice(exactMatch.name);
  const concept = CONCEPTS.find(({ synonyms }) => synonyms.test(word));
  const synonym = known.find(({ name }) => concept?.names?.includes(name));
  if (synonym) return joinSentences(synonym.advice(synonym.name), concept?.remark);
  if (concept) return undefined;
  // Allow only one edit in a short word, because two can make a different word, such as "purge" from "prune".
  const nearestWord = findClosestWord(
    word,
    known.map((one) => one.word),
    word.length > 5 ? 2 : 1,
  );
  const intendedName = known.find((one) => one.word === nearestWord);
  return intendedName?.advice(intendedName.name);
}

interface UnknownName {
  readonly kind: 'field' | 'parameter';
  readonly name: string;
  /** The names that are valid in the same location. */
  readonly known: readonly string[];
  /** The first sentence of the error. */
  readonly problem: string;
  /** The last sentence of the error. */
  readonly hint?: string | undefined;
}

/** The error for a body field or query parameter that the call does not support. */
export class UnknownNameError extends MeridianError {
  readonly #unknown: UnknownName;

  constructor(unknown: UnknownName, otherParts: readonly RequestPart[] = []) {
    const { kind, name, problem, hint } = unknown;
    const known = withoutIgnored(unknown.known);
    const advice =
      adviceForUnknownName(name, [namesAllowedInSamePart(known), ...otherParts]) ??
      CONCEPTS.find(({ synonyms }) => synonyms.test(normalizeName(name)))?.adviceIfUnsupported ??
      (known.length === 0 ? `It takes no ${kind}s.` : `Its ${kind}s are: ${known.join(', ')}.`);
    super(kind === 'field' ? 'INVALID_BODY' : 'INVALID_PARAMETER', joinSentences(problem, advice, hint), {
      [kind]: name,
    });
    this.#unknown = unknown;
  }

  /** The same error, with advice that also considers the route's other request parts. */
  withAdviceForRoute({ querystring, body, headers }: FastifySchema = {}): UnknownNameError {
    const otherPart =
      this.#unknown.kind === 'field' ? namesAllowedInQuery(schemaPropertyNames(querystring)) : namesAllowedInBody(body);
    return new UnknownNameError(this.#unknown, [namesAllowedInHeaders(schemaPropertyNames(headers)), otherPart]);
  }
}

interface ObjectSchema {
  readonly properties?: object;
  readonly content?: Readonly<Record<string, { readonly schema: ObjectSchema }>>;
}

/** The property names of a schema. For a body with several media types, the property names of its JSON schema. */
export function schemaPropertyNames(schema: unknown): readonly string[] {
  const { properties, content } = (schema ?? {}) as ObjectSchema;
  return Object.keys(properties ?? content?.['application/json']?.schema.properties ?? {});
}

function joinSentences(...all: readonly (string | undefined)[]): string {
  return all.filter((sentence) => sentence !== undefined).join(' ');
}
