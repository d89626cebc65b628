import { once } from 'node:events';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { inUsualForm } from '../../../../test/support/usual-form.ts';
import type { HeldLock, LockOptions } from '../api/watch-types.ts';
import { MeridianClient } from '../client.ts';

/** Stands between the client and the node. `apply` makes the node act, and returns its response. */
type Link = (apply: () => Response) => Response | Promise<Response>;

/** The one key of a node. It never expires. */
let stored: { readonly value: unknown; readonly etag: string } | undefined;
let version: number;
let links: Record<string, Link>;
let sent: string[];
let warnings: string[];

const after = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
const rejection = (status: number, code: string) => Response.json({ code, detail: 'Refused.' }, { status });
const broken = () => Promise.reject(Object.assign(new Error('reset'), { code: 'ECONNRESET' }));

function applied({ method, headers, body }: RequestInit): Response {
  const ifMatch = new Headers(headers).get('if-match');
  if (method === 'GET' && !stored) return rejection(404, 'KEY_NOT_FOUND');
  if (method === 'PUT' ? stored : method !== 'GET' && ifMatch !== stored?.etag)
    return rejection(412, 'CONDITION_FAILED');
  if (method === 'DELETE') stored = undefined;
  else if (method !== 'GET')
    stored = { value: stored?.value ?? JSON.parse(body as string).value, etag: `"v${++version}.1"` };
  return Response.json(
    { value: stored?.value },
    { headers: { 'meridian-region': 'us-east', etag: stored?.etag ?? '' } },
  );
}

/** An abort ends the wait for the response, but not the work of the node. */
const fetch = inUsualForm(
  (_url, init = {}) =>
    new Promise((resolve, reject) => {
      const { method = '', signal } = init;
      sent.push(method);
      signal?.addEventListener('abort', () => reject(signal.reason as Error));
      Promise.resolve((links[method] ?? ((apply) => apply()))(() => applied(init))).then(resolve, reject);
    }),
);

/** Starts a call. The object gets its `outcome` when it ends. */
function locking(options: LockOptions, work: (lock: HeldLock) => unknown = () => 'done') {
  const call: { outcome?: unknown } = {};
  const end = (outcome: unknown) => Object.assign(call, { outcome });
  new MeridianClient({ endpoint: 'http://a', fetch }).lock('job', options, work).then(end, end);
  return call;
}

function abortedAfter(ms: number): AbortSignal {
  const stop = new AbortController();
  setTimeout(() => stop.abort('enough'), ms);
  return stop.signal;
}

const untilLost = ({ signal }: HeldLock) => once(signal, 'abort');

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance', 'Date'] });
  [stored, version, links, sent, warnings] = [undefined, 0, {}, [], []];
  vi.spyOn(console, 'warn').mockImplementation((text: string) => void warnings.push(text));
});
afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
});

describe('a call that is aborted', () => {
  it('removes the lock that its request takes, before it ends', async () => {
    links.PUT = (apply) => after(300).then(apply);
    const work = vi.fn();
    const call = locking({ signal: abortedAfter(100) }, work);
    await vi.advanceTimersByTimeAsync(299);
    expect(call).toEqual({});
    await vi.advanceTimersByTimeAsync(2);
    expect([call.outcome, version, stored, vi.getTimerCount()]).toEqual(['enough', 1, undefined, 0]);
    expect(work).not.toHaveBeenCalled();
  });

  it('waits only a second for a slow node, and removes the lock later', async () => {
    links.PUT = (apply) => after(3_000).then(apply);
    const call = locking({ signal: abortedAfter(100) });
    await vi.advanceTimersByTimeAsync(1_100);
    expect(call.outcome).toBe('enough');
    await vi.runAllTimersAsync();
    expect([version, stored]).toEqual([1, undefined]);
  });

  it('ends at once while somebody else holds the lock, and gives up its place in the line', async () => {
    stored = { value: { holder: 'other' }, etag: '"v1.1"' };
    links.GET = (apply) => after(5_000).then(apply);
    const call = locking({ signal: abortedAfter(100) });
    await vi.advanceTimersByTimeAsync(100);
    expect([call.outcome, sent]).toEqual(['enough', ['PUT', 'GET', 'GET']]);
  });

  it('sends nothing if it was aborted before', async () => {
    const call = locking({ signal: AbortSignal.abort('enough') });
    await vi.runAllTimersAsync();
    expect([call.outcome, sent]).toEqual(['enough', []]);
  });
});

describe('a waiter', () => {
  /** The pauses between the attempts to take the lock, while they get this response. */
  async function pausesAfter(status: number, code: string, count: number): Promise<number[]> {
    vi.spyOn(Math, 'random').mockReturnValue(0);
    const timesMs: number[] = [];
    links.PUT = (apply) => (timesMs.push(performance.now()) > count ? apply() : rejection(status, code));
    const call = locking({ waitMs: 60_000 });
    await vi.runAllTimersAsync();
    expect(call.outcome).toBe('done');
    return timesMs.slice(1).map((timeMs, at) => timeMs - (timesMs[at] as number));
  }

  it('doubles its pause with each sign of overload, up to four seconds', async () => {
    expect(await pausesAfter(504, 'OUTCOME_UNKNOWN', 6)).toEqual([500, 1_000, 2_000, 4_000, 4_000, 4_000]);
  });

  it('keeps its pause short after other failures', async () => {
    expect(await pausesAfter(503, 'QUORUM_UNAVAILABLE', 4)).toEqual([250, 250, 250, 250]);
  });

  it('does not pause beyond `waitMs`', async () => {
    links.PUT = () => rejection(504, 'OUTCOME_UNKNOWN');
    const call = locking({ waitMs: 10_000 });
    await vi.advanceTimersByTimeAsync(10_001);
    expect(call.outcome).toMatchObject({ code: 'OUTCOME_UNKNOWN' });
  });
});

describe('a client that is closed', () => {
  it('stops waiting for a lock', async () => {
    stored = { value: { holder: 'other' }, etag: '"v1.1"' };
    links.GET = (apply) => after(5_000).then(apply);
    const client = new MeridianClient({ endpoint: 'http://a', fetch });
    const waiting = client.lock('job', () => 'done').catch((error) => error.reason);
    await vi.advanceTimersByTimeAsync(100);
    void client.close();
    expect(await waiting).toBe('the client is closed');
  });

  it('asks the holder of a lock to end, and releases the lock', async () => {
    const client = new MeridianClient({ endpoint: 'http://a', fetch });
    const holding = client.lock('job', (lock) => untilLost(lock).then(() => 'ended'));
    await vi.advanceTimersByTimeAsync(100);
    await client.close();
    expect([await holding, version, stored]).toEqual(['ended', 1, undefined]);
  });
});

describe.each([
  ['a broken connection', broken],
  ["a proxy's 503", () => new Response('', { status: 503 })],
])('a request that takes the lock long after %s', (_what, failure) => {
  it.each([
    ['has failed', { waitMs: 0 }, 1],
    ['has done its work', {}, 2],
  ])('leaves nothing behind when the call %s', async (_how, options, versions) => {
    links.PUT = (apply) => {
      links = {};
      setTimeout(apply, 3_000);
      return failure();
    };
    locking(options);
    await vi.runAllTimersAsync();
    expect([version, stored, warnings]).toEqual([versions, undefined, []]);
  });
});

describe('a rejection', () => {
  it.each([
    [507, 'QUOTA_EXCEEDED'],
    [501, 'NOT_BUILT'],
    [403, 'FORBIDDEN'],
  ])('with %i %s ends the wait', async (status, code) => {
    links.PUT = () => rejection(status, code);
    const call = locking({});
    await vi.advanceTimersByTimeAsync(0);
    expect([call.outcome, sent]).toMatchObject([{ code }, ['PUT']]);
  });

  it('that may pass is reported once if it lasts, and the wait goes on', async () => {
    links.PUT = () => rejection(507, 'STORE_FULL');
    const call = locking({});
    await vi.advanceTimersByTimeAsync(9_000);
    expect(warnings).toEqual([]);
    await vi.advanceTimersByTimeAsync(9_000);
    links = {};
    await vi.runAllTimersAsync();
    expect([call.outcome, warnings]).toEqual(['done', [expect.stringMatching(/"job" cannot be taken.*STORE_FULL/)]]);
  });

  it('of a renewal is reported at once, and is the cause of the loss', async () => {
    links.PATCH = () => rejection(401, 'UNAUTHENTICATED');
    const call = locking({}, untilLost);
    await vi.advanceTimersByTimeAsync(5_000);
    expect([call, warnings]).toEqual([{}, [expect.stringMatching(/cannot be renewed.*UNAUTHENTICATED/)]]);
    await vi.runAllTimersAsync();
    expect(call.outcome).toMatchObject({ code: 'LOCK_LOST', cause: { code: 'UNAUTHENTICATED' } });
    expect(sent.length).toBeLessThan(15);
  });

  it('of a renewal ends the work at once if the namespace is gone', async () => {
    links.PATCH = () => rejection(404, 'NAMESPACE_NOT_FOUND');
    const call = locking({}, untilLost);
    await vi.advanceTimersByTimeAsync(5_000);
    expect(call.outcome).toMatchObject({ code: 'LOCK_LOST', cause: { code: 'NAMESPACE_NOT_FOUND' } });
  });

  it('of the release is reported', async () => {
    links.DELETE = () => rejection(403, 'FORBIDDEN');
    const call = locking({});
    await vi.runAllTimersAsync();
    expect([call.outcome, warnings]).toEqual(['done', [expect.stringMatching(/may stay for 15 s.*FORBIDDEN/)]]);
  });
});

it.each([
  ['goes on after a short outage', 2_500, 0],
  ['gives up after a long outage, and says so', 60_000, 1],
])('the release %s', async (_what, outageMs, left) => {
  links.DELETE = broken;
  void after(outageMs).then(() => (links = {}));
  const call = locking({});
  await vi.advanceTimersByTimeAsync(0);
  expect(call.outcome).toBe('done');
  await vi.runAllTimersAsync();
  expect([stored ? 1 : 0, warnings.length]).toEqual([left, left]);
});

describe('a lock', () => {
  it('is renewed for as long as its work takes, and released even if that throws', async () => {
    const call = locking({ ttlSeconds: 3 }, async ({ fence, signal }) => {
      await after(10_000);
      throw new Error(`fence ${fence}, lost ${signal.aborted}`);
    });
    await vi.advanceTimersByTimeAsync(10_000);
    expect([call.outcome, stored]).toEqual([new Error('fence 1, lost false'), undefined]);
  });

  it('is given up before its TTL ends if no renewal gets a response', async () => {
    links.PATCH = () => new Promise(() => {});
    const call = locking({ ttlSeconds: 15 }, untilLost);
    await vi.advanceTimersByTimeAsync(12_999);
    expect(call.outcome).toBeUndefined();
    await vi.advanceTimersByTimeAsync(2);
    expect(call.outcome).toMatchObject({ code: 'LOCK_LOST' });
  });

  it('is lost if the machine has slept through its TTL', async () => {
    const call = locking({}, () => vi.setSystemTime(Date.now() + 15_000));
    await vi.advanceTimersByTimeAsync(0);
    expect(call.outcome).toMatchObject({ code: 'LOCK_LOST' });
  });

  it('aborts its signal soon after such a sleep', async () => {
    const call = locking({}, untilLost);
    await vi.advanceTimersByTimeAsync(0);
    vi.setSystemTime(Date.now() + 15_000);
    await vi.advanceTimersByTimeAsync(250);
    expect(call.outcome).toMatchObject({ code: 'LOCK_LOST' });
  });

  it('of another holder is neither renewed, nor released, nor taken', async () => {
    const others = { value: { holder: 'other' }, etag: '"v9.1"' };
    const first = locking({}, untilLost);
    await vi.advanceTimersByTimeAsync(0);
    stored = others;
    const second = locking({ waitMs: 0 });
    await vi.advanceTimersByTimeAsync(5_000);
    expect([first.outcome, second.outcome, stored]).toMatchObject([
      { code: 'LOCK_LOST' },
      { code: 'LOCK_BUSY' },
      others,
    ]);
  });

  it.each(['PUT', 'PATCH'])('is held although the response to a %s is lost', async (method) => {
    links[method] = (apply) => {
      links = {};
      apply();
      return broken();
    };
    const call = locking({ waitMs: 1_000 }, () => after(20_000).then(() => 'done'));
    await vi.advanceTimersByTimeAsync(21_000);
    expect([call.outcome, stored]).toEqual(['done', undefined]);
  });

  it('with a short TTL is acquired although its first request has too little time', async () => {
    links.PUT = (apply) =>
      after(0)
        .then(apply)
        .then((response) => after(3_300).then(() => response));
    const call = locking({ ttlSeconds: 6, waitMs: 20_000 });
    await vi.advanceTimersByTimeAsync(30_000);
    expect([call.outcome, stored]).toEqual(['done', undefined]);
  });

  it('lets no work begin if its requests take longer than it lasts', async () => {
    links.PUT = links.PATCH = (apply) => after(700).then(apply);
    const call = locking({ ttlSeconds: 1 });
    await vi.advanceTimersByTimeAsync(2_000);
    expect(String(call.outcome)).toContain('Give it a longer TTL');
    expect(sent).toEqual(['PUT', 'PATCH', 'DELETE']);
  });

  it.each([{ ttlSeconds: 0 }, { ttlSeconds: 1.5 }, { waitMs: -1 }])('is not asked for with %j', async (options) => {
    const call = locking(options);
    await vi.advanceTimersByTimeAsync(0);
    expect([call.outcome, sent]).toMatchObject([{ code: 'INVALID_PARAMETER' }, []]);
  });
});

it("tells the work of the caller's abort, and then releases the lock", async () => {
  const call = locking({ signal: abortedAfter(100) }, (lock) => untilLost(lock).then(() => lock.signal.reason));
  await vi.advanceTimersByTimeAsync(100);
  expect([call.outcome, stored]).toEqual(['enough', undefined]);
});

it.each([
  ['a proxy has removed', () => Response.json({}, { headers: { 'meridian-region': 'us-east' } })],
  ['needs a namespace of mode strong', () => rejection(400, 'CONDITION_NEEDS_STRONG_NAMESPACE')],
])('begins no work without a fence, and says why: %s', async (why, response) => {
  links.PUT = response;
  const call = locking({ waitMs: 0 });
  await vi.runAllTimersAsync();
  expect(String(call.outcome)).toContain(why);
});
