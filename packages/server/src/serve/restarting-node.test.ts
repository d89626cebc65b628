import { expect, it, vi } from 'vitest';
import { startRestartableNode } from './restarting-node.ts';

/** Nodes that tell what happens to them. Each start after the first waits for `next`. */
async function watched() {
  const events: string[] = [];
  const next = Promise.withResolvers<void>();
  const onFailed = vi.fn();
  const asked = { startAgain: () => {} };
  let count = 0;
  const node = await startRestartableNode({
    start: async (startAgain) => {
      const name = ++count;
      const tell = (what: string) => async () => void events.push(`${what} ${name}`);
      asked.startAgain = startAgain;
      await tell('start')();
      if (name > 1) await next.promise;
      return { log: console, drain: tell('drain'), stop: tell('stop'), stopWithoutTimeout: tell('stop whole') };
    },
    waitFor: (starting) => starting.then(() => true),
    onFailed,
  });
  asked.startAgain();
  await expect.poll(() => events).toEqual(['start 1', 'stop whole 1', 'start 2']);
  return { node, events, next, onFailed };
}

it('stops the new node if it is asked to stop while that one starts', async () => {
  const { node, events, next } = await watched();
  await node.drain(AbortSignal.abort());
  const stopped = node.stop();
  next.resolve();
  await stopped;
  expect(events.slice(3)).toEqual(['stop 2']);
});

it('reports a new start that fails', async () => {
  const { next, onFailed } = await watched();
  const error = new Error('no room');
  next.reject(error);
  await expect.poll(() => onFailed.mock.calls).toEqual([[error]]);
});

it.each(['drain', 'stop'] as const)('starts no new node after a call of %s', async (call) => {
  const started = {
    log: console,
    drain: vi.fn(),
    stop: vi.fn(),
    stopWithoutTimeout: vi.fn(),
    reloadCertificates: vi.fn(),
  };
  const start = vi.fn(async (_startAgain: () => void) => started);
  const node = await startRestartableNode({ start, waitFor: async () => true, onFailed: vi.fn() });
  node.reloadCertificates?.();
  await node[call](AbortSignal.abort());
  start.mock.lastCall?.[0]();
  await new Promise(setImmediate);
  for (const called of [start, started[call], started.reloadCertificates]) expect(called).toHaveBeenCalledOnce();
  expect(started.stopWithoutTimeout).not.toHaveBeenCalled();
});
