// Turns the schema validation errors of a cluster file into one message for the file's author.

import { didYouMeanSuffix } from '@meridian/core/base/nearest';
import { NAMESPACE_PATTERN } from '@meridian/core/cluster/access/grants';
import type { TObject, TSchema } from 'typebox';
import Value from 'typebox/value';
import { NAME_PATTERN, PUBLIC_KEY_PATTERN, SHA256_PATTERN, SUBJECT_PATTERN } from './cluster-schema.ts';

interface SchemaProblem {
  /** In readable form: `regions[0].nodes[1].http`. Empty for the whole document. */
  readonly path: string;
  readonly problem: string;
}

type Failure = ReturnType<typeof Value.Errors>[number];

/** Describes a document's first schema violation for its author. Returns `undefined` if there is none. */
export function findSchemaViolation(schema: TSchema, document: unknown): SchemaProblem | undefined {
  // A `boolean` error only repeats the `additionalProperties` error of an unknown field.
  const failures = Value.Errors(schema, document).filter((failure) => failure.keyword !== 'boolean');
  // An unknown field is reported first, because a misspelled field also causes an error about a missing one.
  const failure = failures.find(({ keyword }) => keyword === 'additionalProperties') ?? failures[0];
  if (!failure) return undefined;
  const pointer = failure.instancePath;
  if (failure.keyword === 'additionalProperties') {
    const field = failure.params.additionalProperties[0] as string;
    const { properties } = valueAt(schema, failure.schemaPath) as TObject;
    return {
      path: readablePath(`${pointer}/${field}`),
      problem: `unknown field${didYouMeanSuffix(field, Object.keys(properties))}`,
    };
  }
  if (failure.keyword === 'required')
    return { path: readablePath(`${pointer}/${failure.params.requiredProperties[0]}`), problem: 'is missing' };
  // A file that holds only a text is probably a secret or a token, named by mistake.
  const found = typeof document === 'string' ? 'a string' : describeValue(valueAt(document, pointer));
  return { path: readablePath(pointer), problem: describeWrongValue(failure, found) };
}

function describeWrongValue(failure: Failure, found: string): string {
  switch (failure.keyword) {
    case 'pattern':
      // The field may contain the token itself, which must not be shown.
      if (String(failure.params.pattern) === SHA256_PATTERN)
        return 'expected 64 hex digits, as from: printf %s TOKEN | sha256sum';
      // Likewise, never show a private key that was mistaken for the public key.
      if (String(failure.params.pattern) === PUBLIC_KEY_PATTERN) return 'expected a public key, which begins with age1';
      return `${found} is not ${patternText(failure.params.pattern)}`;
    case 'type':
      return `expected ${describeType(String(failure.params.type))}, found ${found}`;
    case 'enum':
      return `expected ${failure.params.allowedValues.join(', ')}, found ${found}`;
    case 'minItems':
    case 'minLength':
      return 'must not be empty';
    default:
      return `${failure.message}, found ${found}`;
  }
}

const PATTERN_TEXTS: Readonly<Record<string, string>> = {
  [NAME_PATTERN]: 'a name of 1 to 63 characters a-z, 0-9 and -, not beginning with -',
  [NAMESPACE_PATTERN]: "the name of a namespace, or a name prefix followed by '*'",
  [SUBJECT_PATTERN]: 'the name of a certificate, such as CN=shop, DNS:shop.example or URI:spiffe://example/shop',
};

function patternText(pattern: string | RegExp): string {
  return PATTERN_TEXTS[String(pattern)] ?? `of the form ${pattern}`;
}

const TYPE_DESCRIPTIONS: Readonly<Record<string, string>> = {
  object: 'a mapping',
  array: 'a list',
  string: 'a string',
  number: 'a number',
  integer: 'a whole number',
};
function describeType(type: string): string {
  return TYPE_DESCRIPTIONS[type] ?? `a ${type}`;
}

/** Splits and unescapes a JSON Pointer (RFC 6901), such as `/regions/0/name`. */
function segments(pointer: string): string[] {
  return pointer
    .split('/')
    .slice(1)
    .map((part) => part.replaceAll('~1', '/').replaceAll('~0', '~'));
}

function readablePath(pointer: string): string {
  return segments(pointer)
    .map((part) =>
      /^\d+$/.test(part) ? `[${part}]` : /^[\w-]+$/.test(part) ? `.${part}` : `[${JSON.stringify(part)}]`,
    )
    .join('')
    .replace(/^\./, '');
}

function valueAt(document: unknown, pointer: string): unknown {
  return segments(pointer).reduce((value, part) => (value as Record<string, unknown> | undefined)?.[part], document);
}

function describeValue(value: unknown): string {
  if (value === undefined || value === null) return 'nothing';
  if (Array.isArray(value)) return 'a list';
  if (typeof value === 'object') return 'a mapping';
  return typeof value === 'string' ? `'${value.slice(0, 80)}'` : JSON.stringify(value);
}
