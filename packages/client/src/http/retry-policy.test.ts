// The real client against scripted nodes. The first tests hold the table of the manual.

import { readFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { MeridianClient } from '../client.ts';
import { mayBeApplied } from './outcomes.ts';
import {
  type Attempt,
  type Call,
  decideAfterFailedBatch,
  decideAfterFailedBatchCall,
  decideAfterRejectedId,
  type Ending,
  type KeyProgress,
  nextStep,
} from './retry-policy.ts';

interface Asked {
  readonly node: string;
  readonly url: URL;
  readonly headers: Headers;
  readonly atMs: number;
}
type Reply = (asked: Asked) => Response | Promise<Response>;

const REGION = { 'meridian-region': 'us' };
const TICKET = { ...REGION, 'meridian-ticket': '1.epoch' };
const after = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
const fine: Reply = ({ url }) =>
  Response.json({ value: 1, results: [] }, { headers: url.pathname.includes('/exact/') ? TICKET : REGION });
const rejects =
  (status: number, code: string, headers = {}): Reply =>
  () =>
    Response.json({ code, detail: 'No.' }, { status, headers });
const fails =
  (code: string): Reply =>
  () =>
    Promise.reject(Object.assign(new Error(code), { code }));
const [gone, breaks] = [fails('ECONNREFUSED'), fails('ECONNRESET')];
const silent: Reply = () => new Promise(() => undefined);
const badGateway: Reply = () => new Response('<html>', { status: 502 });

let asked: Asked[];
let reply: Reply;
let isReady: (node: string) => boolean;

const fetch: typeof globalThis.fetch = (input, init = {}) =>
  new Promise((resolve, reject) => {
    const url = new URL(input as string);
    init.signal?.addEventListener('abort', () => reject(new Error('aborted')));
    const one = { node: url.hostname, url, headers: new Headers(init.headers), atMs: performance.now() };
    if (url.pathname !== '/health/ready') asked.push(one);
    else if (isReady(one.node)) resolve(Response.json({}));
    if (url.pathname !== '/health/ready') Promise.resolve(reply(one)).then(resolve, reject);
  });

/** A client that has a ticket of the namespace `exact`. */
async function clientOf(endpoints: readonly string[], options = {}): Promise<MeridianClient> {
  const client = new MeridianClient({ endpoints, fetch, ...options });
  reply = fine;
  await client.get('any', { namespace: 'exact' });
  asked = [];
  return client;
}
const [ONE, TWO] = [['http://a'], ['http://a', 'http://b']];

/** The first requests get these replies, and the later ones a success. */
function script(...replies: Reply[]): void {
  reply = (one) => (replies.shift() ?? fine)(one);
}

async function ended(call: Promise<unknown>): Promise<string> {
  const end = call.then(
    () => 'succeeds',
    (error) => (mayBeApplied(error) ? 'fails in doubt' : 'fails'),
  );
  await vi.advanceTimersByTimeAsync(45_000);
  return end;
}
const route = () =>
  asked.map(({ node, url }) => (url.pathname.startsWith('/result-of/') ? `${node}?` : node)).join(' ');

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance', 'Date'] });
  vi.spyOn(Math, 'random').mockReturnValue(0);
  [asked, isReady] = [[], () => true];
});
afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
});

describe('the table of the manual', () => {
  const FAILURES: Record<string, readonly Reply[]> = {
    'no connection': [gone],
    'a temporary error, such as `QUORUM_UNAVAILABLE`': [rejects(503, 'QUORUM_UNAVAILABLE'), rejects(507, 'STORE_FULL')],
    'broken connection': [breaks],
    "a proxy's 5xx": [badGateway, () => new Response('', { status: 503 })],
    '`OUTCOME_UNKNOWN`, `INTERNAL`': [rejects(504, 'OUTCOME_UNKNOWN'), rejects(500, 'INTERNAL')],
    'no response': [silent],
    '`RATE_LIMITED`': [rejects(429, 'RATE_LIMITED', { 'retry-after': '2' })],
    'any other error': [rejects(403, 'FORBIDDEN')],
  };
  const COLUMNS: readonly (readonly ((client: MeridianClient) => Promise<unknown>)[])[] = [
    [(db) => db.get('k'), (db) => db.getRaw('k')],
    [(db) => db.increment('k', 1, { namespace: 'exact' }), (db) => db.put('k', 1, { idempotencyKey: 'one' })],
    [(db) => db.increment('k'), (db) => db.delete('k'), (db) => db.batch([{ op: 'delete', key: 'k' }])],
  ];
  /** How many requests meet the failure; the requests, the delay of the last one, and the end of the call. */
  const CELLS: Record<string, readonly [number, string, number, string]> = {
    'next node': [1, 'a b', 0, 'succeeds'],
    'same node, then next node': [2, 'a a b', 0, 'succeeds'],
    'asks for the result': [1, 'a a?', 0, 'succeeds'],
    'fails in doubt': [1, 'a', 0, 'fails in doubt'],
    'next node after a second': [1, 'a b', 1, 'succeeds'],
    'next node after a third of the timeout': [1, 'a b', 3.3, 'succeeds'],
    'same node after `Retry-After`': [1, 'a a', 2, 'succeeds'],
    fails: [1, 'a', 0, 'fails'],
  };
  const page = readFileSync(new URL('../../../../docs/reference/client.md', import.meta.url), 'utf8');
  const lines = /^\| failure \|.*?\n\n/ms.exec(page)?.[0].trim().split('\n').slice(2) ?? [];
  const rows = lines.map((line) => line.slice(2, -2).split(' | '));

  it('has a row for each failure', () => expect(rows.map(([name]) => name)).toEqual(Object.keys(FAILURES)));

  it.each(rows)('is true of %s', async (name, ...cells) => {
    for (const failure of FAILURES[name]!)
      for (const [column, calls] of COLUMNS.entries())
        for (const call of calls) {
          const [count, ...expected] = CELLS[cells[column]!]!;
          const client = await clientOf(TWO);
          script(...Array(count).fill(failure));
          const end = await ended(call(client));
          const delay = Math.round((asked.at(-1)!.atMs - asked[0]!.atMs) / 100) / 10;
          expect([route(), delay, end], String(call)).toEqual(expected);
        }
  });
});

describe('a lookup of a result', () => {
  it.each([
    ['a gateway without the route', [rejects(404, 'ROUTE_NOT_FOUND')], 'a a?'],
    ['a node that lacks it', [rejects(504, 'OUTCOME_UNKNOWN')], 'a a?'],
    ['a node that is gone', [gone], 'a a?'],
    ['a page of another server', [() => new Response('Welcome')], 'a a?'],
    ['connections that keep breaking', [breaks, breaks], 'a a? a?'],
  ])('leaves the outcome unknown after %s', async (_what, replies, requests) => {
    const client = await clientOf(TWO, { retryUnsent: true });
    script(breaks, ...replies);
    expect([await ended(client.increment('k')), route()]).toEqual(['fails in doubt', requests]);
  });

  it('has the id of the write, and takes a rejection that the node has replayed', async () => {
    const client = await clientOf(ONE);
    script(breaks, rejects(409, 'KEY_EXISTS', { 'meridian-replayed': '1' }));
    await expect(client.create('k', 1)).rejects.toMatchObject({ code: 'KEY_EXISTS', retry: 'fix' });
    expect(new Set(asked.map(({ headers }) => headers.get('accept'))).size).toBe(1);
  });

  it('is not made for a change without an id', async () => {
    const client = await clientOf(ONE);
    script(breaks);
    expect([await ended(client.deletePrefix('k')), route()]).toEqual(['fails in doubt', 'a']);
  });
});

describe('a retryable write that waits at a node', () => {
  it.each([
    ['nothing', undefined, 3.3],
    ['writes of another key', 'other', 3.3],
    ['writes of its key', 'k', 6.7],
  ])('which completes %s gets its copy in time', async (_what, key, seconds) => {
    const client = await clientOf(TWO, { namespace: 'exact' });
    script(silent);
    const waiting = client.increment('k');
    void (async () => {
      for (let left = key ? 16 : 0; left > 0; left--) await after(500).then(() => client.increment(key as string));
    })();
    expect(await ended(waiting)).toBe('succeeds');
    const copy = asked.find(({ headers }) => headers.get('accept')?.endsWith('.r'));
    expect(Math.round((copy!.atMs - asked[0]!.atMs) / 100) / 10).toBe(seconds);
  });
});

it.each([
  ['until its turn', 16, ['succeeds', undefined]],
  ['until the queue stalls', 13, ['succeeds', 7.6]],
])('a retryable write behind a moving queue of its key waits %s', async (_how, served, expected) => {
  const client = await clientOf(TWO, { namespace: 'exact' });
  const inTurn = (at: number): Reply => (at < served ? (one) => after(500 * (at + 1)).then(() => fine(one)) : silent);
  script(...Array.from({ length: 16 }, (_none, at) => inTurn(at)));
  const end = await ended(Promise.all(Array.from({ length: 16 }, () => client.increment('k'))));
  const copy = asked[16];
  expect([end, copy && Math.round((copy.atMs - asked[0]!.atMs) / 100) / 10]).toEqual(expected);
});

describe('the only endpoint', () => {
  const restarts = (ms: number): Reply => {
    const backAtMs = performance.now() + ms;
    return (one) => (performance.now() < backAtMs ? gone(one) : fine(one));
  };

  it.each([
    [{}, 3_000, 'fails'],
    [{ retryUnsent: true }, 3_000, 'succeeds'],
    [{ retryUnsent: true }, 9_500, 'fails'],
  ])('with %j and a restart of %i ms, a call %s', async (options, ms, end) => {
    const client = await clientOf(ONE, options);
    for (const call of [() => client.get('k'), () => client.increment('k')]) {
      reply = restarts(ms);
      expect(await ended(call())).toBe(end);
    }
    expect(asked.length).toBeLessThan(30);
  });

  it('gets the first read of a transaction again after a 502', async () => {
    const client = await clientOf(ONE, { namespace: 'exact' });
    script(badGateway, () => Response.json({ results: [{ status: 200, key: 'k', value: 7, etag: 'v1.1' }] }));
    expect(await client.transaction((tx) => tx.get('k'))).toBe(7);
  });
});

it('a call asks for a fresh token after a rate limit', async () => {
  let tokens = 0;
  const client = await clientOf(ONE, { token: () => `token${++tokens}` });
  script(rejects(429, 'RATE_LIMITED'));
  await ended(client.get('k'));
  expect(asked.map(({ headers }) => headers.get('authorization'))).toEqual(['Bearer token2', 'Bearer token3']);
});

describe('a token that is revoked between attempts', () => {
  it.each([
    ['a retry', breaks, 'exact'],
    ["a retry after a proxy's error", badGateway, 'exact'],
    ['a lookup', breaks, 'default'],
  ])('is named by the error of %s, which stays in doubt', async (_what, lost, namespace) => {
    let tokens = 0;
    const client = await clientOf(TWO, { token: () => `token${++tokens}` });
    script(lost, rejects(401, 'UNAUTHENTICATED'));
    const error = await client.increment('k', 1, { namespace }).catch((thrown) => thrown);
    expect([mayBeApplied(error), error.message]).toEqual([true, expect.stringContaining('401 UNAUTHENTICATED')]);
    expect(asked.map(({ headers }) => headers.get('authorization'))).toEqual(['Bearer token2', 'Bearer token2']);
  });
});

describe('a watch', () => {
  const watches = () => asked.filter(({ url }) => url.pathname === '/watch').map(({ node }) => node);
  async function watching(ofKeys: Reply, progressEveryMs?: number) {
    const client = await clientOf(TWO);
    const event = new TextEncoder().encode('event: ready\ndata: {"stalenessMs":0}\nid: c\n\n');
    const start = (stream: ReadableStreamDefaultController): void => {
      stream.enqueue(event);
      if (progressEveryMs) setTimeout(start, progressEveryMs, stream);
    };
    reply = (one) =>
      one.url.pathname === '/watch'
        ? new Response(new ReadableStream({ start }), { headers: { 'content-type': 'text/event-stream' } })
        : (one.node === 'a' ? ofKeys : fine)(one);
    const mirror = await client.mirror('', { onError: () => undefined });
    isReady = (node) => node !== 'a';
    return { client, mirror };
  }

  it.each([
    ['a read', (client: MeridianClient) => client.get('k')],
    ['a write', (client: MeridianClient) => client.put('k', 1)],
  ])('moves as soon as %s has found its node silent', async (_what, call) => {
    const { client, mirror } = await watching(silent);
    call(client).catch(() => undefined);
    await vi.advanceTimersByTimeAsync(1_200);
    expect(watches()).toEqual(['a', 'b']);
    mirror.close();
  });

  it.each([
    ['rejects a read', rejects(503, 'QUORUM_UNAVAILABLE'), undefined],
    ['is slow for a read, but sends events', silent, 700],
  ])('stays at a node that %s', async (_what, ofKeys, progressEveryMs) => {
    const { client, mirror } = await watching(ofKeys, progressEveryMs);
    await Promise.all([client.get('k'), vi.advanceTimersByTimeAsync(1_200)]);
    expect(watches()).toEqual(['a']);
    mirror.close();
  });
});

describe('the next step of a call', () => {
  const CALL: Call = {
    kind: 'retryable',
    nodeCount: 2,
    timeoutMs: 9_000,
    deadlineMs: 9_000,
    patienceMs: 3_000,
    retriesUnsent: false,
    resolvesUnknownOutcomes: false,
  };
  /** An attempt without an ending has waited for its response since the call began. */
  const at = (node: number, ending?: Ending, round = 0): Attempt => ({
    node,
    round,
    isLookup: false,
    isRetry: false,
    ending,
    ...(ending ? { endedAtMs: 0 } : { waitsSinceMs: 0 }),
  });
  function stepOf(call: Partial<Call>, attempts: Attempt[], nowMs = 4_000, progress?: KeyProgress): string {
    const step = nextStep({ ...CALL, ...call }, attempts, nowMs, () => progress);
    return step.action === 'send' ? `node ${step.attempt.node}` : step.action;
  }

  it.each<[string, Partial<Call>, Attempt[], string]>([
    [
      'a read takes a rejection although another node is silent',
      { kind: 'read' },
      [at(0), at(1, 'rejected')],
      'return',
    ],
    ['a write in doubt is not sent again after a rejection', {}, [at(0, 'broken'), at(1, 'rejected')], 'fail'],
    [
      'a caller that settles doubts gets that rejection',
      { resolvesUnknownOutcomes: true },
      [at(0, 'broken'), at(1, 'rejected')],
      'return',
    ],
    [
      'a write in doubt does not pass a rate limit on to the next node',
      { nodeCount: 3 },
      [at(0, 'broken'), at(1, 'postponed')],
      'node 0',
    ],
    ['a write without an id is not repeated after a broken connection', { kind: 'plain' }, [at(0, 'broken')], 'fail'],
    ['a write in the queue of the client gets no duplicate', {}, [{ ...at(0), waitsSinceMs: undefined }], 'wait'],
    ['a slow read gets no duplicate at the only endpoint', { kind: 'read', nodeCount: 1 }, [at(0)], 'wait'],
    ['a slow keyed write gets no duplicate at the only endpoint', { kind: 'keyed', nodeCount: 1 }, [at(0)], 'wait'],
    ['a slow retryable write gets one there', { nodeCount: 1 }, [at(0)], 'node 0'],
    [
      'a keyed write in doubt is repeated at the only endpoint',
      { kind: 'keyed', nodeCount: 1 },
      [at(0, 'broken')],
      'node 0',
    ],
    ['but only once', { kind: 'keyed', nodeCount: 1 }, [at(0, 'broken'), at(0, 'broken')], 'fail'],
    [
      'a keyed write that the only endpoint declines fails',
      { kind: 'keyed', nodeCount: 1 },
      [at(0, 'declined')],
      'fail',
    ],
    ['another repeatable write in doubt fails there', { kind: 'repeatable', nodeCount: 1 }, [at(0, 'broken')], 'fail'],
    ['a read that the only endpoint declines fails', { kind: 'read', nodeCount: 1 }, [at(0, 'declined')], 'fail'],
    ['a read is repeated at its second node too', { kind: 'read' }, [at(0, 'unsent'), at(1, 'broken')], 'node 1'],
    [
      'a read is repeated in a later round too',
      { kind: 'read', nodeCount: 1 },
      [at(0, 'unsent'), at(0, 'broken', 1)],
      'node 0',
    ],
    ['a retryable write in doubt starts another round', {}, [at(0, 'broken'), at(1, 'unsent')], 'node 0'],
    ['a retryable write that reached no node does not', {}, [at(0, 'unsent'), at(1, 'unsent')], 'fail'],
    ['nor does a keyed write in doubt', { kind: 'keyed' }, [at(0, 'broken'), at(1, 'unsent')], 'fail'],
  ])('%s', (_what, call, attempts, step) => expect(stepOf(call, attempts)).toBe(step));

  it.each([
    ['unsent', 'node 0'],
    ['declined', 'node 0'],
    ['gateway', 'node 0'],
    ['unknown', 'fail'],
  ] as const)('with `retryUnsent`, after a round that ends as %s: %s', (ending, step) => {
    expect(stepOf({ kind: 'read', retriesUnsent: true }, [at(0, ending), at(1, ending)])).toBe(step);
  });

  it('is no attempt after the deadline', () => expect(stepOf({}, [at(0, 'unsent')], 9_000)).toBe('fail'));

  it.each([
    ['retryable', 'wait'],
    ['keyed', 'node 1'],
  ] as const)('for a slow %s write, while its node completes other writes of the key: %s', (kind, step) => {
    expect(stepOf({ kind }, [at(0)], 4_000, { servedAtMs: 3_900, sentAtMs: 0 })).toBe(step);
  });
});

it.each([
  [true, 0, 0, 'drop-ticket'],
  [false, 0, 1, 'new-id'],
  [false, 0, 2, 'give-up'],
  [true, 60_001, 0, 'in-doubt'],
])('a rejected id (ticket: %s, age: %i ms, earlier rejections: %i) leads to %s', (hasTicket, ageMs, count, step) => {
  expect(decideAfterRejectedId(hasTicket, ageMs, count)).toBe(step);
});

it.each([
  ['reads', 'unsent', 1, false, false],
  ['reads', 'declined', 1, false, false],
  ['reads', 'broken', 1, true, true],
  ['reads', 'broken', 0, false, true],
  ['writes', 'broken', 1, false, true],
  ['writes', 'rejected', 1, true, true],
  ['writes', 'postponed', 1, false, true],
] as const)(
  'a batch of %s is %s with %i ms left. Resent singly: %s, pause: %s',
  (calls, ending, leftMs, goesAlone, pauses) => {
    expect(decideAfterFailedBatch(calls === 'reads', ending, leftMs, true)).toEqual({
      resendsIndividually: goesAlone,
      pausesBatching: pauses,
    });
  },
);

it.each([
  ['write', 'unknown', 'OUTCOME_UNKNOWN', 1, 'in-doubt'],
  ['read', 'unknown', 'INTERNAL', 1, 'alone'],
  ['write', 'declined', 'QUORUM_UNAVAILABLE', 1, 'alone'],
  ['write', 'declined', 'QUORUM_UNAVAILABLE', 0, 'return'],
  ['write', 'rejected', 'INVALID_SESSION', 1, 'alone'],
  ['read', 'rejected', 'VALUE_TOO_LARGE', 1, 'alone'],
  ['write', 'rejected', 'VALUE_TOO_LARGE', 1, 'return'],
  ['read', 'rejected', 'KEY_NOT_FOUND', 1, 'return'],
] as const)('a batched %s that ends as %s (%s) with %i ms left: %s', (call, ending, code, leftMs, step) => {
  expect(decideAfterFailedBatchCall(call === 'read', ending, code, leftMs)).toBe(step);
});
