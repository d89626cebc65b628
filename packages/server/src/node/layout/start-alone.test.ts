import { expect, it } from 'vitest';
import { stub } from '../store/context.testing.ts';
import type { NodeContext } from '../store/context.ts';
import { startAlone } from './start-alone.ts';

it.each([
  ['with an empty store stops waiting', { state: 'empty-alone' }, {}, ['skipped', true]],
  ['that is running changes nothing', { mayRead: true }, {}, [false]],
  ['with a store of another cluster stays out', {}, { isOutvoted: true }, [expect.stringContaining('cluster x')]],
  [
    'that waits for something else says so',
    { readRejectionReason: 'it is fenced' },
    {},
    [expect.stringContaining('it is fenced')],
  ],
])('asked to start alone, a node %s', async (_name, given, membership, expected) => {
  const status = { mayRead: false, ...given };
  const events: unknown[] = [];
  const starting = (event: string) => async () => {
    events.push(event);
    status.mayRead = true;
  };
  const context = stub<NodeContext>({
    status,
    self: { node: 'us-1' },
    emptyStart: { skipWait: starting('skipped') },
    membership: {
      ...membership,
      describeClusterMismatch: () => 'x',
    },
  });
  events.push(
    await startAlone(context).then(
      ({ wasWaiting }) => wasWaiting,
      ({ message }) => message,
    ),
  );
  expect(events).toEqual(expected);
});
