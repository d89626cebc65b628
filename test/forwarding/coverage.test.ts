// Fails for an HTTP operation, an option of one, or a Redis command that the cases do not send, unless it has a reason here.

import { openHttp } from '@meridian/server/http/http.testing';
import { COMMAND_GROUPS, COMMANDS } from '@meridian/server/redis/commands/table';
import { beforeAll, expect, it } from 'vitest';
import { drawCases } from './cases.ts';
import type { HttpRequest } from './steps.ts';

const OPERATIONS_LEFT_OUT: Readonly<Record<string, readonly string[]>> = {
  'they are declared by the same code as their twins under /namespaces/{ns}': [
    ...['getValue', 'putValue', 'createValue', 'patchValue', 'deleteValue'],
    ...['listKeys', 'deletePrefix', 'batch', 'transaction', 'watch'],
  ],
  'they describe the node that is asked, or its view of the cluster': [
    ...['getHealth', 'isClusterWell', 'isLive', 'isReady', 'getPrometheusMetrics', 'getMetrics', 'getMachine'],
    ...['getRegions', 'getRings', 'getRing', 'getPartitions', 'getSlowRequests', 'getHistory', 'getBusiestKeys'],
    ...['getChanges', 'getErasure', 'getLinks', 'getDisputes', 'getBackups'],
  ],
  'they act on the node that is asked': [
    ...['reportDeletion', 'syncRegions', 'sendTestAlert', 'beginErasure', 'changeLinks', 'startAlone'],
  ],
  'they name no key, and go to the same stores from every node': [
    ...['startBackup', 'refillStore', 'keepRows', 'previewDropRestored', 'dropRestored'],
  ],
  'they use definitions, of which every node has a copy': [
    ...['listNamespaces', 'getNamespace', 'putNamespace', 'dropNamespace'],
    ...['getUpgrade', 'finishUpgrade', 'getLayout', 'putLayout', 'retireStore', 'acceptLoss', 'getRebalance'],
    ...['rebalance', 'getGrants', 'listTokens', 'createToken', 'revokeToken'],
    ...['listRoles', 'getRole', 'putRole', 'deleteRole', 'restoreAccess'],
  ],
};

const OPTIONS_LEFT_OUT: Readonly<Record<string, RegExp>> = {
  'a write ignores them, so that a response can be sent back':
    /(?:ValueInNamespace|\.put)\.(?:time|region|conflicts?|overruled|status|version)$/,
  'they are part of the definition of a namespace, of which every node has a copy':
    /^prepareRestore\.(?:name|residency|ledger|keepDeletedSeconds)\b/,
  'they have internal formats, and are sent only with the records that a case exports':
    /^replicate\.records\.\w+\.(?:kind|notes)$/,
};

const COMMANDS_LEFT_OUT: Readonly<Record<string, readonly string[]>> = {
  'they concern only the connection or its node': [
    ...Object.keys({ ...COMMAND_GROUPS.connection, ...COMMAND_GROUPS.server }),
    ...['discard', 'unwatch', 'function', 'unsubscribe', 'punsubscribe', 'sunsubscribe'],
  ],
};

interface Schema {
  readonly $ref?: string;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
  readonly oneOf?: readonly Schema[];
  readonly enum?: readonly string[];
}

interface Operation {
  readonly operationId: string;
  readonly parameters?: readonly { readonly name: string; readonly in: string }[];
  readonly requestBody?: { readonly content: Readonly<Record<string, { readonly schema: Schema }>> };
}

interface Description {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> };
}

const steps = drawCases(1, 1_000, false).flatMap((played) => played.steps);
let description: Description;
beforeAll(async () => {
  description = (await (await openHttp()).call('GET', '/openapi.json')).json();
});

/** Each operation of the API, with the requests that the cases send to it. */
function operationsWithRequests(): readonly (readonly [Operation, readonly HttpRequest[]])[] {
  const requests = steps.flatMap((step) => (step.kind === 'http' || step.kind === 'watch' ? step.request : []));
  return Object.entries(description.paths).flatMap(([path, operations]) => {
    const pattern = new RegExp(`^${path.replaceAll(/\{\w+\}/g, '[^/]+')}$`);
    const sent = requests.filter((request) => pattern.test(request.path));
    return Object.entries(operations).map(
      ([method, operation]) => [operation, sent.filter((request) => request.method.toLowerCase() === method)] as const,
    );
  });
}

/** The paths of the fields that a schema declares, such as `.operations.put.ttl`. */
function declaredFields(schema: Schema | undefined, path: string): readonly string[] {
  if (schema?.$ref) return declaredFields(description.components.schemas[schema.$ref.split('/').at(-1) ?? ''], path);
  if (schema?.items) return declaredFields(schema.items, path);
  if (schema?.oneOf) return schema.oneOf.flatMap((choice) => declaredFields(choice, path));
  const op = schema?.properties?.op?.enum?.[0];
  const start = op ? `${path}.${op}` : path;
  return Object.entries(schema?.properties ?? {}).flatMap(([name, field]) => [
    `${start}.${name}`,
    ...declaredFields(field, `${start}.${name}`),
  ]);
}

function sentFields(value: unknown, path: string): readonly string[] {
  if (Array.isArray(value)) return value.flatMap((item) => sentFields(item, path));
  if (typeof value !== 'object' || value === null) return [];
  const start = 'op' in value ? `${path}.${String(value.op)}` : path;
  return Object.entries(value).flatMap(([name, field]) =>
    field === undefined ? [] : [`${start}.${name}`, ...sentFields(field, `${start}.${name}`)],
  );
}

/** One schema declares the `call` of all operations, and one the operations of single and combined transactions. */
function sharedPath(path: string): string {
  return path.replace(/\.operations\.\w+\.call/, '.call').replace('.transactions.operations', '.operations');
}

const namesIn = (leftOut: Readonly<Record<string, readonly string[]>>) => Object.values(leftOut).flat().toSorted();

it('sends every HTTP operation', () => {
  const unsent = operationsWithRequests().filter(([, requests]) => requests.length === 0);
  expect(unsent.map(([{ operationId }]) => operationId).toSorted()).toEqual(namesIn(OPERATIONS_LEFT_OUT));
});

it('sends every parameter, header and field, also in each operation of a batch or transaction', () => {
  const unsent = operationsWithRequests().flatMap(([{ operationId, parameters = [], requestBody }, requests]) => {
    if (requests.length === 0) return [];
    const declared = [
      ...parameters.flatMap((parameter) => (parameter.in === 'path' ? [] : `${operationId}.${parameter.name}`)),
      ...declaredFields(requestBody?.content['application/json']?.schema, operationId),
    ];
    const sent = new Set(
      requests.flatMap(({ query, headers, json }) => sentFields([query, headers, json], operationId)),
    );
    const sentParts = new Set([...sent].map(sharedPath));
    return declared.filter((field) => !sentParts.has(sharedPath(field)));
  });
  const leftOut = Object.values(OPTIONS_LEFT_OUT);
  expect(unsent.filter((field) => !leftOut.some((pattern) => pattern.test(field)))).toEqual([]);
});

it('sends every Redis command', () => {
  const sent = new Set(
    steps.flatMap((step) => [
      ...('commands' in step ? step.commands.map(([name]) => name) : []),
      ...('subscribe' in step ? step.subscribe.slice(0, 1) : []),
    ]),
  );
  expect([...COMMANDS.keys()].filter((name) => !sent.has(name)).toSorted()).toEqual(namesIn(COMMANDS_LEFT_OUT));
});
