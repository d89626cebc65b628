import { MeridianClient } from '@meridian/client/client';
import { expect, it } from 'vitest';
import { ServedNode } from '../served-node.testing.ts';

const node = ServedNode.forEachTest();
const client = () => new MeridianClient({ endpoint: node.endpoint });
const EXISTS = { status: 412, code: 'CONDITION_FAILED', figures: { namespace: 'acme' } };

/** Somebody else creates `acme` just before the node gets a `PUT`. */
function withRival(): void {
  node.intercept = async (method) => {
    if (method === 'PUT') await node.putNamespace('acme', { defaultTtlSeconds: 60 });
    return undefined;
  };
}

it('creates a namespace, and leaves one alone that exists', async () => {
  expect(await client().createNamespace('acme', { mode: 'strong' })).toMatchObject({ name: 'acme', mode: 'strong' });
  await expect(client().createNamespace('acme', { defaultTtl: 5 })).rejects.toMatchObject(EXISTS);
  expect(node.requests.map(({ method }) => method)).toEqual(['PUT', 'PUT']);
  expect((await client().namespace('acme')).defaultTtl).toBeNull();
});

it('leaves a namespace alone that is created at the same moment', async () => {
  withRival();
  await expect(client().createNamespace('acme', { defaultTtl: 5 })).rejects.toMatchObject(EXISTS);
  expect((await client().namespace('acme')).defaultTtl).toBe(60);
});

it('does the same for `meridian namespace create`', async () => {
  withRival();
  const { code, err } = await node.run('namespace create acme --default-ttl 5');
  expect([code, err]).toEqual([4, expect.stringContaining('exists. Add --update')]);
  expect((await client().namespace('acme')).defaultTtl).toBe(60);
});

it('rejects a setting that JSON would turn into null', async () => {
  await expect(client().createNamespace('acme', { defaultTtl: Number.NaN })).rejects.toThrow('defaultTtl');
  expect(node.requests).toEqual([]);
});
