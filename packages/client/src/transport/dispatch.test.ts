import { gzipSync } from 'node:zlib';
import type { Dispatcher } from 'undici';
import { expect, it, vi } from 'vitest';
import { dispatch } from './dispatch.ts';

type Handler = Required<Dispatcher.DispatchHandler>;
const CONTROLLER = {} as Dispatcher.DispatchController;

function started() {
  const onHead = vi.fn();
  const dispatcher = { dispatch: vi.fn<(options: object, handler: object) => void>() };
  const request = { method: 'GET', target: '/', headers: {}, body: undefined, isStream: false, onHead } as const;
  const exchange = dispatch(dispatcher, '', request);
  return { exchange, onHead, handler: dispatcher.dispatch.mock.lastCall?.[1] as Handler };
}

function responseTo(status: number, fields: Record<string, string | string[]>, body: Buffer) {
  const { exchange, handler } = started();
  handler.onRequestStart(CONTROLLER, {});
  handler.onResponseStart(CONTROLLER, status, fields);
  handler.onResponseData(CONTROLLER, body);
  handler.onResponseEnd(CONTROLLER, {});
  return exchange.response;
}

it.each([
  ['a known coding is decompressed', 'GZIP', gzipSync('text'), 'text'],
  ['an unknown coding is left as it is', 'identity', Buffer.from('text'), 'text'],
  ['a coding may be empty', 'gzip', Buffer.alloc(0), ''],
])('a body with %s', async (_what, coding, body, text) => {
  expect(new TextDecoder().decode((await responseTo(200, { 'content-encoding': coding }, body)).bytes)).toBe(text);
});

it.each([
  ['a status that HTTP does not have', 600, 0],
  ['a short body that cannot be decompressed', 200, 10],
  ['a long body that cannot be decompressed', 200, 70_000],
])('%s is no response, to a request that was sent', async (_what, status, length) => {
  const response = responseTo(status, { 'content-encoding': 'gzip' }, Buffer.alloc(length, 1));
  await expect(response).rejects.toMatchObject({ failure: { wasSent: true } });
});

it('joins the values of a repeated header', async () => {
  const { headers } = await responseTo(200, { vary: ['a', 'b'] }, Buffer.alloc(0));
  expect(headers.get('vary')).toBe('a, b');
});

it('does not take an informational response for the start of the response', () => {
  const { handler, onHead } = started();
  handler.onResponseStart(CONTROLLER, 103, {});
  expect(onHead).not.toHaveBeenCalled();
});
