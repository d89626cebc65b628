import { MeridianError } from '@meridian/core/base/errors';
import type { NodeName, RecordKey } from '@meridian/core/base/ids';
import { type Call, CHANGE, FETCH, MERGE, STATUS, statusResult, WRITE } from '@meridian/core/protocol/calls';
import { KIND } from '@meridian/core/protocol/message-fields';
import { type Message, REQUEST, REQUEST_FIELD, RESPONSE, type Request } from '@meridian/core/protocol/messages';
import { describe, expect, it } from 'vitest';
import { ProcessClock, VirtualTime } from '../../../../../test/simulation/ports/virtual-time.ts';
import { CALLS_PENDING_MAX } from '../runtime/limits.ts';
import { Sleeps } from '../runtime/sleeps.ts';
import { CallFailed, Calls, type RequestHandler } from './calls.ts';

const PEER = 'peer' as NodeName;
const OTHER = 'other' as NodeName;

function setUp(handler: RequestHandler = () => Promise.resolve([1, 2, 3])) {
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
  };
  const clock = new ProcessClock(time, 0);
  const calls = new Calls(links as never, clock, new Sleeps(clock), 100, handler, () => 0);
  const call = () => calls.call(PEER, 'r', 1_000, [STATUS], statusResult);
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
    expect(sent[0]?.[REQUEST_FIELD.id]).toBe(101);
    calls.onResponse(OTHER, [RESPONSE, 101, null, [9, 9, 9]]);
    calls.onResponse(PEER, [RESPONSE, 100, null, [8, 8, 8]]);
    calls.onResponse(PEER, [RESPONSE, 101, null, [1, 2, 3]]);
    calls.onResponse(PEER, [RESPONSE, 101, null, [7, 7, 7]]);
    expect(await answered).toEqual([1, 2, 3]);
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
    calls.onResponse(PEER, [RESPONSE, 101, ['STORE_FULL', 'full', '{"free":1}'], null]);
    await expect(rejected).rejects.toMatchObject({ code: 'STORE_FULL', figures: { free: 1 } });
    const strange = outcome(call());
    calls.onResponse(PEER, [RESPONSE, 102, ['toString', 'x', 'no json'], null]);
    expect(await strange).toBe('INTERNAL');
    const malformed = call();
    calls.onResponse(PEER, [RESPONSE, 103, null, ['no', 'numbers']]);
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
    const answered = outcome(calls.call(OTHER, 'r', 1_000, [STATUS], statusResult));
    calls.onResponse(OTHER, [RESPONSE, (sent.at(-1) as Request)[REQUEST_FIELD.id], null, [1, 2, 3]]);
    expect(await answered).toEqual([1, 2, 3]);
    // One that is over makes room for another, however it ended.
    calls.onResponse(PEER, [RESPONSE, 101, null, [1, 2, 3]]);
    waiting.push(outcome(call()));
    expect(calls.pendingCount).toBe(CALLS_PENDING_MAX);
    calls.onDown(PEER);
    expect(new Set((await Promise.all(waiting)).map((one) => JSON.stringify(one)))).toEqual(
      new Set(['[1,2,3]', '{"wasSent":true}']),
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
      calls.onRequest(PEER, [6, 5, 'r', 100, [STATUS]]);
      await new Promise(setImmediate);
      expect(sent[0]?.[KIND]).toBe(RESPONSE);
      expect(JSON.stringify(sent[0])).toContain(code);
      expect(JSON.stringify(sent[0])).not.toContain('secret');
    }
  });

  it('fails at once if its response with values has no room, and gets the response to a change later', async () => {
    const { calls, sent, state, time } = setUp();
    state.takes = ([kind, , failure]) => kind === RESPONSE && failure !== null;
    const fetch: Call = [FETCH, []];
    calls.onRequest(PEER, [REQUEST, 1, 'r', 1_000, fetch]);
    await new Promise(setImmediate);
    expect(sent).toMatchObject([[RESPONSE, 1, ['REPLICA_UNAVAILABLE', expect.any(String), '{}'], null]]);
    const merge: Call = [MERGE, []];
    state.takes = () => false;
    for (const [id, call] of [merge, fetch].entries()) calls.onRequest(PEER, [REQUEST, 2 + id, 'r', 1_000, call]);
    time.at(500, () => {
      state.takes = () => true;
    });
    await time.run(() => sent.length === 3);
    expect(sent.slice(1)).toMatchObject([
      [RESPONSE, 2, null, [1, 2, 3]],
      [RESPONSE, 3, ['REPLICA_UNAVAILABLE', expect.any(String), '{}'], null],
    ]);
    state.takes = () => false;
    calls.onRequest(PEER, [REQUEST, 4, 'r', 1_000, merge]);
    // Nothing is left to wait for once its time is over.
    await expect(time.run(() => sent.length === 4)).rejects.toThrow();
  });

  it('writes once, however often its message arrives', async () => {
    const carriedOut: number[] = [];
    const { calls, sent } = setUp((_from, [, , , , call]) => {
      carriedOut.push(call[KIND]);
      return Promise.resolve([1, 2, 3]);
    });
    const key = 'default.1\0key' as RecordKey;
    const change: Call = [CHANGE, key, null, null, '', null, [], 'always', []];
    const write: Call = [WRITE, key, null, '', null, null, [], 'eventual', 0];
    for (const [id, call] of [change, write, [STATUS]].entries()) {
      for (const from of [PEER, PEER, OTHER]) calls.onRequest(from, [REQUEST, id, 'r', 1_000, call as Call]);
    }
    await new Promise(setImmediate);
    // Numbers are of one peer: the same from another is another call.
    expect(carriedOut).toEqual([CHANGE, CHANGE, WRITE, WRITE, STATUS, STATUS, STATUS]);
    expect(sent).toHaveLength(7);
  });
});
