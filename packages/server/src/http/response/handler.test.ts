import type { FastifyReply, FastifyRequest } from 'fastify';
import { expect, it } from 'vitest';
import { afterNextLoopIteration } from '../../admission/pauses.ts';
import { JSON_HEADERS, openHttp } from '../http.testing.ts';
import type { HttpContext } from '../http-context.ts';
import { routeHandler } from './handler.ts';

it('logs a slow request with the status of its response', async () => {
  const opened = await openHttp({ limits: { slowRequestMs: -1 } });
  // Only a request that waits is timed, and the node serves a read from its own store without waiting.
  opened.node.gate = Promise.resolve();
  const statusOf = async (method: string, url: string, payload?: string) => {
    opened.logged.length = 0;
    const more = payload === undefined ? {} : { headers: JSON_HEADERS, payload };
    const response = await opened.call(method, url, more);
    await expect.poll(() => opened.logged.map((line) => line.event)).toEqual(['http.slow_request']);
    expect(opened.logged[0]?.fields.status).toBe(response.statusCode);
    return response.statusCode;
  };
  expect(await statusOf('GET', '/kv/a')).toBe(404);
  expect(await statusOf('PUT', '/kv/a', '{"value":1}')).toBe(201);
  expect(await statusOf('GET', '/kv/a?raw')).toBe(200);
  expect(await statusOf('DELETE', '/kv/a')).toBe(204);
  opened.node.failure = new Error('secret');
  const before = opened.logged;
  const response = await opened.call('GET', '/kv/a');
  await expect.poll(() => before.at(-1)?.event).toBe('http.slow_request');
  expect([response.statusCode, before.at(-1)?.fields.status]).toEqual([500, 500]);
});

it.each([
  { method: 'PUT', wasRecentlyPaused: true, hasLeft: true, done: ['freed', 'closed'] },
  { method: 'PUT', wasRecentlyPaused: true, hasLeft: false, done: ['run'] },
  { method: 'PUT', wasRecentlyPaused: false, hasLeft: true, done: ['run'] },
  { method: 'GET', wasRecentlyPaused: true, hasLeft: true, done: ['run'] },
])(
  'drops only a write whose client has left during a pause: %j',
  async ({ method, wasRecentlyPaused, hasLeft, done }) => {
    const steps: string[] = [];
    const http = {
      pauses: { wasRecentlyPaused: () => wasRecentlyPaused },
      bodyBudget: { release: () => steps.push('freed') },
    };
    const socket = { destroyed: false, destroy: () => steps.push('closed') };
    const handle = routeHandler(http as unknown as HttpContext, () => void steps.push('run'));
    handle({ raw: { method, socket } } as unknown as FastifyRequest, {} as FastifyReply);
    socket.destroyed = hasLeft;
    await new Promise<void>((resolve) => afterNextLoopIteration(resolve));
    expect(steps).toEqual(done);
  },
);
