import { choicesOf, type OpenApi, type Plain, type Schema } from './openapi.ts';

interface Side {
  readonly schema: Schema;
  readonly document: OpenApi;
}

/**
 * One line for each way in which a response of `now` lacks what a program could read `before`, or has it in another form.
 * Further fields and further values of an enumeration are no change: programs pass over what they do not know.
 */
export function respondToChanges(what: string, before: Side, now: Side): readonly string[] {
  const known = choicesOf(before.schema, before.document);
  return choicesOf(now.schema, now.document).flatMap((told) => {
    const candidates = known.map((choice) => changesOf(what, choice, told, before.document, now.document));
    return candidates.reduce((best, other) => (other.length < best.length ? other : best));
  });
}

function changesOf(what: string, known: Plain, told: Plain, before: OpenApi, now: OpenApi): readonly string[] {
  const inner = (name: string, one: Schema, other: Schema) =>
    respondToChanges(name, { schema: one, document: before }, { schema: other, document: now });
  if (!isKnownType(known.type, told.type))
    return [`${what} can be ${told.type ?? 'any JSON'}, before only ${known.type}`];
  const changes: string[] = [];
  if (known.enum && !told.enum) changes.push(`${what} can be any value, before only ${JSON.stringify(known.enum)}`);
  for (const value of known.enum ?? [])
    if (told.enum && !told.enum.includes(value)) changes.push(`${what} is never ${JSON.stringify(value)} any more`);
  if (known.format !== undefined && known.format !== told.format)
    changes.push(`${what} has the format ${told.format ?? 'of any text'}, before ${known.format}`);
  for (const [name, field] of Object.entries(known.properties ?? {})) {
    const kept = told.properties?.[name];
    if (!kept) changes.push(`${what} no longer has the field "${name}"`);
    else changes.push(...inner(`${what}.${name}`, field, kept));
    if (kept && known.required?.includes(name) && !told.required?.includes(name))
      changes.push(`${what} can lack the field "${name}", which was always there`);
  }
  if (known.items) changes.push(...inner(`${what}[]`, known.items, told.items ?? {}));
  if (typeof known.additionalProperties === 'object') {
    const others = told.additionalProperties;
    changes.push(...inner(`${what}.*`, known.additionalProperties, typeof others === 'object' ? others : {}));
  }
  return changes;
}

function isKnownType(known: string | undefined, told: string | undefined): boolean {
  return known === undefined || known === told || (known === 'number' && told === 'integer');
}
