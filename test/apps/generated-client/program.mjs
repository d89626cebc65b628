// Uses the client that was generated into ./client, with the node at the URL in its argument. TypeScript checks this file
// against the generated types first, so it also proves that the parameters and models have the right types.

import { deepEqual, equal } from 'node:assert/strict';
import { client } from './client/client.gen.js';
import * as api from './client/sdk.gen.js';

client.setConfig({ baseUrl: process.argv[2] });
const throwOnError = true;

// Values, under a key that must be encoded.
const path = { key: 'cart/ü 7?' };
/** @type {import('./client/types.gen.js').Written} */
const first = (await api.putValue({ path, body: { value: ['tea'], ttl: 60 }, throwOnError })).data;
equal(first.key, path.key);
for (const value of ['milk', 'bread'])
  await api.putValue({
    path,
    body: { value, ttl: 60 },
    headers: { 'Meridian-Context': first.context, 'Meridian-Overlap': 'keep' },
    throwOnError,
  });
const cart = await api.getValue({ path, query: { consistency: 'quorum', raw: false }, throwOnError });
deepEqual(cart.data.siblings?.map(({ value }) => value).sort(), ['bread', 'milk']);
const sum = await api.patchValue({ path: { key: 'visits' }, body: { increment: 2.5 }, throwOnError });
equal(sum.data.value, 2.5);
equal((await api.getValue({ path: { key: 'visits' }, query: { raw: true }, throwOnError })).data, 2.5);
equal((await api.getValue({ path: { key: 'none' } })).error?.code, 'KEY_NOT_FOUND');

// Booleans and integers in the query.
const last = await api.listKeys({ query: { reverse: true, values: false, limit: 1 }, throwOnError });
deepEqual(
  last.data.items.map((item) => [item.key, 'value' in item]),
  [['visits', false]],
);
// @ts-expect-error It is not a string.
void (() => api.listKeys({ query: { reverse: 'true' } }));
const counted = await api.deletePrefix({ query: { prefix: 'vis', dryRun: true }, throwOnError });
deepEqual(counted.data, { deleted: 1, more: false });

// Operations of several kinds, and their results.
const batch = await api.batch({
  body: {
    operations: [
      { op: 'get', key: 'visits' },
      { op: 'delete', key: 'none' },
    ],
  },
  throwOnError,
});
deepEqual(
  batch.data.results.map(({ value, code }) => value ?? code),
  [2.5, 'KEY_NOT_FOUND'],
);

const ns = 'generated';
await api.putNamespace({ path: { ns }, body: { mode: 'strong' }, throwOnError });
await api.putValueInNamespace({ path: { ns, key: 'stock' }, body: { value: 1 }, throwOnError });
/** @type {import('./client/types.gen.js').Transaction} */
const body = { operations: [{ op: 'increment', key: 'stock', increment: -1, min: 0 }] };
/** @param {string} key */
const buy = (key) => api.transactionInNamespace({ path: { ns }, body, headers: { 'Idempotency-Key': key } });
equal((await buy('one')).data?.results[0]?.value, 0);
equal((await buy('one')).data?.repeated, true);
deepEqual((await buy('two')).error?.failed, { index: 0, key: 'stock', reason: 'out-of-bounds' });

// Administration.
await api.dropNamespace({ path: { ns }, query: { confirm: ns, purge: false }, throwOnError });
const namespaces = await api.listNamespaces({ query: { dropped: true }, throwOnError });
deepEqual(
  namespaces.data.dropped?.map(({ name }) => name),
  [ns],
);
const { data: health } = await api.getHealth({ throwOnError });
equal('store' in health && health.store.isWritable, true);

console.log('The generated client works.');
