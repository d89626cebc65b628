import { MeridianError } from '@meridian/core/base/errors';
import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { type Opened, openHttp } from '../http.testing.ts';

let opened: Opened;
beforeAll(async () => {
  opened = await openHttp();
});
beforeEach(() => opened.reset());

const call = (method: string, url: string, headers: Record<string, string> = {}, payload?: string | Buffer) =>
  opened.call(method, url, { headers, ...(payload === undefined ? {} : { payload }) });

describe('errors', () => {
  it('have their details, and say when to try again', async () => {
    opened.node.failure = new MeridianError('QUORUM_UNAVAILABLE', 'Required 2, reached 1.', {
      required: 2,
      reached: 1,
      missingRegions: ['eu-central'],
    });
    const response = await call('GET', '/kv/a', { 'x-request-id': 'r-1' });
    expect(response.statusCode).toBe(503);
    expect(response.headers).toMatchObject({
      'retry-after': '1',
      'content-type': 'application/problem+json',
      'x-request-id': 'r-1',
    });
    expect(response.json()).toEqual({
      type: 'urn:meridian:error:QUORUM_UNAVAILABLE',
      title: 'Too few replicas can be reached; nothing was done',
      status: 503,
      code: 'QUORUM_UNAVAILABLE',
      detail: 'Required 2, reached 1.',
      required: 2,
      reached: 1,
      missingRegions: ['eu-central'],
      requestId: 'r-1',
    });
  });

  it('that are unexpected have their message only in the log', async () => {
    opened.node.failure = new Error('secret at /var/lib');
    const response = await call('GET', '/kv/a');
    expect([response.statusCode, response.json().code]).toEqual([500, 'INTERNAL']);
    expect(response.payload).not.toContain('secret');
    const line = opened.logged.find((entry) => entry.level === 'error');
    expect(line?.fields.requestId).toBe(response.json().requestId);
    expect(line?.fields.err).toEqual(new Error('secret at /var/lib'));
  });

  it('have a request id of the node if the client sends none or an unsafe one', async () => {
    const idOf = async (id: string) => (await call('GET', '/kv/a', { 'x-request-id': id })).headers['x-request-id'];
    expect(await idOf('abc-1')).toBe('abc-1');
    for (const id of ['', 'a b', 'x'.repeat(129), '"']) expect(await idOf(id)).not.toBe(id);
  });
});
