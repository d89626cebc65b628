// Two nodes' links and calls over the TCP transport. A message that breaks the protocol affects only itself.

import type { NodeName, RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import type { Call, CallKind, Result } from '@meridian/core/protocol/calls';
import { RECORD_KEYS_MAX } from '@meridian/core/protocol/fields';
import { MESSAGES, type Message } from '@meridian/core/protocol/messages';
import { kindOf, type WireMessage } from '@meridian/core/protocol/wire';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { DELETE } from '@meridian/core/record/mutation';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { KeptLog, TcpNetwork } from '../../../../../test/conformance/transport-networks.ts';
import { systemClock as clock } from '../../adapters/system/system-clock.ts';
import { messageCodec as codec } from '../../adapters/tcp/message-codec.ts';
import { A, B, until } from '../../adapters/tcp/transports.testing.ts';
import { pingWith } from '../heartbeat/ping.testing.ts';
import { Links } from '../links/links.ts';
import { Deadline } from '../runtime/deadline.ts';
import { LINK_LIMITS as limits } from '../runtime/limits.ts';
import { Sleeps } from '../runtime/sleeps.ts';
import { storedKey, stub } from '../store/context.testing.ts';
import { Calls, UnsendableCall } from './calls.ts';
import type { Peer } from './peer.ts';
import { createSharedCalls } from './shared-calls.ts';

const TIMEOUT_MS = 20_000;
const KEY = storedKey('key');
const LONG_KEY = storedKey('k'.repeat(2_000));
const COUNTS = { keys: 1, bytes: 2, sequence: 3 as Sequence };
const WRITTEN: Result<'write'> = {
  store: 'b.1' as StoreId,
  sequence: 4 as Sequence,
  seenWrites: { vector: EMPTY_VECTOR },
  timeMs: 5,
  expiresAtMs: null,
  existed: false,
  asked: 1,
  answered: 1,
  rounds: 1,
  seen: EMPTY_VECTOR,
};

const deleteOf = (key: RecordKey): Call<'write'> => ({
  kind: 'write',
  write: { key, mutation: DELETE, context: undefined, session: EMPTY_VECTOR },
  level: 'eventual',
});

/** Returns a damage that replaces each `value` in a message. */
const replacing =
  (value: unknown, by: unknown) =>
  (wire: WireMessage): WireMessage => {
    const replace = (part: unknown): unknown => (part === value ? by : Array.isArray(part) ? part.map(replace) : part);
    return replace(wire) as WireMessage;
  };

const running: Links[] = [];
afterEach(() => Promise.all(running.splice(0).map((links) => links.close())));

async function startNode(network: TcpNetwork, name: NodeName) {
  const [log, transport] = [new KeptLog(), network.make(name)];
  const links = new Links({
    transport,
    codec,
    clock,
    log,
    limits,
    isInOtherRegion: () => false,
    nearestRttMs: () => undefined,
  });
  const [executed, pings, downs]: [Call[], Message<'ping'>[], string[]] = [[], [], []];
  const results: { [Kind in CallKind]?: Result<Kind> } = { status: COUNTS, fetch: [], write: WRITTEN };
  const execute = async (_from: NodeName, { call }: Message<'request'>) => {
    executed.push(call);
    return results[call.kind] as Result<CallKind>;
  };
  const calls = new Calls(links, clock, new Sleeps(clock), 100, execute, () => 0);
  /** Each is applied to one of the next requests, responses or pings that this node sends. */
  const damages: ((wire: WireMessage) => WireMessage)[] = [];
  const send = transport.send.bind(transport);
  transport.send = (to, wire, lane) => {
    const damage = ['request', 'response', 'ping'].includes(kindOf(wire) ?? '') ? damages.shift() : undefined;
    return send(to, damage?.(wire) ?? wire, lane);
  };
  running.push(links);
  await links.open(
    {
      onUp: () => {},
      onDown: (_node, reason) => void downs.push(reason),
      onMalformed: (from, wire, problem) => calls.onMalformed(from, wire, problem),
      onMessage: (from, message) => {
        if (message.kind === 'request') calls.onRequest(from, message);
        if (message.kind === 'response') calls.onResponse(from, message);
        if (message.kind === 'ping') pings.push(message);
      },
    },
    () => {},
  );
  const logged = (event: string) => log.lines.filter((line) => line.includes(event));
  return { links, calls, executed, results, pings, downs, damages, logged };
}

async function connect() {
  const network = await TcpNetwork.open([A, B]);
  const [a, b] = await Promise.all([startNode(network, A), startNode(network, B)]);
  await until(() => a.links.isUp(B) && b.links.isUp(A));
  const call = (sent: Call) => a.calls.call(B, 'request-id', TIMEOUT_MS, sent);
  const expectLinkUp = async () => {
    expect(await call({ kind: 'status' })).toEqual(COUNTS);
    expect([a.downs, b.downs, a.calls.pendingCount]).toEqual([[], [], 0]);
  };
  return { a, b, call, expectLinkUp };
}

const internal = (text: string) => ({ code: 'INTERNAL', message: expect.stringContaining(text) });

describe('a request', () => {
  it.each([
    ['a fixed field of its own', replacing('request-id', 7), 'request: requestId: expected'],
    ['a fixed field of its call', replacing(KEY, 7), 'request: fetch: keys: expected'],
    ['an extra field of its call', replacing(true, 'yes'), 'request: fetch: isDeciding: expected'],
  ])('is not executed if %s is malformed, and its failure names the field', async (_name, damage, named) => {
    const { a, b, call, expectLinkUp } = await connect();
    a.damages.push(damage);
    await expect(call({ kind: 'fetch', keys: [KEY], isDeciding: true })).rejects.toMatchObject(internal(named));
    expect(b.executed).toEqual([]);
    await expectLinkUp();
  });

  it('is answered too if it is malformed and arrives in fragments', async () => {
    const { a, b, call, expectLinkUp } = await connect();
    // The sender validates, so the bytes are damaged as they are packed.
    const pack = codec.pack.bind(codec);
    using _packing = vi.spyOn(codec, 'pack').mockImplementationOnce((wire) => pack(replacing(true, 'yes')(wire)));
    const keys = Array<RecordKey>(5_000).fill(storedKey('k'.repeat(500)));
    await expect(call({ kind: 'fetch', keys, isDeciding: true })).rejects.toMatchObject(internal('isDeciding'));
    expect([b.executed, a.logged('unsendable')]).toEqual([[], []]);
    await expectLinkUp();
  });

  it('with an unknown call fails with NOT_BUILT', async () => {
    const { a, b, call, expectLinkUp } = await connect();
    a.damages.push((wire) => [MESSAGES.request.number, ...wire.slice(1, -1), [999]]);
    await expect(call({ kind: 'status' })).rejects.toMatchObject({ code: 'NOT_BUILT' });
    expect(b.executed).toEqual([]);
    await expectLinkUp();
  });
});

describe('a response fails only its own call', () => {
  it.each([
    ['if it is malformed', replacing(null, 'no failure'), 'response: failure: expected'],
    ['if its result is malformed', replacing(COUNTS.bytes, -2), 'the result of status: bytes: expected'],
  ])('%s', async (_name, damage, named) => {
    const { b, call, expectLinkUp } = await connect();
    b.damages.push(damage);
    expect(await Promise.allSettled([call({ kind: 'status' }), call({ kind: 'status' })])).toMatchObject([
      { reason: internal(named) },
      { value: COUNTS },
    ]);
    await expectLinkUp();
  });

  it('if its result breaks a limit, which its sender logs', async () => {
    const { b, call, expectLinkUp } = await connect();
    b.results.fetch = [[LONG_KEY, new Uint8Array()]];
    await expect(call({ kind: 'fetch', keys: [] })).rejects.toMatchObject(internal('the result of fetch: expected'));
    expect(b.logged('peer.message_unsendable')).toHaveLength(1);
    await expectLinkUp();
  });
});

describe('a call that cannot be encoded', () => {
  it.each<[string, Call, string]>([
    ['breaks a limit', { kind: 'fetch', keys: Array<RecordKey>(RECORD_KEYS_MAX + 1).fill(KEY) }, 'fetch: keys'],
    ['makes its encoder throw', { ...deleteOf(KEY), write: stub({}) }, 'Nothing was sent'],
  ])('is not sent if it %s', async (_name, sent, named) => {
    const { a, b, call, expectLinkUp } = await connect();
    const failure = await call(sent).catch((error: unknown) => error);
    expect(failure).toBeInstanceOf(UnsendableCall);
    expect(failure).toMatchObject(internal(named));
    expect(a.logged('peer.message_unsendable')).toHaveLength(1);
    await expectLinkUp();
    expect([b.executed, b.logged('peer.message_invalid')]).toEqual([[{ kind: 'status' }], []]);
  });

  it('does not fail the writes with which it shares a call', async () => {
    const { a, b, expectLinkUp } = await connect();
    const { writes } = createSharedCalls(a.calls, clock);
    const [peer, requester] = [stub<Peer>({ node: B }), { requestId: 'r', deadline: new Deadline(clock, TIMEOUT_MS) }];
    const other = storedKey('other');
    const outcomes = await Promise.allSettled(
      [KEY, LONG_KEY, other].map((key) => writes.ask(peer, deleteOf(key), requester)),
    );
    expect(outcomes).toMatchObject([{ value: WRITTEN }, { reason: expect.any(UnsendableCall) }, { value: WRITTEN }]);
    expect(b.executed).toMatchObject([{ write: { key: KEY } }, { write: { key: other } }]);
    await expectLinkUp();
  });
});

describe('a ping', () => {
  it('is processed without a malformed extra field, which is logged once', async () => {
    const { a, b, expectLinkUp } = await connect();
    for (let sent = 0; sent < 3; sent++) {
      a.damages.push(replacing('leaving', 7));
      a.links.send(B, pingWith({ state: 'leaving', problems: ['is slow'] }));
    }
    await expectLinkUp();
    expect(b.pings).toEqual(Array(3).fill(pingWith({ problems: ['is slow'] })));
    expect(b.logged('peer.ping_field_skipped')).toEqual([expect.stringContaining('state: expected')]);
  });

  it('is sent without an extra field that breaks a limit, which is logged once', async () => {
    const { a, b, expectLinkUp } = await connect();
    for (let sent = 0; sent < 3; sent++) a.links.send(B, pingWith({ expiryPromiseMs: -1, isClean: true }));
    await expectLinkUp();
    expect(b.pings).toEqual(Array(3).fill(pingWith({ isClean: true })));
    expect(a.logged('peer.ping_field_skipped')).toEqual([expect.stringContaining('expiryPromiseMs: expected')]);
  });

  it('is sent with the start of a list or text that is too long', async () => {
    const { a, b, expectLinkUp } = await connect();
    const problems = Array.from({ length: 25 }, (_none, at) => `${at}`.padEnd(400, '.'));
    a.links.send(B, pingWith({ problems }));
    await expectLinkUp();
    expect(b.pings).toEqual([pingWith({ problems: problems.slice(0, 20).map((text) => text.slice(0, 300)) })]);
    expect([a.logged('peer.'), b.logged('peer.')]).toEqual([[], []]);
  });
});
