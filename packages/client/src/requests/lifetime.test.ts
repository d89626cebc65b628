import { expect, it, vi } from 'vitest';
import { Lifetime } from './lifetime.ts';

const turn = () => new Promise((resolve) => setImmediate(resolve));

/** A client that is closed while a request, or a call of several requests, is running. */
async function closingDuring(isLongCall: boolean) {
  const [lifetime, release] = [new Lifetime(() => 'http://a'), vi.fn(async () => {})];
  lifetime.beginCall(isLongCall);
  void lifetime.close(release);
  await turn();
  return { lifetime, release };
}

it('accepts no new request or watch while a closed client waits for a request', async () => {
  const { lifetime } = await closingDuring(false);
  expect(() => lifetime.beginCall()).toThrow('is closed');
  expect(() => lifetime.addCloseListener(() => {})).toThrow('is closed');
});

it('lets a running call make its requests after `close`, and keeps the connections until it ends', async () => {
  const { lifetime, release } = await closingDuring(true);
  expect(() => lifetime.beginCall(true)).toThrow('is closed');
  for (let request = 0; request < 2; request++) await lifetime.trackCall(turn, false);
  expect(release).not.toHaveBeenCalled();
  lifetime.endCall(true);
  await turn();
  expect(release).toHaveBeenCalledOnce();
  expect(() => lifetime.beginCall()).toThrow('is closed');
});

it('closes an idle client at once', async () => {
  const release = vi.fn(async () => {});
  void new Lifetime(() => 'http://a').close(release);
  await turn();
  expect(release).toHaveBeenCalledOnce();
});
