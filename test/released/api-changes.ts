import type { Content, OpenApi, Operation, Parameter, Result, Schema } from './openapi.ts';
import { requestChanges } from './request-changes.ts';
import { respondToChanges } from './response-changes.ts';

/** Of a call, or a part of it, that is not built yet, programs expect nothing. */
const NOT_BUILT = '501';

/** One line for each thing of the API of `before` that a program misses, or finds changed, in `now`. */
export function apiChanges(before: OpenApi, now: OpenApi): readonly string[] {
  return Object.entries(before.paths).flatMap(([path, operations]) =>
    Object.entries(operations).flatMap(([method, operation]) => {
      const call = `${method.toUpperCase()} ${path}`;
      const kept = now.paths[path]?.[method];
      if (!kept) return [`${call} is gone`];
      return operationChanges(operation, kept, before, now).map((change) => `${call}: ${change}`);
    }),
  );
}

function operationChanges(old: Operation, kept: Operation, before: OpenApi, now: OpenApi): readonly string[] {
  const couldSucceed = Object.keys(old.responses).some((status) => Number(status) < 400);
  if (!couldSucceed) return [];
  return [
    ...parameterChanges(old.parameters ?? [], kept.parameters ?? [], before, now),
    ...bodyChanges(old, kept, before, now),
    ...Object.entries(old.responses)
      .filter(([status]) => status !== NOT_BUILT)
      .flatMap(([status, response]) => {
        const told = kept.responses[status];
        return told ? statusChanges(status, response, told, before, now) : [`no longer answers ${status}`];
      }),
  ];
}

function parameterChanges(
  old: readonly Parameter[],
  kept: readonly Parameter[],
  before: OpenApi,
  now: OpenApi,
): readonly string[] {
  const find = (all: readonly Parameter[], wanted: Parameter) => all.find((one) => nameOf(one) === nameOf(wanted));
  const needed = kept
    .filter((parameter) => parameter.required && !find(old, parameter)?.required)
    .map((parameter) => `needs the ${nameOf(parameter)}, which could be left out`);
  const changed = old.flatMap((parameter) => {
    const name = nameOf(parameter);
    const same = find(kept, parameter);
    if (!same) return [`no longer takes the ${name}`];
    return requestChanges(
      `the ${name}`,
      { schema: asSent(parameter.schema), document: before },
      { schema: asSent(same.schema), document: now },
    );
  });
  return [...needed, ...changed];
}

/** Parameters are text, so a boolean is the same as a choice between two words. */
function asSent(schema: Schema): Schema {
  if (schema.type !== 'boolean') return schema;
  return { type: 'string', enum: ['true', 'false'], default: JSON.stringify(schema.default) };
}

/** Names of headers are the same in any case. */
function nameOf({ in: place, name }: Parameter): string {
  const kind = place === 'header' ? 'header' : `${place} parameter`;
  return `${kind} "${place === 'header' ? name.toLowerCase() : name}"`;
}

function bodyChanges(old: Operation, kept: Operation, before: OpenApi, now: OpenApi): readonly string[] {
  const needed =
    kept.requestBody?.required && !old.requestBody?.required ? ['needs a body, which could be left out'] : [];
  const changed = Object.entries(old.requestBody?.content ?? {}).flatMap(([type, { schema }]) => {
    const taken = contentFor(type, kept.requestBody?.content);
    if (!taken) return [`no longer takes a body of type ${type}`];
    return requestChanges(
      `the body (${type})`,
      { schema: schema ?? {}, document: before },
      { schema: taken.schema ?? {}, document: now },
    );
  });
  return [...needed, ...changed];
}

function statusChanges(status: string, old: Result, told: Result, before: OpenApi, now: OpenApi): readonly string[] {
  const response = `the answer ${status}`;
  const headers = Object.keys(old.headers ?? {})
    .filter((name) => !(name in (told.headers ?? {})))
    .map((name) => `${response} no longer has the header "${name}"`);
  const codes = codesOf(old)
    .filter((code) => !codesOf(told).includes(code))
    .map((code) => `${response} no longer has the code ${code}`);
  const bodies = Object.entries(old.content ?? {}).flatMap(([type, { schema }]) => {
    const sent = contentFor(type, told.content);
    if (!sent) return [`${response} no longer comes as ${type}`];
    return respondToChanges(
      `${response}`,
      { schema: schema ?? {}, document: before },
      { schema: sent.schema ?? {}, document: now },
    );
  });
  return [...headers, ...codes, ...bodies];
}

function contentFor(type: string, content: Content = {}): Content[string] | undefined {
  return content[type] ?? content['*/*'];
}

/** The description of a response names the codes that can come with its status. */
function codesOf({ description = '' }: Result): readonly string[] {
  return [...description.matchAll(/`([A-Z][A-Z_]+)`/g)].map(([, code]) => code as string);
}
