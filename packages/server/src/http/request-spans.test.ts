import { MeridianError } from '@meridian/core/base/errors';
import { afterAll, afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { PARENT_ID, SAMPLED, TRACE_ID } from '../../../../test/support/collector.ts';
import { NO_TOKENS, TWO_REGIONS } from '../node/simulated-node.testing.ts';
import type { TracedRequest } from '../ports/spans.ts';
import { JSON_HEADERS, openHttp } from './http.testing.ts';
import { closeClients, RawClient, READERS } from './raw-client.testing.ts';

const ORIGIN = 'https://shop.example';
const traced: TracedRequest[] = [];
const spans = { add: (request: TracedRequest) => void traced.push(request) };
const opened = await openHttp({
  spans,
  cluster: { regions: TWO_REGIONS },
  corsOrigins: [ORIGIN],
  limits: { slowRequestMs: 0 },
});
const { port } = await opened.http.listen('127.0.0.1', 0);
await opened.put('/namespaces/bank', { mode: 'strong' });
afterAll(() => opened.http.stop(0));
afterEach(closeClients);
beforeEach(() => {
  traced.length = 0;
  opened.logged.length = 0;
  opened.node.gate = undefined;
});

async function onlySpan(): Promise<TracedRequest> {
  await expect.poll(() => traced.length, { interval: 2 }).toBe(1);
  return traced[0] as TracedRequest;
}

const send = (method: string, path: string, body?: unknown, headers = {}) =>
  fetch(`http://127.0.0.1:${port}${path}`, {
    method,
    headers: { ...JSON_HEADERS, traceparent: SAMPLED, ...headers },
    body: JSON.stringify(body),
  });
const namesIn = ({ waits }: TracedRequest) => waits.map(({ name }) => name);
const loggedAs = (name: string, { logged } = opened) => logged.find(({ event }) => event === name)?.fields;

describe.each(READERS)('a sampled request that is sent %s', (_name, text) => {
  const request = text.replace('Host: a', `Host: a\r\nTraceParent: ${SAMPLED}\r\ntracestate: a=b\r\nX-Request-Id: r`);

  it('becomes a span below that of its caller', async () => {
    new RawClient(port).send(request);
    expect(await onlySpan()).toMatchObject({
      name: 'PUT /kv/*',
      parent: { traceId: TRACE_ID, spanId: PARENT_ID },
      state: 'a=b',
      hasFailed: false,
      attributes: { 'meridian.request.id': 'r', 'meridian.namespace': 'default' },
      waits: [{ name: 'queue' }, { name: 'disk' }],
    });
  });

  it('has a span if its client leaves', async () => {
    opened.node.gate = new Promise(() => {});
    opened.node.calls.length = 0;
    const { socket } = new RawClient(port).send(request);
    await expect.poll(() => opened.node.calls.length, { interval: 2 }).toBe(1);
    socket.resetAndDestroy();
    expect(await onlySpan()).toMatchObject({ hasFailed: true, attributes: { 'error.type': 'connection_closed' } });
  });
});

it('a lookup that finds no result has not failed', async () => {
  expect((await send('PUT', '/result-of/kv/a', { value: 1 })).status).toBe(504);
  expect(await onlySpan()).toMatchObject({ name: 'PUT /result-of/kv/*', hasFailed: false });
});

describe('a request with a trace', () => {
  const puts = Array.from({ length: 20 }, (_, at) => ({ op: 'put', key: `secret${at}`, value: 'secret' }));

  it.each([
    ['PUT', '/kv/secret?consistency=quorum', { value: 'secret' }, ['disk']],
    ['GET', '/kv/secret?consistency=quorum', undefined, []],
    ['GET', '/kv?prefix=secret&consistency=quorum', undefined, []],
    ['POST', '/kv/batch?consistency=quorum', { operations: puts }, ['disk']],
    ['PUT', '/namespaces/bank/kv/secret', { value: 'secret' }, ['disk']],
    ['POST', '/namespaces/bank/transaction', { operations: puts }, ['disk']],
  ])('shows what it waited for, without keys or values: %s %s', async (method, path, body, more) => {
    await send(method, path, body);
    const span = await onlySpan();
    expect(new Set(namesIn(span))).toEqual(new Set(['queue', 'region eu-central', ...more]));
    expect(span.waits.length).toBeLessThan(15);
    expect(JSON.stringify(span)).not.toContain('secret');
  });

  it.each([
    ['/kv/secret-absent', 'KEY_NOT_FOUND'],
    ['/secret', 'NO_SUCH_PATH'],
    ['/kv/secret%ff', 'INVALID_KEY'],
    ['/kv/a?consistency=secret', 'INVALID_PARAMETER'],
  ])('does not count the rejection of %s as a failure', async (path, code) => {
    await send('GET', path);
    expect(await onlySpan()).toMatchObject({ hasFailed: false, attributes: { 'meridian.error.code': code } });
    expect(JSON.stringify(traced)).not.toContain('secret');
  });

  it('names the code and the missing regions of a failure, but not its sentence', async () => {
    opened.node.failure = new MeridianError('QUORUM_UNAVAILABLE', 'secret', { missingRegions: ['eu'], key: 'secret' });
    await send('GET', '/kv/a');
    const attributes = { 'error.type': 'QUORUM_UNAVAILABLE', 'meridian.missing_regions': ['eu'] };
    expect(await onlySpan()).toMatchObject({ hasFailed: true, attributes });
    expect(JSON.stringify(traced)).not.toContain('secret');
  });

  it('is only in the log and among the slow requests if it is not sampled', async () => {
    const headers = { traceparent: SAMPLED.replace(/1$/, '0'), 'x-request-id': 'slow' };
    const ids = { requestId: 'slow', traceId: TRACE_ID };
    await send('PUT', '/kv/b?consistency=quorum', { value: 1 }, headers);
    opened.node.failure = new Error('a bug');
    await send('GET', '/kv/b', undefined, headers);
    expect((await opened.call('GET', '/admin/requests')).json().requests).toContainEqual(expect.objectContaining(ids));
    expect([loggedAs('http.slow_request'), loggedAs('http.request_failed'), traced]).toMatchObject([ids, ids, []]);
  });

  it('may come from a page of an allowed origin', async () => {
    const asked = {
      'access-control-request-method': 'GET',
      'access-control-request-headers': 'traceparent,tracestate',
    };
    const { headers } = await send('OPTIONS', '/kv/a', undefined, { ...asked, origin: ORIGIN, traceparent: '' });
    expect(headers.get('access-control-allow-headers')).toBe('traceparent,tracestate');
    await send('GET', '/kv/a', undefined, { origin: ORIGIN });
    expect((await onlySpan()).name).toBe('GET /kv/*');
  });

  it('has a span and a line in the audit log if it is denied', async () => {
    const closed = await openHttp({ spans, access: NO_TOKENS });
    onTestFinished(() => closed.http.stop(0));
    const address = await closed.http.listen('127.0.0.1', 0);
    new RawClient(address.port).send(`GET /kv/a HTTP/1.1\r\nHost: a\r\ntraceparent: ${SAMPLED}\r\n\r\n`);
    expect(await onlySpan()).toMatchObject({ name: 'GET', attributes: { 'http.response.status_code': 401 } });
    expect(loggedAs('audit.denied', closed)).toMatchObject({ traceId: TRACE_ID });
  });
});
