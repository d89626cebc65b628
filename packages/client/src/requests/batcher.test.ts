import { describe, expect, it, vi } from 'vitest';
import { MeridianUnreachableError } from '../api/errors.ts';
import type { Json } from '../arguments/json-text.ts';
import { keyPath } from '../arguments/paths.ts';
import type { HttpResponse } from '../http/messages.ts';
import { answer } from '../http/responses.testing.ts';
import { type BatchableCall, Batcher, copyErrorForCaller } from './batcher.ts';

const REGION = { 'meridian-region': 'us' };
const ALONE = { leftMs: expect.any(Number) };
const unreachable = (wasSent: boolean) => new MeridianUnreachableError('a', 'lost', { isTimeout: false, wasSent });

/** Adds calls in one turn. Unless they differ, they write different keys and fit together. */
function adding(calls: Partial<BatchableCall>[], reply?: HttpResponse | Error, batcher = new Batcher('http://a')) {
  const batches: unknown[][] = [];
  const send: BatchableCall['send'] = async ({ body }) => {
    const { operations } = JSON.parse(body);
    batches.push(operations);
    if (reply instanceof Error) throw reply;
    return reply ?? answer(200, { results: operations.map(() => ({ status: 200 })) }, REGION);
  };
  const shared = {
    namespace: 'shop',
    timeoutMs: 60_000,
    authorization: undefined,
    replicaEndpoint: undefined,
    isRead: false,
    send,
  };
  const outcomes = calls.map((call, at) =>
    batcher
      .add({
        ...shared,
        keyPath: keyPath('shop', String(at)),
        serializeOperation: () => String(at) as Json,
        ...call,
      })
      .then((outcome) => ('sendBatch' in outcome ? outcome.sendBatch() : outcome)),
  );
  return { batcher, batches, outcomes: Promise.all(outcomes) };
}

describe('the calls of one turn', () => {
  it.each<Partial<BatchableCall>>([
    { isRead: true },
    { send: vi.fn() },
    { namespace: 'other' },
    { timeoutMs: 1 },
    { authorization: 'Bearer other' },
    { replicaEndpoint: 'http://b' },
  ])('share no batch with one that has %o', async (other) => {
    const { batches, outcomes } = adding([{}, other, {}]);
    expect([(await outcomes)[1], batches]).toEqual([ALONE, [[0, 2]]]);
  });

  it.each([
    [
      'read',
      'read',
      [
        [0, 1],
        [2, 3],
      ],
    ],
    ['read', 'write', [[2, 3]]],
    ['write', 'read', [[2, 3]]],
    ['write', 'write', [[2, 3]]],
  ])('batch a %s and a %s of one key only if both read', async (first, second, expected) => {
    const ofKey = [first, second].map((call) => ({ keyPath: keyPath('shop', 'k'), isRead: call === 'read' }));
    const { batches, outcomes } = adding([...ofKey, {}, {}, { isRead: true, namespace: 'other' }]);
    await outcomes;
    expect(batches).toEqual(expected);
  });

  it.each([
    ['reads', 'read', false],
    ['reads', 'write', true],
    ['writes', 'read', true],
  ])('that are %s leave before an unbatched %s: %s', async (calls, request, isFirst) => {
    const isRead = calls === 'reads';
    const { batcher, batches, outcomes } = adding([{ isRead }, { isRead }]);
    expect(batcher.flushBefore(request === 'read')).toBe(isFirst);
    await Promise.resolve();
    expect(batches.length > 0).toBe(isFirst);
    await outcomes;
    expect(batcher.flushBefore(false)).toBe(false);
  });
});

describe('a batch of writes that fails as a whole', () => {
  const invalid = (detail: string) => answer(400, { code: 'INVALID_BODY', detail });

  it.each([
    ['a gateway forbids it', answer(403), ALONE, true],
    ['its namespace is strong', invalid('A batch with "automatic" needs an eventual namespace.'), ALONE, true],
    ['one call is invalid', invalid('Unknown field `other`.'), ALONE, false],
    ['a gateway limits it', answer(429), ALONE, true],
    ['a rate limit rejects it', answer(429, { code: 'RATE_LIMITED' }), { status: 429 }, true],
    ['its node is overloaded', answer(429, { limit: 'nodeLoad' }), { status: 429 }, false],
    ['no node is reached', unreachable(false), { error: { wasSent: false } }, false],
    ['its connection breaks', unreachable(true), { error: { wasSent: true } }, false],
  ])(
    'is resent singly only if that is safe, and pauses batching if it may be the cause: %s',
    async (_what, reply, outcome, pauses) => {
      const { batcher, outcomes } = adding([{}, {}], reply);
      const pause = vi.spyOn(batcher.batchingSupport, 'pause');
      expect(await outcomes).toMatchObject([outcome, outcome]);
      expect(pause).toHaveBeenCalledTimes(Number(pauses));
    },
  );

  it('pauses batching once the connection of a later batch breaks too', async () => {
    const batcher = new Batcher('http://a');
    const pause = vi.spyOn(batcher.batchingSupport, 'pause');
    for (const reply of [unreachable(true), undefined, unreachable(true)])
      await adding([{}, {}], reply, batcher).outcomes;
    expect(pause).not.toHaveBeenCalled();
    await adding([{}, {}], unreachable(true), batcher).outcomes;
    expect(pause).toHaveBeenCalledOnce();
  });

  it.each([
    [200, null],
    [503, 'us'],
  ])('does not look like a success of its calls: with status %i, their region is %s', async (status, region) => {
    const [outcome] = await adding([{}, {}], answer(status, {}, REGION)).outcomes;
    expect((outcome as HttpResponse).headers.get('meridian-region')).toBe(region);
  });

  it('gives each call its own copy of a network error, and other errors as they are', () => {
    const [lost, other] = [unreachable(true), new RangeError('odd')];
    expect(copyErrorForCaller(lost)).not.toBe(lost);
    expect(copyErrorForCaller(lost)).toEqual(lost);
    expect(copyErrorForCaller(other)).toBe(other);
  });
});

it('returns, resends or doubts each write of a batch by its own result', async () => {
  const results = [
    { status: 200 },
    { status: 409, code: 'KEY_EXISTS' },
    { status: 503, code: 'QUORUM_UNAVAILABLE' },
    { status: 504, code: 'OUTCOME_UNKNOWN' },
  ];
  const outcomes = await adding([{}, {}, {}, {}], answer(200, { results }, REGION)).outcomes;
  expect(outcomes).toMatchObject([{ status: 200 }, { status: 409 }, ALONE, { status: 504 }]);
  expect(outcomes.map((outcome) => 'doubt' in outcome)).toEqual([false, false, false, true]);
});
