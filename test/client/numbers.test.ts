// The client changes no digit of a number that an application only passes on.

import { MeridianClient } from '@meridian/client';
import { parseExact } from '@meridian/client/exact-json';
import { ServedNode } from '@meridian/server/cli/served-node.testing';
import { beforeEach, describe, expect, it } from 'vitest';
import { batchingClient } from './automatic-batching.testing.ts';

type Fields = Record<string, unknown>;

const node = ServedNode.forEachTest();
const ID = 1234567890123456789n;
const BALANCE = '21000000000.00000001';
const rename = (account?: Fields): Fields => ({ ...account, name: 'new' });
const storedText = async (key: string, namespace?: string) => (await node.values(namespace)).get(key)?.bytes.toString();

beforeEach(() => node.putNamespace('exact', { mode: 'strong' }));

describe('an integer that a number would round', () => {
  it('is a bigint in every kind of read', async () => {
    const client = await batchingClient(node, { namespace: 'exact' });
    await client.putText('k', `{"id":${ID},"debt":-${ID}}`);
    const reads = [
      (await client.get('k'))?.value,
      (await client.getMany(['k', 'other']))[0]?.value,
      (await client.listPage({})).items[0]?.value,
      (await client.batch([{ op: 'get', key: 'k' }]))[0]?.value,
      await client.transaction((tx) => tx.get('k')),
    ];
    expect(reads).toEqual(reads.map(() => ({ id: ID, debt: -ID })));
  });

  it.each([ID, 2n ** 60n, 2 ** 60, -(2 ** 60), 2 ** 53, 1e17, 1e21, 0.1 + 0.2, String(ID)])(
    'comes back as it was written: %s (%#)',
    async (id) => {
      const client = new MeridianClient({ endpoint: node.endpoint });
      await client.put('k', { id });
      await client.merge('k', { copy: id });
      expect((await client.get('k'))?.value).toEqual({ id, copy: id });
    },
  );

  it('does not lend its digits to the number that it would be rounded to', async () => {
    const client = new MeridianClient({ endpoint: node.endpoint, whole: true });
    await client.put('k', [2n ** 53n + 1n]);
    await client.update<unknown[]>('k', (ids = []) => [...ids, 2 ** 53]);
    expect(await storedText('k')).toBe('[9007199254740993,9007199254740992]');
  });
});

describe('a long decimal', () => {
  it.each<[string, string, (client: MeridianClient, key: string) => Promise<unknown>]>([
    ['a strong update', 'exact', (client, key) => client.update(key, rename)],
    ['a whole update', 'default', (client, key) => client.update(key, rename, { whole: true })],
    ['an update of fields', 'default', (client, key) => client.update(key, rename, { merge: 'fields' })],
    [
      'a transaction',
      'exact',
      (client, key) => client.transaction(async (tx) => tx.put(key, rename(await tx.get(key)))),
    ],
    [
      'a put with the result of read',
      'default',
      (client, key) => client.read<Fields>(key).then((found) => client.put(key, rename(found.entry?.value), found)),
    ],
  ])('keeps its digits in %s, alone and in a batch', async (_what, namespace, change) => {
    const client = await batchingClient(node, { namespace });
    for (const key of ['a', 'b', 'c']) await client.putText(key, `{"balance":${BALANCE},"id":${ID},"name":"old"}`);
    await change(client, 'a');
    await Promise.all(['b', 'c'].map((key) => change(client, key)));
    for (const key of ['a', 'b', 'c'])
      expect(await storedText(key, namespace)).toBe(`{"balance":${BALANCE},"id":${ID},"name":"new"}`);
  });

  it('keeps its digits in an array that is extended', async () => {
    const client = new MeridianClient({ endpoint: node.endpoint, merge: 'fields' });
    await client.putText('k', `{"lines":[${BALANCE}]}`);
    await client.update<{ lines: number[] }>('k', (value) => ({ lines: [...(value?.lines ?? []), 1] }));
    expect(await storedText('k')).toBe(`{"lines":[${BALANCE},1]}`);
  });

  it.each([
    [
      'two that round alike',
      '{"rates":[0.10000000000000000001,0.10000000000000000002]}',
      '{"rates":[0.10000000000000000001,0.10000000000000000002],"count":1}',
    ],
    [
      'a new whole number that it rounds to',
      '{"share":1.00000000000000001}',
      '{"share":1.00000000000000001,"count":1}',
    ],
  ])('fails the write if it is ambiguous, unless numbers are parsed exactly: %s', async (_what, before, after) => {
    const update = (parse?: typeof parseExact) =>
      new MeridianClient({ endpoint: node.endpoint, parse, whole: true }).update<Fields>('k', (value) => ({
        ...value,
        count: 1,
      }));
    await node.put('k', before);
    await expect(update()).rejects.toThrow('`parse: parseExact`');
    expect(await storedText('k')).toBe(before);
    await update(parseExact);
    expect(await storedText('k')).toBe(after);
  });
});
