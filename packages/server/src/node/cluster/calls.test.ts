import { MeridianError } from '@meridian/core/base/errors';
import type { NodeName, RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import type { Call } from '@meridian/core/protocol/calls';
import type { Message } from '@meridian/core/protocol/messages';
import { encodeResult } from '@meridian/core/protocol/wire';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { DELETE } from '@meridian/core/record/mutation';
import { describe, expect, it } from 'vitest';
import { ProcessClock, VirtualTime } from '../../../../../test/simulation/ports/virtual-time.ts';
import { CALLS_PENDING_MAX } from '../runtime/limits.ts';
import { Sleeps } from '../runtime/sleeps.ts';
import { stub } from '../store/context.testing.ts';
import { CallFailed, Calls, type RequestHandler } from './calls.ts';
import { failureResponse } from './responses.ts';

const PEER = 'peer' as NodeName;
const OTHER = 'other' as NodeName;

const STATUS: Call<'status'> = { kind: 'status' };
const COUNTS = { keys: 1, bytes: 2, sequence: 3 as Sequence };
const MERGED = { storeId: 'us.a' as StoreId, changed: 2, conflicts: 3 };

const request = (id: number, call: Call): Message<'request'> => ({
  kind: 'request',
  id,
  requestId: 'r',
  timeoutMs: 1_000,
  call,
});
const response = (id: number, keys = COUNTS.keys): Message<'response'> => ({
  kind: 'response',
  id,
  failure: null,
  result: encodeResult('status', { ...COUNTS, keys }),
});

function setUp(handler: RequestHandler = () => Promise.resolve(COUNTS)) {
  const time = new VirtualTime();
  const sent: Message[] = [];
  const state = { isUp: true, takes: (_message: Message) => true };
  const links = {
    sendTracked: (_to: NodeName, message: Message) => {
      const isTaken = state.isUp && state.takes(message);
      if (isTaken) sent.push(message);
      return isTaken ? { isPending: false, cancel: () => false } : undefined;
    },
    isUp: () => state.isUp,
    send: () => state.isUp,
    logUnsendable: () => {},
  };
  const clock = new ProcessClock(time, 0);
  const calls = new Calls(links as never, clock, new Sleeps(clock), 100, handler, () => 0);
  const call = () => calls.call(PEER, 'r', 1_000, STATUS);
  return { calls, call, sent, state, time };
}

const outcome = (work: Promise<unknown>) =>
  work.then(
    (result) => result,
    (error: unknown) => (error instanceof CallFailed ? { wasSent: error.wasSent } : (error as MeridianError).code),
  );

describe('a call', () => {
  it('ends once, with the response of the node that was called', async () => {
    const { calls, call, sent } = setUp();
    const answered = outcome(call());
    expect(sent[0]).toMatchObject({ id: 101 });
    calls.onResponse(OTHER, response(101, 9));
    calls.onResponse(PEER, response(100, 8));
    calls.onResponse(PEER, response(101));
    calls.onResponse(PEER, response(101, 7));
    expect(await answered).toEqual(COUNTS);
    expect(calls.pendingCount).toBe(0);
  });

  it('says in its failure whether the peer can have received it', async () => {
    const { calls, call, state, time } = setUp();
    const slow = outcome(call());
    await time.run(() => calls.pendingCount === 0);
    expect(await slow).toEqual({ wasSent: true });
    const cut = outcome(call());
    calls.onDown(OTHER);
    expect(calls.pendingCount).toBe(1);
    calls.onDown(PEER);
    expect(await cut).toEqual({ wasSent: true });
    const stopped = outcome(call());
    calls.stop();
    expect(await stopped).toEqual({ wasSent: true });
    state.isUp = false;
    expect(await outcome(call())).toEqual({ wasSent: false });
    expect(calls.pendingCount).toBe(0);
  });

  it('fails with the error and details that the peer names, if the error is known', async () => {
    const { calls, call } = setUp();
    const rejected = call();
    calls.onResponse(PEER, failureResponse(101, { code: 'STORE_FULL', detail: 'full', figuresJson: '{"free":1}' }));
    await expect(rejected).rejects.toMatchObject({ code: 'STORE_FULL', figures: { free: 1 } });
    const strange = outcome(call());
    calls.onResponse(PEER, failureResponse(102, { code: 'toString', detail: 'x', figuresJson: 'no json' }));
    expect(await strange).toBe('INTERNAL');
    const malformed = call();
    calls.onResponse(PEER, { ...response(103), result: ['no', 'numbers'] });
    await expect(malformed).rejects.toThrow();
  });

  it('is rejected at once if too many are pending', async () => {
    const { calls, call } = setUp();
    const waiting = Array.from({ length: CALLS_PENDING_MAX }, () => outcome(call()));
    expect(await outcome(call())).toEqual({ wasSent: false });
    calls.stop();
    await Promise.all(waiting);
    expect(calls.pendingCount).toBe(0);
  });

  it('to one peer is possible however many to another are pending', async () => {
    const { calls, call, sent } = setUp();
    const waiting = Array.from({ length: CALLS_PENDING_MAX }, () => outcome(call()));
    const answered = outcome(calls.call(OTHER, 'r', 1_000, STATUS));
    calls.onResponse(OTHER, response((sent.at(-1) as Message<'request'>).id));
    expect(await answered).toEqual(COUNTS);
    // One that is over makes room for another, however it ended.
    calls.onResponse(PEER, response(101));
    waiting.push(outcome(call()));
    expect(calls.pendingCount).toBe(CALLS_PENDING_MAX);
    calls.onDown(PEER);
    expect(new Set((await Promise.all(waiting)).map((one) => JSON.stringify(one)))).toEqual(
      new Set([JSON.stringify(COUNTS), '{"wasSent":true}']),
    );
    const again = outcome(call());
    expect(calls.pendingCount).toBe(1);
    calls.stop();
    expect(await again).toEqual({ wasSent: true });
  });

  it('that fails with an unexpected error tells the caller no details', async () => {
    for (const [error, code] of [
      [new MeridianError('STORE_FULL', 'full'), 'STORE_FULL'],
      [new Error('/secret/path'), 'INTERNAL'],
    ] as const) {
      const { calls, sent } = setUp(() => Promise.reject(error));
      calls.onRequest(PEER, request(5, STATUS));
      await new Promise(setImmediate);
      expect(sent[0]?.kind).toBe('response');
      expect(JSON.stringify(sent[0])).toContain(code);
      expect(JSON.stringify(sent[0])).not.toContain('secret');
    }
  });

  it('fails at once if its response with values has no room, and gets the response to a change later', async () => {
    const { calls, sent, state, time } = setUp((_from, { call }) =>
      Promise.resolve(call.kind === 'merge' ? MERGED : []),
    );
    const noRoom = (id: number) =>
      failureResponse(id, { code: 'REPLICA_UNAVAILABLE', detail: expect.any(String), figuresJson: '{}' });
    state.takes = (message) => message.kind === 'response' && message.failure !== null;
    const fetch: Call = { kind: 'fetch', keys: [] };
    calls.onRequest(PEER, request(1, fetch));
    await new Promise(setImmediate);
    expect(sent).toMatchObject([noRoom(1)]);
    const merge: Call = { kind: 'merge', rows: [] };
    state.takes = () => false;
    for (const [id, call] of [merge, fetch].entries()) calls.onRequest(PEER, request(2 + id, call));
    time.at(500, () => {
      state.takes = () => true;
    });
    await time.run(() => sent.length === 3);
    expect(sent.slice(1)).toMatchObject([
      { kind: 'response', id: 2, failure: null, result: encodeResult('merge', MERGED) },
      noRoom(3),
    ]);
    state.takes = () => false;
    calls.onRequest(PEER, request(4, merge));
    // Nothing is left to wait for once its time is over.
    await expect(time.run(() => sent.length === 4)).rejects.toThrow();
  });

  it('writes once, however often its message arrives', async () => {
    const carriedOut: string[] = [];
    const { calls, sent } = setUp((_from, { call }) => {
      carriedOut.push(call.kind);
      return Promise.resolve(COUNTS);
    });
    const key = 'default.1\0key' as RecordKey;
    const change = stub<Call<'change'>>({ kind: 'change', key });
    const write: Call = {
      kind: 'write',
      write: { key, mutation: DELETE, context: undefined, session: EMPTY_VECTOR },
      level: 'eventual',
    };
    for (const [id, call] of [change, write, STATUS].entries()) {
      for (const from of [PEER, PEER, OTHER]) calls.onRequest(from, request(id, call));
    }
    await new Promise(setImmediate);
    // Numbers are of one peer: the same from another is another call.
    expect(carriedOut).toEqual(['change', 'change', 'write', 'write', 'status', 'status', 'status']);
    expect(sent).toHaveLength(7);
  });
});
