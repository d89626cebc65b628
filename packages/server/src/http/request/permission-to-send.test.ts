import { connect } from 'node:net';
import type { AccessRules } from '@meridian/core/cluster/access/access-rules';
import { VERBS } from '@meridian/core/cluster/access/grants';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { sha256 } from '../../adapters/system/sha256.ts';
import { optionsOf } from '../../node/cluster.testing.ts';
import { JSON_HEADERS, type Opened, openHttp } from '../http.testing.ts';

const RULES: AccessRules = {
  mode: 'enforce',
  tokens: ['reader', 'cleaner', 'stranger', 'owner'].map((name) => ({
    name,
    sha256: sha256(name),
    roles: [`shop-${name}`],
  })),
  roles: new Map([
    ['shop-reader', [{ verbs: ['read', 'list'], namespace: 'shop', prefix: '' }]],
    ['shop-cleaner', [{ verbs: ['delete'], namespace: 'default', prefix: '' }]],
    ['shop-stranger', [{ verbs: VERBS, namespace: 'other', prefix: '' }]],
    ['shop-owner', [{ verbs: VERBS, namespace: 'shop', prefix: '' }]],
  ]),
  anonymous: [],
};

let opened: Opened;
let port: number;
let calls: readonly string[];

beforeAll(async () => {
  opened = await openHttp({ access: RULES, withWan: true });
  port = (await opened.http.listen('127.0.0.1', 0)).port;
  const { paths } = (await opened.call('GET', '/openapi.json')).json() as { paths: Record<string, object> };
  calls = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).flatMap(([method, call]: [string, object]) =>
      'requestBody' in call ? [`${method.toUpperCase()} ${path.replace(/\{\w+\}/g, 'shop')}`] : [],
    ),
  );
});
afterAll(async () => {
  await opened.http.stop(0);
  opened.access.stop();
});

/** The calls whose body the server asks for. It must reject all others as forbidden. */
async function invited(token: string): Promise<readonly string[]> {
  const headers = `Host: a\r\nAuthorization: Bearer ${token}\r\nExpect: 100-continue\r\nContent-Type: application/json\r\nContent-Length: 9`;
  const statusOf = (call: string) =>
    new Promise<string>((resolve, reject) => {
      const socket = connect(port, '127.0.0.1').on('error', reject);
      socket.write(`${call} HTTP/1.1\r\n${headers}\r\n\r\n`);
      socket.once('data', (response: Buffer) => {
        resolve(response.toString('latin1', 9, 12));
        socket.destroy();
      });
    });
  const statuses = await Promise.all(calls.map(statusOf));
  expect(statuses.filter((status) => status !== '100' && status !== '403')).toEqual([]);
  return calls.filter((_call, at) => statuses[at] === '100');
}

describe('the body of a request', () => {
  it('is not read for a client without permission', async () => {
    expect(calls.length).toBeGreaterThan(20);
    expect(await invited('stranger')).toEqual([]);
    expect(await invited('reader')).toEqual(['POST /namespaces/shop/kv/batch', 'POST /namespaces/shop/transaction']);
  });

  it('is read for all calls in the namespace of its owner', async () => {
    expect(await invited('owner')).toEqual(calls.filter((call) => call.includes(' /namespaces/shop')));
  });

  it('of a DELETE needs delete permission, and not write permission', async () => {
    const value = { body: Buffer.from('1'), contentType: 'application/json' };
    const { head } = await opened.service.keyValues.put('default', 'a', value, undefined, optionsOf());
    const headers = { ...JSON_HEADERS, authorization: 'Bearer cleaner' };
    const response = await opened.call('DELETE', '/kv/a', {
      headers,
      payload: JSON.stringify({ context: head.context }),
    });
    expect([response.statusCode, response.payload]).toEqual([204, '']);
  });

  it('does not make a dry run need write permission', async () => {
    await opened.service.namespaces.put('shop', {}, optionsOf());
    const headers = { ...JSON_HEADERS, authorization: 'Bearer reader' };
    const response = await opened.call('DELETE', '/namespaces/shop/kv/?prefix=a&dryRun=true', {
      headers,
      payload: '{}',
    });
    expect(response.json()).toEqual({ deleted: 0, more: false });
  });

  it('is not decompressed for a client without permission', async () => {
    const headers = { authorization: 'Bearer reader', 'content-type': 'text/plain', 'content-encoding': 'gzip' };
    const response = await fetch(`http://127.0.0.1:${port}/namespaces/shop/kv/a`, {
      method: 'PUT',
      headers,
      body: 'damaged',
    });
    expect(await response.json()).toMatchObject({ code: 'FORBIDDEN' });
  });
});
