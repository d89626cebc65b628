// An unknown option may be meant to guard its request, like a dry run, a condition or a TTL. So no advice here says to leave it out.
import { MeridianError } from '@meridian/core/base/errors';
import { nearest } from '@meridian/core/base/nearest';
import type { FastifySchema } from 'fastify';

/** The names that one part of a request may have. */
interface Place {
  readonly names: readonly string[];
  readonly advice: (name: string) => string;
}

/** Something that other stores and clients have other words for. */
interface Meaning {
  /** These words, as `bare` writes them. */
  readonly words: RegExp;
  /** What it is called in the calls that have it. */
  readonly names?: readonly string[];
  /** Follows the right name. */
  readonly remark?: string;
  /** For calls that do not have it. */
  readonly otherwise?: string;
}

const MEANINGS: readonly Meaning[] = [
  {
    words: /^(?:dry|dryrun|preview|simulate|noop|whatif|validateonly)$/,
    names: ['dryRun'],
    otherwise: 'This call has no dry run: it always takes effect.',
  },
  {
    words: /^(?:ns|namespace|db|database|bucket|table)$/,
    names: ['namespace'],
    otherwise: 'A namespace is named in the path, as in /namespaces/NAME/kv/KEY.',
  },
  { words: /^(?:consisten.*|level|mode|strong|quorum|linearizable)$/, names: ['mode', 'consistency'] },
  {
    words: /^(?:(?:default)?ttl.*|expir.*|exp?|px|lifetime|maxage|timetolive)$/,
    names: ['ttl', 'defaultTtl'],
    remark: 'It is a duration in seconds.',
  },
  {
    words: /^(?:if.*|cas|nx|xx|etag|version|condition.*|prev(?:value|index|exist))$/,
    otherwise:
      'Conditions are "ifMatch" and "ifNoneMatch" in a transaction, and the headers "If-Match" and "If-None-Match" in a single write.',
  },
  { words: /^(?:atomic|transaction|transactional)$/, otherwise: 'Only a transaction is all or nothing.' },
  { words: /^(?:pagesize|maxkeys)$/, names: ['limit'] },
  { words: /^(?:by|amount|delta)$/, names: ['increment'] },
  { words: /^(?:regions?|replicas)$/, names: ['placement'] },
  { words: /^quota$/, names: ['quotaBytes'] },
];

/** A write accepts these fields of an answer that is sent back, and ignores them. Who sent one as a guard would have none. */
const IGNORED_FIELDS = ['time', 'region', 'conflict', 'conflicts', 'overruled', 'status', 'version'];

function withoutIgnored(names: readonly string[]): readonly string[] {
  return names.includes('value') ? names.filter((name) => !IGNORED_FIELDS.includes(name)) : names;
}

/** `dry_run`, `dryRun` and `Meridian-Dry-Run` are the same word. */
function normalizeName(name: string): string {
  return name.toLowerCase().replaceAll(/^meridian|[-_ ]/g, '');
}

const inSamePlace = (names: readonly string[]): Place => ({ names, advice: (name) => `It is called "${name}" here.` });
export const inQuery = (names: readonly string[]): Place => ({
  names,
  advice: (name) => `Send it as "${name}" in the query.`,
});
export const inHeaders = (names: readonly string[]): Place => ({
  names,
  advice: (name) => `Send it as the header "${name}".`,
});
const inBody = (names: readonly string[]): Place => ({ names, advice: (name) => `Send it as "${name}" in the body.` });

/** How to spell an unknown name, or where to send it. Earlier places are preferred. `undefined` if they have nothing like it. */
export function spellingOf(unknown: string, places: readonly Place[]): string | undefined {
  const word = normalizeName(unknown);
  const known = places.flatMap(({ names, advice }) =>
    names.map((name) => ({ name, word: normalizeName(name), advice })),
  );
  const same = known.find((one) => one.word === word);
  if (same) return same.advice(same.name);
  const meaning = MEANINGS.find(({ words }) => words.test(word));
  const meant = known.find(({ name }) => meaning?.names?.includes(name));
  if (meant) return sentences(meant.advice(meant.name), meaning?.remark);
  if (meaning) return undefined;
  // Two wrong letters make another word of a short one, such as "purge" of "prune".
  const similar = nearest(
    word,
    known.map((one) => one.word),
    word.length > 5 ? 2 : 1,
  );
  const misspelt = known.find((one) => one.word === similar);
  return misspelt?.advice(misspelt.name);
}

interface UnknownName {
  readonly kind: 'field' | 'parameter';
  readonly name: string;
  /** The names that may stand where it stood. */
  readonly known: readonly string[];
  /** The first sentence of the error. */
  readonly problem: string;
  /** The last one. */
  readonly hint?: string | undefined;
}

/** A field of a body or a parameter of a query that the call does not have. */
export class UnknownNameError extends MeridianError {
  readonly #unknown: UnknownName;

  constructor(unknown: UnknownName, elsewhere: readonly Place[] = []) {
    const { kind, name, problem, hint } = unknown;
    const known = withoutIgnored(unknown.known);
    const advice =
      spellingOf(name, [inSamePlace(known), ...elsewhere]) ??
      MEANINGS.find(({ words }) => words.test(normalizeName(name)))?.otherwise ??
      (known.length === 0 ? `It takes no ${kind}s.` : `Its ${kind}s are: ${known.join(', ')}.`);
    super(kind === 'field' ? 'INVALID_BODY' : 'INVALID_PARAMETER', sentences(problem, advice, hint), { [kind]: name });
    this.#unknown = unknown;
  }

  /** The same error, with advice that also looks at the other parts of the route's requests. */
  atRoute({ querystring, body, headers }: FastifySchema = {}): UnknownNameError {
    const other =
      this.#unknown.kind === 'field' ? inQuery(namesIn(querystring)) : inBody(withoutIgnored(namesIn(body)));
    return new UnknownNameError(this.#unknown, [inHeaders(namesIn(headers)), other]);
  }
}

interface ObjectSchema {
  readonly properties?: object;
  readonly content?: Readonly<Record<string, { readonly schema: ObjectSchema }>>;
}

/** The properties of a schema. Of a body with several media types, those of its JSON. */
export function namesIn(schema: unknown): readonly string[] {
  const { properties, content } = (schema ?? {}) as ObjectSchema;
  return Object.keys(properties ?? content?.['application/json']?.schema.properties ?? {});
}

function sentences(...all: readonly (string | undefined)[]): string {
  return all.filter((sentence) => sentence !== undefined).join(' ');
}
