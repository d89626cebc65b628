import { afterEach, expect, it, vi } from 'vitest';
import { Pool } from './pool.ts';
import { fakeAgents, setGlobalDispatchers } from './undici.testing.ts';

afterEach(() => void vi.useRealTimers());

function opened() {
  const [agents, pool] = [fakeAgents(), new Pool(undefined)];
  vi.useFakeTimers({ toFake: ['Date'] });
  pool.open();
  return { agents, pool };
}

it.each([
  ['replaces its connections if none has responded since', false, [true, false]],
  ['keeps its connections if another has responded since', true, [false]],
])('a pool that loses a request %s', (_what, hasResponded, closed) => {
  const { agents, pool } = opened();
  const { activityCounter } = pool;
  if (hasResponded) pool.onResponse();
  pool.onConnectionFailed(activityCounter);
  pool.onConnectionFailed(activityCounter);
  expect(agents.map(({ isClosed }) => isClosed)).toEqual(closed);
});

it('a closed pool stays closed when it loses a request', async () => {
  const { agents, pool } = opened();
  await pool.close();
  pool.onConnectionFailed(pool.activityCounter);
  expect(agents).toHaveLength(1);
});

it('a pool keeps its connections if it cannot make new ones', () => {
  const { agents, pool } = opened();
  Reflect.set(globalThis, Symbol.for('undici.globalDispatcher.2'), {});
  pool.onConnectionFailed(pool.activityCounter);
  expect([pool.open(), agents[0]?.isClosed]).toEqual([true, false]);
});

it('a pool cannot be opened without the agents of undici', () => {
  setGlobalDispatchers(undefined, {});
  expect(new Pool(undefined).open()).toBe(false);
});

it('requests are held only after a pause, and keep their order over a second one', async () => {
  const { agents, pool } = opened();
  for (const [at, pauseMs] of [0, 2_000, 2_000].entries()) {
    vi.setSystemTime(Date.now() + pauseMs);
    pool.dispatch({ at }, {});
  }
  expect(agents[0]?.requests).toEqual([{ at: 0 }]);
  await new Promise(setImmediate);
  pool.dispatch({ at: 3 }, {});
  await new Promise(setImmediate);
  await new Promise(setImmediate);
  expect(agents[0]?.requests).toEqual([0, 1, 2, 3].map((at) => ({ at })));
});
