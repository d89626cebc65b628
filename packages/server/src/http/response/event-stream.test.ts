import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Opened, openHttp } from '../http.testing.ts';

let opened: Opened;
let url: string;
beforeAll(async () => {
  opened = await openHttp();
  url = `http://127.0.0.1:${(await opened.http.listen('127.0.0.1', 0)).port}`;
});
afterAll(() => opened.http.stop(0));

const accept = 'text/event-stream';

it('tells an EventSource with its status if another try cannot help', async () => {
  expect((await fetch(`${url}/watch?prefix=a&key=b`, { headers: { accept } })).status).toBe(400);
});

it('keeps an EventSource trying while the node stops, and gives other clients the status', async () => {
  const hurry = new AbortController();
  const leaving = opened.http.drainClients(1_000_000, hurry.signal);
  hurry.abort();
  await leaving;
  const response = await fetch(`${url}/namespaces/default/watch?prefix=a`, { headers: { accept } });
  expect([response.status, response.headers.get('content-type')]).toEqual([200, accept]);
  expect(await response.text()).toMatch(/^retry: \d+\nevent: error\ndata: .*"SHUTTING_DOWN".*\n\n$/);
  expect((await fetch(`${url}/watch`, { headers: { accept, 'meridian-timeout': '1000' } })).status).toBe(503);
});
