// The example requests that "Try it out" in `/docs` sends. They work on the demo cluster, and write only
// keys and names that begin with "example".

import { JSON_MEDIA } from '@meridian/core/base/media-types';
import { MERGE_PATCH_MEDIA } from '../request/media.ts';
import type { OpenApiOperation } from './openapi-models.ts';

interface Example {
  /**
   * Parameter values by name. The page fills in all of them, so an optional parameter is listed only if the call should
   * send it.
   */
  readonly parameters?: Readonly<Record<string, string | boolean>>;
  readonly body?: object;
  /** Bodies that are not plain JSON, by media type. */
  readonly otherBodies?: Readonly<Record<string, unknown>>;
  /** What the reader must do first, if the example does not work on a new demo cluster. */
  readonly prerequisite?: string;
}

/** Precedes `prerequisite` in the description of a call. */
export const PREREQUISITE_LABEL = '**To try the example:**';

const TRANSACTION = {
  operations: [
    { op: 'increment', key: 'example:sold', increment: 1, max: 100 },
    { op: 'put', key: 'example:order', value: { item: 'tea' } },
  ],
};
/**
 * A record to import. Its writer is an invented store, because an import is rejected if it attributes a write to one
 * of this cluster's stores that the store never made.
 */
const RECORD_FROM_OTHER_CLUSTER = {
  namespace: 'default',
  key: 'example:imported',
  vector: { 'elsewhere.k3j9': 1 },
  siblings: [
    {
      store: 'elsewhere.k3j9',
      sequence: 1,
      timeMs: 1_700_000_000_000,
      body: btoa('"hello"'),
      contentType: JSON_MEDIA,
      expiresAtMs: null,
    },
  ],
};
const GRANTS = [{ verbs: ['read', 'list'], namespace: 'default', prefix: 'example:' }];
const DEMO_REGIONS = ['us-east', 'eu-central', 'ap-northeast'];

const CREATE_KEY_FIRST = 'Create the key with `POST` or `PUT` first.';
const SECURE_DEMO = 'Start the demo with `--secure`, and enter its administrator token under "Authorize".';

/**
 * Examples for the calls that exist with and without a namespace. Each variant has its own key to create, get, update
 * and delete.
 */
function keyExamples(suffix: string, user: string, namespace: { ns?: string }): Record<string, Example> {
  const key = `example:cart:${user}`;
  const keyParameters = { ...namespace, key };
  const value = { items: { tea: 2 } };
  const examples: Record<string, Example> = {
    createValue: {
      parameters: namespace,
      body: { key, value: { items: { tea: 1 } } },
      prerequisite: 'If the key exists already, remove it with `DELETE` first.',
    },
    putValue: { parameters: keyParameters, body: { value }, otherBodies: { '*/*': 'Any bytes' } },
    getValue: { parameters: keyParameters, prerequisite: CREATE_KEY_FIRST },
    patchValue: {
      parameters: keyParameters,
      body: { increment: { items: { tea: 1 } } },
      otherBodies: { [MERGE_PATCH_MEDIA]: { items: { milk: 1 } } },
    },
    deleteValue: { parameters: keyParameters, prerequisite: CREATE_KEY_FIRST },
    listKeys: { parameters: namespace },
    deletePrefix: { parameters: { ...namespace, prefix: 'example:', dryRun: true } },
    batch: {
      parameters: namespace,
      body: {
        operations: [
          { op: 'put', key: 'example:greeting', value: 'hello' },
          { op: 'increment', key: 'example:visits' },
        ],
      },
    },
    watch: { parameters: namespace, prerequisite: 'Use `curl -N`, because this page waits for the response to end.' },
  };
  return Object.fromEntries(Object.entries(examples).map(([id, example]) => [id + suffix, example]));
}

/** The examples by operation id. */
const EXAMPLES: Readonly<Record<string, Example>> = {
  ...keyExamples('', 'ada', {}),
  ...keyExamples('InNamespace', 'bo', { ns: 'default' }),
  transaction: {
    body: TRANSACTION,
    prerequisite: 'Send it to `/namespaces/{ns}/transaction`, because the namespace `default` is not strong.',
  },
  transactionInNamespace: {
    parameters: { ns: 'example' },
    body: TRANSACTION,
    prerequisite: 'Create the strong namespace with `PUT /namespaces/{ns}` first.',
  },

  getNamespace: { parameters: { ns: 'default' } },
  putNamespace: { parameters: { ns: 'example' }, body: { mode: 'strong' } },
  dropNamespace: {
    parameters: { ns: 'example', confirm: 'example' },
    prerequisite: 'Create the namespace with `PUT` first.',
  },
  restoreNamespace: {
    parameters: { ns: 'example' },
    body: {},
    prerequisite: 'Create the namespace and drop it first.',
  },
  getPartitions: { parameters: { ns: 'default' } },
  getLedger: { parameters: { ns: 'default', key: 'example:price' } },
  restoreFromLedger: {
    parameters: { ns: 'example-prices' },
    body: { key: 'example:price', id: 'id-from-the-ledger' },
    prerequisite:
      'Create the namespace with `"conflict": "lww"`, and write the key in two regions at once. Then fill in an `id` from its ledger of overwritten writes.',
  },

  replicate: { body: { records: [RECORD_FROM_OTHER_CLUSTER] } },
  syncRegions: { body: { namespace: 'default' } },

  getMetrics: { parameters: { format: 'summary' } },
  inspectKey: { parameters: { key: 'example:cart:ada' } },
  getRing: { parameters: { key: 'example:cart:ada' } },
  rebalance: { body: { dryRun: true } },
  // This example has no `If-Match`, because one click would then remove the other stores of a larger demo cluster.
  putLayout: {
    body: { regions: DEMO_REGIONS.map((name) => ({ name, stores: [{ name: `${name}-1` }] })) },
    prerequisite: 'Compare it with `GET /admin/layout`, and set `If-Match` to the `ETag` of that response.',
  },
  retireStore: {
    body: { action: 'retire', store: 'name-of-the-lost-store' },
    prerequisite: 'Fill in the name of a store that is down.',
  },
  refillStore: {
    body: { store: 'name-of-the-store' },
    prerequisite: 'Fill in the name of a store that has lost rows.',
  },
  keepRows: {
    body: { store: 'name-of-the-store' },
    prerequisite: 'Fill in the name of a store whose table of records was emptied or restored alone.',
  },
  previewDropRestored: {
    body: { store: 'name-of-the-store' },
    prerequisite: 'Fill in the name of a store.',
  },
  dropRestored: {
    body: { store: 'name-of-the-store' },
    prerequisite: 'Fill in the name of a store that got old rows back.',
  },
  acceptLoss: { body: { action: 'accept' } },
  startAlone: { body: { action: 'alone' } },
  finishUpgrade: { body: { action: 'finish' } },
  beginErasure: { body: { step: 'remove' } },
  changeLinks: { body: { heal: true, everywhere: true } },

  createToken: { body: { name: 'example', roles: ['reader'], ttl: 3600 }, prerequisite: SECURE_DEMO },
  revokeToken: {
    parameters: { id: 'id-of-the-token' },
    prerequisite: `${SECURE_DEMO} Create a token, and fill in its \`id\`.`,
  },
  getRole: { parameters: { name: 'reader' } },
  putRole: { parameters: { name: 'example' }, body: { grants: GRANTS }, prerequisite: SECURE_DEMO },
  deleteRole: { parameters: { name: 'example' }, prerequisite: `${SECURE_DEMO} Create the role with \`PUT\` first.` },
  restoreAccess: {
    body: { roles: [{ name: 'example-restored', grants: GRANTS }], tokens: [] },
    prerequisite: SECURE_DEMO,
  },

  reportDeletion: { parameters: { ns: 'default' }, body: { prefix: 'example:', deleted: 0 } },
  startBackup: {
    body: { target: 'file:///tmp/example-meridian-backup' },
    prerequisite: 'Choose another directory if an earlier demo has used this one.',
  },
  prepareRestore: { parameters: { ns: 'example-restored' }, body: { mode: 'eventual' } },
  restoreRecords: {
    body: {
      into: 'default',
      records: [{ key: 'example:restored', values: [{ body: btoa('"hello"'), contentType: JSON_MEDIA }] }],
    },
  },
};

/**
 * Adds an operation's example to its OpenAPI description. A schema cannot hold the example, because several operations
 * share a schema.
 */
export function addExample(operation: OpenApiOperation): void {
  const { parameters, body, otherBodies, prerequisite } =
    EXAMPLES[operation.operationId?.replace(/Head$/, '') ?? ''] ?? {};
  for (const parameter of operation.parameters ?? []) parameter.example = parameters?.[parameter.name];
  for (const [type, media] of Object.entries(operation.requestBody?.content ?? {}))
    media.example = type === JSON_MEDIA ? body : otherBodies?.[type];
  if (prerequisite)
    operation.description = `${operation.description ?? ''}\n\n${PREREQUISITE_LABEL} ${prerequisite}`.trimStart();
}
