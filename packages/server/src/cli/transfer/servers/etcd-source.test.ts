import { createServer } from 'node:http';
import { expect, it } from 'vitest';
import { listening } from '../../fixtures.testing.ts';
import { FakeEtcd } from './etcd.testing.ts';
import { EtcdSource } from './etcd-source.ts';
import { itemsOf } from './sources.testing.ts';
import { surveySource } from './survey.ts';

const open = (url: string) =>
  new EtcdSource(url, { prefix: '', valueBytesMax: 4 }, { workingDirectory: '/nonexistent' });

it('reads only the keys under its prefix whose values fit', async () => {
  const { url } = await FakeEtcd.start({ a: '1', b1: '1234', b2: '12345', c: '1' });
  expect(Object.keys(await itemsOf(open(`${url}?prefix=b`)))).toEqual(['b1']);
});

it('gives a key the time that is left of its lease, and leaves it out if that has ended', async () => {
  const etcd = await FakeEtcd.start({ ended: '1', lock: '1', plain: '1' });
  etcd.leases = { ended: -1, lock: 60 };
  const [source, startMs] = [open(etcd.url), Date.now()];
  const { lock, ...others } = await itemsOf(source);
  expect(others).toEqual({ plain: expect.objectContaining({ expiresAtMs: null }) });
  expect(lock?.expiresAtMs).toBeGreaterThanOrEqual(startMs + 60_000);
  expect(lock?.expiresAtMs).toBeLessThanOrEqual(Date.now() + 60_000);
  await surveySource(source, () => undefined);
  expect(source.notices()).toEqual([expect.stringContaining('Keys on a lease: 2.')]);
});

it('logs in again when its token has ended, and fails with a wrong password', async () => {
  const etcd = await FakeEtcd.start({ a: '1' });
  const source = open(etcd.url.replace('//', '//ada:p%40ss@'));
  for (etcd.token of ['first', 'second']) expect(await itemsOf(source)).toHaveProperty('a');
  expect(source.name + source.identity).not.toContain('ada');
  await expect(itemsOf(open(etcd.url.replace('//', '//ada:wrong@')))).rejects.toThrow('not logged in');
});

it.each(['etcd://', 'etcd://db.example/app', 'etcd://db.example?prefx=app'])(
  'rejects %s, instead of reading all keys',
  (url) => {
    expect(() => open(url)).toThrow('The URL of etcd is wrong');
  },
);

it.each([
  [404, '', 'enable-grpc-gateway'],
  [400, 'CommonName of client', 'common name (CN)'],
  [400, '{"message":"user name is empty"}', 'Log in with'],
  [200, '<html>', 'unlike etcd'],
])('does not mistake the response %i %s for an empty source, and says why', async (status, body, advice) => {
  const address = await listening(createServer((_request, response) => response.writeHead(status).end(body)));
  await expect(itemsOf(open(`etcd://${address}`))).rejects.toThrow(advice);
});
