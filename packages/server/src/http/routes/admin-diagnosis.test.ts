import { afterAll, expect, it } from 'vitest';
import { sha256 } from '../../adapters/system/sha256.ts';
import { openHttp } from '../http.testing.ts';

const opened = await openHttp({
  access: {
    mode: 'enforce',
    tokens: [
      { name: 'operator', sha256: sha256('mrd_operator'), roles: ['admin'] },
      { name: 'carts', sha256: sha256('mrd_carts'), roles: ['carts', 'monitor'] },
    ],
    roles: new Map([['carts', [{ verbs: ['list'], namespace: 'default', prefix: 'cart:' }]]]),
    anonymous: [],
  },
});
afterAll(() => opened.http.stop(0));

const get = (path: string, token: string) =>
  opened.call('GET', path, { headers: { authorization: `Bearer ${token}` } });

it('shows the hottest keys first, and only to those who may list them', async () => {
  for (let at = 0; at < 200; at++)
    for (const key of ['login:ada', 'cart:7', 'login:ada', 'login:ada', `rare:${at}`])
      await get(`/kv/${key}`, 'mrd_operator');
  const keysFor = async (token: string) =>
    (await get('/admin/busy-keys', token)).json().keys.map(({ key }: { key: string }) => key);
  expect(await keysFor('mrd_operator')).toEqual(['login:ada', 'cart:7']);
  expect(await keysFor('mrd_carts')).toEqual(['cart:7']);
});
