// Increments a counter through several connections of each client until stdin ends, then prints what came of it.

import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { createClient } from 'redis';

const [url, prefix] = process.argv.slice(2);
/** Enough that a load balancer gives each of three nodes some. */
const CONNECTIONS = 6;

/** Both clients have their default settings. */
const CONNECT = {
  ioredis: async () => {
    const client = new Redis(url).on('error', () => undefined);
    await once(client, 'ready');
    return client;
  },
  'node-redis': () =>
    createClient({ url })
      .on('error', () => undefined)
      .connect(),
};

let isOver = false;

async function keepIncrementing(client, key, outcome) {
  client.on('ready', () => outcome.reconnects++);
  while (!isOver) {
    const sentAtMs = performance.now();
    await client.incr(key).then(
      () => outcome.acknowledged++,
      (error) => outcome.errors.push(error.message),
    );
    outcome.slowestMs = Math.max(outcome.slowestMs, Math.round(performance.now() - sentAtMs));
    // A client that fails commands at once must not starve the others.
    await sleep(0);
  }
  const count = Number(await client.get(key));
  outcome.applied += count;
}

const outcomes = {};
const loops = [];
for (const [name, connect] of Object.entries(CONNECT)) {
  outcomes[name] = { acknowledged: 0, applied: 0, reconnects: 0, slowestMs: 0, errors: [] };
  for (let at = 0; at < CONNECTIONS; at++)
    loops.push(keepIncrementing(await connect(), `${prefix}:${name}:${at}`, outcomes[name]));
}
console.log('connected');
await once(process.stdin.resume(), 'end');
isOver = true;
await Promise.all(loops);
process.stdout.write(`${JSON.stringify(outcomes)}\n`, () => process.exit());
