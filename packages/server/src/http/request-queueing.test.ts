import type { IncomingMessage, ServerResponse } from 'node:http';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { HttpContext } from './http-context.ts';
import { HTTP_LIMITS } from './limits.ts';
import { withLoadShedding } from './load-shedding.ts';

/** A node that needs a whole event loop turn for each request. */
function busyNode() {
  vi.useFakeTimers({ toFake: ['performance', 'setImmediate'] });
  let nowMs = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  onTestFinished(() => void vi.runAllTimers().restoreAllMocks().useRealTimers());
  const handled: (string | undefined)[] = [];
  const http = {
    limits: HTTP_LIMITS,
    rejectedForLoad: 0,
    requestIds: { idFor: () => '' },
    bodyBudget: { release: () => {} },
  };
  const { onRequest } = withLoadShedding(http as unknown as HttpContext, ({ url }) => {
    handled.push(url);
    nowMs += 100;
  });
  const send = (url: string, bytes = 0, socket = { destroyed: false }): void =>
    onRequest(
      { url, headers: { 'content-length': String(bytes) }, socket } as IncomingMessage,
      { headersSent: true, destroy: () => {} } as unknown as ServerResponse,
    );
  return { http, handled, send };
}

it('lets operators overtake waiting requests, and does nothing for a client that has left', () => {
  const { handled, send } = busyNode();
  for (const url of ['/kv/first', '/kv/health', '/health', '/metrics?', '/admin/layout']) send(url);
  send('/kv/left', 0, { destroyed: true });
  vi.runAllTimers();
  expect(handled).toEqual(['/kv/first', '/health', '/metrics?', '/admin/layout', '/kv/health']);
});

it('lets at most 64 MiB of bodies wait at a time', () => {
  const { handled, send } = busyNode();
  for (let round = 0; round < 2; round++) {
    for (const [url, bytes] of Object.entries({ first: 0, waits: 2 ** 26, beyond: 1 })) send(url, bytes);
    vi.runAllTimers();
    expect(handled.splice(0)).toEqual(['first', 'beyond', 'waits']);
  }
});

it('rejects a large request at once when the queue stays full, and counts all rejections', () => {
  const { http, handled, send } = busyNode();
  for (let at = 0; at < 300; at++) send('early');
  while (http.rejectedForLoad === 0 && vi.getTimerCount() > 0) vi.runOnlyPendingTimers();
  const before = http.rejectedForLoad;
  for (let at = 0; at < 20; at++) send('small', 16_384);
  send('large', 16_385);
  expect(http.rejectedForLoad).toBe(before + 1);
  vi.runAllTimers();
  expect(handled.length + http.rejectedForLoad).toBe(321);
});
