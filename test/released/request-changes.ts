import { choicesOf, type OpenApi, type Plain, type Schema } from './openapi.ts';

interface Side {
  readonly schema: Schema;
  readonly document: OpenApi;
}

const LOWER_LIMITS = ['minimum', 'minLength', 'minItems', 'minProperties'] as const;
const UPPER_LIMITS = ['maximum', 'maxLength', 'maxItems', 'maxProperties'] as const;
/** Formats of numbers that reject nothing. */
const WIDEST_FORMATS = ['int64', 'double'];

/** One line for each way in which `now` rejects, or interprets differently, what could be sent `before`. */
export function requestChanges(what: string, before: Side, now: Side): readonly string[] {
  const taken = choicesOf(now.schema, now.document);
  return choicesOf(before.schema, before.document).flatMap((sent) => {
    const candidates = taken.map((choice) => changesOf(what, sent, choice, before.document, now.document));
    return candidates.reduce((best, other) => (other.length < best.length ? other : best));
  });
}

function changesOf(what: string, sent: Plain, taken: Plain, before: OpenApi, now: OpenApi): readonly string[] {
  const inner = (name: string, one: Schema, other: Schema) =>
    requestChanges(name, { schema: one, document: before }, { schema: other, document: now });
  if (!takesType(sent.type, taken.type))
    return [`${what} no longer takes ${sent.type ?? 'any JSON'}, only ${taken.type}`];
  return [
    ...valueChanges(what, sent, taken),
    ...fieldChanges(what, sent, taken, inner),
    ...(taken.items ? inner(`${what}[]`, sent.items ?? {}, taken.items) : []),
    ...(taken.propertyNames ? inner(`a name in ${what}`, sent.propertyNames ?? {}, taken.propertyNames) : []),
  ];
}

function takesType(sent: string | undefined, taken: string | undefined): boolean {
  return taken === undefined || taken === sent || (taken === 'number' && sent === 'integer');
}

function valueChanges(what: string, sent: Plain, taken: Plain): readonly string[] {
  const changes: string[] = [];
  if (taken.enum && !sent.enum) changes.push(`${what} takes only ${JSON.stringify(taken.enum)}, before any value`);
  for (const value of sent.enum ?? [])
    if (taken.enum && !taken.enum.includes(value)) changes.push(`${what} no longer takes ${JSON.stringify(value)}`);
  for (const name of LOWER_LIMITS)
    if ((taken[name] ?? Number.NEGATIVE_INFINITY) > (sent[name] ?? Number.NEGATIVE_INFINITY))
      changes.push(`${what} has a ${name} of ${taken[name]}, before ${sent[name] ?? 'none'}`);
  for (const name of UPPER_LIMITS)
    if ((taken[name] ?? Number.POSITIVE_INFINITY) < (sent[name] ?? Number.POSITIVE_INFINITY))
      changes.push(`${what} has a ${name} of ${taken[name]}, before ${sent[name] ?? 'none'}`);
  for (const name of ['pattern', 'format'] as const)
    if (taken[name] !== undefined && taken[name] !== sent[name] && !WIDEST_FORMATS.includes(taken[name]))
      changes.push(`${what} must have the ${name} ${taken[name]}, before ${sent[name] ?? 'any'}`);
  if (sent.default !== undefined && sent.default !== taken.default)
    changes.push(`${what} has the default ${JSON.stringify(taken.default)}, before ${JSON.stringify(sent.default)}`);
  return changes;
}

type Inner = (name: string, one: Schema, other: Schema) => readonly string[];

function fieldChanges(what: string, sent: Plain, taken: Plain, inner: Inner): readonly string[] {
  const changes: string[] = [];
  for (const name of taken.required ?? [])
    if (!sent.required?.includes(name)) changes.push(`${what} needs the field "${name}", which could be left out`);
  for (const [name, field] of Object.entries(sent.properties ?? {})) {
    const kept = taken.properties?.[name];
    if (kept) changes.push(...inner(`${what}.${name}`, field, kept));
    else changes.push(`${what} no longer has the field "${name}"`);
  }
  const [others, keptOthers] = [sent.additionalProperties ?? true, taken.additionalProperties ?? true];
  if (others !== false && keptOthers === false) changes.push(`${what} no longer takes fields of any name`);
  else if (others !== false && typeof keptOthers === 'object')
    changes.push(...inner(`${what}.*`, others === true ? {} : others, keptOthers));
  return changes;
}
