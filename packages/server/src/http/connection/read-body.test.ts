import type { IncomingMessage } from 'node:http';
import { PassThrough } from 'node:stream';
import { setImmediate as turn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { RequestBodyBudget } from './client-memory.ts';
import { readBody } from './read-body.ts';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

/** A request that keeps its listeners, like one that has no response yet. */
function requestOf(): PassThrough & IncomingMessage {
  return Object.assign(new PassThrough(), { headers: {}, socket: { destroyed: false } }) as unknown as PassThrough &
    IncomingMessage;
}

/** What a part weighs on after the body has been handed over; in a function of its own, so that nothing else holds it. */
function sendParts(request: PassThrough): WeakRef<Buffer> {
  const first = Buffer.alloc(1000, 'a');
  request.emit('data', first);
  request.emit('data', Buffer.from('b'));
  return new WeakRef(first);
}

it('a body that arrives in parts is in memory only once', async () => {
  const request = requestOf();
  let body: Buffer | undefined;
  readBody(request, 2000, new RequestBodyBudget(4000, () => 'client'), (_error, bytes) => {
    body = bytes;
  });
  const first = sendParts(request);
  request.emit('end');
  // Some turns later if this process has just paused.
  await expect.poll(() => body?.length).toBe(1001);
  await turn();
  collectGarbage();
  expect(first.deref()).toBeUndefined();
  expect(request.listenerCount('data')).toBeGreaterThan(0);
});
