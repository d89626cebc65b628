import { MeridianClient } from '@meridian/client';
import { expect, it } from 'vitest';
import { ServedNode } from '../served-node.testing.ts';

const node = ServedNode.forEachTest();

it.each([
  ['throws', () => Promise.reject(new Error('too little'))],
  ['writes nothing', () => Promise.resolve('too little')],
])('a transaction that is called again does not hide its first call if its function now %s', async (_name, reject) => {
  await node.putNamespace('exact', { mode: 'strong' });
  const client = new MeridianClient({ endpoint: node.endpoint, namespace: 'exact' });
  await client.put('a', 40);
  const pay = (idempotencyKey: string) =>
    client
      .transaction(
        async (tx) => {
          const balance = (await tx.get<number>('a')) ?? 0;
          if (balance < 30) return reject();
          tx.put('a', balance - 30);
          return 'paid';
        },
        { idempotencyKey },
      )
      .catch((error) => error.code ?? error.message);
  expect([await pay('first'), await pay('first'), await pay('second')]).toEqual([
    'paid',
    'IDEMPOTENCY_KEY_REUSED',
    'too little',
  ]);
  await client.increment('a', 25);
  expect([await pay('second'), (await client.get('a'))?.value]).toEqual(['paid', 5]);
});

it.each(['if-match', 'meridian-context'])(
  'a transaction rejects the header %s instead of writing without a condition',
  async (name) => {
    await node.putNamespace('exact', { mode: 'strong' });
    const response = await fetch(`${node.endpoint}/namespaces/exact/transaction`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', [name]: '*' },
      body: JSON.stringify({ operations: [{ op: 'put', key: 'a', value: 1 }] }),
    });
    expect([response.status, await response.text()]).toEqual([400, expect.stringContaining('not in headers')]);
  },
);
