// Runs a server of socket.io with one browser for each Redis URL, and lets them talk through its Redis adapter.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { test } from 'node:test';
import { createAdapter, createShardedAdapter } from '@socket.io/redis-adapter';
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { Server } from 'socket.io';
import { io as connect } from 'socket.io-client';

const urls = process.argv.slice(2);
/** The adapter gives up after 5 s by default, which a busy machine can take. */
const TIMEOUT_MS = 120_000;

const CLIENTS = {
  ioredis: (url) => new Redis(url),
  'node-redis': (url) => createClient({ url, RESP: 2 }).connect(),
  'node-redis in RESP3': (url) => createClient({ url, RESP: 3 }).connect(),
};

async function startSite(t, url, open, adapterOf) {
  const [publisher, subscriber] = await Promise.all([open(url), open(url)]);
  const http = createServer();
  const server = new Server(http, { adapter: adapterOf(publisher, subscriber, { requestsTimeout: TIMEOUT_MS }) });
  await once(http.listen(0, '127.0.0.1'), 'listening');
  const browser = connect(`http://127.0.0.1:${http.address().port}`, { transports: ['websocket'] });
  const [[socket]] = await Promise.all([once(server, 'connection'), once(browser, 'connect')]);
  await socket.join('room');
  // Its answer comes after those of the subscriptions, which the adapter does not wait for.
  await subscriber.ping();
  t.after(async () => {
    browser.close();
    await server.close();
    await Promise.all([publisher.quit(), subscriber.quit()]);
  });
  return { server, browser, socket };
}

for (const [client, adapterOf] of [
  ...Object.keys(CLIENTS).map((name) => [name, createAdapter]),
  ['node-redis', createShardedAdapter],
])
  void test(`${adapterOf.name} with ${client}`, { timeout: TIMEOUT_MS }, async (t) => {
    const sites = await Promise.all(urls.map((url) => startSite(t, url, CLIENTS[client], adapterOf)));
    const [first, ...others] = sites;

    const bytes = Buffer.from([0, 255, 13, 10]);
    const heard = sites.map(({ browser }) => {
      const numbers = [];
      browser.on('count', (number) => numbers.push(number));
      return once(browser, 'end').then(([end]) => [numbers, end]);
    });
    const counted = Array.from({ length: 200 }, (_none, at) => at);
    first.server.to('another room').emit('count', -1);
    for (const number of counted) first.server.to('room').emit('count', number);
    first.server.to('room').emit('end', bytes);
    for (const one of await Promise.all(heard)) assert.deepEqual(one, [counted, bytes]);

    const ids = sites.map(({ socket }) => String(socket.id)).sort();
    for (const { server } of sites)
      assert.deepEqual((await server.in('room').fetchSockets()).map(({ id }) => id).sort(), ids);

    for (const { browser } of sites) browser.on('who', (answer) => answer(browser.id));
    assert.deepEqual((await first.server.timeout(TIMEOUT_MS).emitWithAck('who')).sort(), ids);

    for (const { server } of others) server.on('ask', (answer) => answer('here'));
    assert.deepEqual(await first.server.serverSideEmitWithAck('ask'), ['here', 'here']);
  });
