import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Opened, openHttp } from '../http.testing.ts';
import { RawClient } from '../raw-client.testing.ts';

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
  // A stopping node accepts no new connections.
  const port = Number(new URL(url).port);
  const [source, other] = [new RawClient(port), new RawClient(port)];
  for (const wire of [source, other]) await wire.send('GET /health/live HTTP/1.1\r\nHost: a\r\n\r\n').until('}');
  await opened.http.drainClients(1, AbortSignal.abort());
  const watch = `GET /namespaces/default/watch?prefix=a HTTP/1.1\r\nHost: a\r\nAccept: ${accept}\r\n`;
  for (const wire of [source, other]) wire.text = '';
  const { text } = await source.send(`${watch}\r\n`).closed();
  expect(text).toMatch(/^HTTP\/1\.1 200 [\s\S]*Content-Type: text\/event-stream\r\n/);
  expect(text).toMatch(/\r\n\r\nretry: \d+\nevent: error\ndata: .*"SHUTTING_DOWN".*\n\n$/);
  expect((await other.send(`${watch}Meridian-Timeout: 1000\r\n\r\n`).closed()).text).toMatch(/^HTTP\/1\.1 503 /);
});
