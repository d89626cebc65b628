import type { NodeName, StoreId } from '@meridian/core/base/ids';
import { PROTOCOL_VERSION } from '@meridian/core/protocol/protocol';
import { encodeMessage, type WireMessage } from '@meridian/core/protocol/wire';
import { expect, it, vi } from 'vitest';
import type { TransportHandler } from '../../ports/transport.ts';
import { pingWith } from '../heartbeat/ping.testing.ts';
import { stub } from '../store/context.testing.ts';
import { ClusterGate } from './cluster-gate.ts';

const PEER = 'eu-1' as NodeName;

it('a node is notified of a new connection once, before the verdict', async () => {
  const [start, onUp] = [vi.fn(), vi.fn()];
  const gate = new ClusterGate(stub({ start, isUp: () => true, send: () => true }));
  gate.setMembership(
    stub({
      origin: { id: null, name: 'shop' },
      update: () => false,
      recordPeerOrigin: () => {},
      verdictOn: () => 'same',
    }),
  );
  await gate.start(stub({ onUp }));
  const wire: TransportHandler = start.mock.lastCall?.[0];
  wire.onUp(PEER, PROTOCOL_VERSION);
  expect(onUp).toHaveBeenCalledTimes(1);
  wire.onMessage(PEER, encodeMessage({ kind: 'origin', id: null, name: 'shop', wantsReply: false }));
  expect(onUp.mock.calls).toEqual([[PEER, PROTOCOL_VERSION]]);
});

const DATA = encodeMessage({ kind: 'pong', wallMs: 1 });
const origin = (wantsReply = false) =>
  encodeMessage({ kind: 'origin', id: null, name: 'shop', storeId: 'eu.1' as StoreId, wantsReply });
const heartbeat = () => encodeMessage(pingWith({ storeId: 'eu.2' as StoreId, isServing: false }));

/** A gate with one connection. The peer gets the `verdict` once its origin is known. */
function connect({ verdict = 'same', isStarted = true } = {}) {
  const [start, send, isUp] = [vi.fn(), vi.fn().mockReturnValue(true), vi.fn(() => true)];
  const [recordPeerOrigin, onRejected, update] = [vi.fn(), vi.fn(), vi.fn(() => false)];
  const node = { onUp: vi.fn(), onDown: vi.fn(), onMessage: vi.fn(), onPartialMessage: vi.fn(), onRejected: vi.fn() };
  const gate = new ClusterGate(stub({ start, isUp, send }));
  gate.setMembership(
    stub({
      origin: { id: null, name: 'shop' },
      update,
      recordPeerOrigin,
      onRejected,
      forget: () => {},
      verdictOn: () => (recordPeerOrigin.mock.calls.length > 0 ? verdict : undefined),
    }),
  );
  void (isStarted ? gate.start(node) : gate.listen());
  const wire: TransportHandler = start.mock.lastCall?.[0];
  wire.onUp(PEER, PROTOCOL_VERSION);
  const receive = (...messages: WireMessage[]) => {
    for (const message of messages) wire.onMessage(PEER, message);
  };
  return { gate, wire, node, send, isUp, meet: recordPeerOrigin, update, onRejected, receive };
}

it('holds back up to 256 messages of a peer until it is admitted', () => {
  const { wire, node, receive } = connect();
  receive(...Array.from({ length: 300 }, () => DATA));
  wire.onPartialMessage?.(PEER);
  expect([node.onMessage.mock.calls, node.onPartialMessage.mock.calls]).toEqual([[], []]);
  receive(origin(), DATA);
  wire.onPartialMessage?.(PEER);
  expect(node.onMessage).toHaveBeenCalledTimes(257);
  expect(node.onPartialMessage).toHaveBeenCalledOnce();
});

it('exchanges nothing with a peer of another cluster, and reports it as down once', () => {
  const { gate, wire, node, receive } = connect({ verdict: 'other' });
  expect([gate.isUp(PEER), gate.send(PEER, DATA)]).toEqual([true, true]);
  receive(DATA, origin(), DATA, origin());
  expect([gate.isUp(PEER), gate.send(PEER, DATA), gate.isUp('ap-1' as NodeName)]).toEqual([false, false, true]);
  wire.onDown(PEER, 'closed');
  expect(node.onMessage).not.toHaveBeenCalled();
  expect(node.onDown.mock.calls).toEqual([[PEER, 'the stores belong to different clusters']]);
});

it('reports the lost connection of an admitted peer, and ignores its late origin', () => {
  const { gate, wire, node, isUp, meet, receive } = connect();
  receive(origin());
  isUp.mockReturnValue(false);
  wire.onDown(PEER, 'closed');
  receive(origin());
  expect([gate.isUp(PEER), node.onDown.mock.calls, meet.mock.calls.length]).toEqual([false, [[PEER, 'closed']], 1]);
});

it('sends its origin again only on request, or after a change', () => {
  const { gate, send, update, receive } = connect();
  receive(origin());
  expect(send).toHaveBeenCalledTimes(1);
  receive(origin(true));
  expect(send).toHaveBeenCalledTimes(2);
  update.mockReturnValueOnce(true);
  gate.onTick();
  expect(send).toHaveBeenCalledTimes(3);
});

it('admits a peer only after the node has started, and until then keeps what the peer reports', async () => {
  const { gate, node, receive } = connect({ isStarted: false });
  receive(origin(), DATA);
  expect([gate.isUp(PEER), gate.earlyReports.get(PEER)]).toEqual([false, { storeId: 'eu.1', reachesStore: true }]);
  receive(heartbeat(), origin());
  expect(gate.earlyReports.get(PEER)).toEqual({ storeId: 'eu.2', reachesStore: false });
  await gate.start(node);
  expect([node.onUp.mock.calls.length, node.onMessage.mock.calls.length]).toEqual([1, 2]);
});

it('keeps no early reports once the node has started', () => {
  const { gate, receive } = connect();
  receive(heartbeat(), origin());
  expect(gate.earlyReports.size).toBe(0);
});

it.each([true, false])('reports a rejected connection once, whether or not the node has started: %s', (isStarted) => {
  const { wire, node, onRejected } = connect({ isStarted });
  wire.onRejected?.(PEER, undefined);
  expect([node.onRejected.mock.calls.length, onRejected.mock.calls.length]).toEqual(isStarted ? [1, 0] : [0, 1]);
});
