import { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import type { NodeName } from '@meridian/core/base/ids';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import type { TransportNode } from '../../ports/transport.ts';
import { systemClock } from '../system/system-clock.ts';
import type { Encryption } from '../tls/peer-tls.ts';
import { Connector, type DialAttempt } from './connector.ts';
import type { Dialer } from './dialer.ts';
import { TCP_LIMITS } from './limits.ts';
import { Outbound } from './outbound.ts';
import { PeerConnection } from './peer-connection.ts';
import type { PeerLink } from './peer-link.ts';
import type { TransportContext } from './transport-context.ts';

/** The node under test is `b`. It dials `c`, and waits to be dialed by `a`. */
const [A, B, C] = ['a', 'b', 'c'] as [NodeName, NodeName, NodeName];
const LIMITS = { ...TCP_LIMITS, handshakeMs: 600_000 };
const at = (node: NodeName, port = 1) => ({ node, host: '127.0.0.1', port });

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers().restoreAllMocks());

/** No socket is ever connected: `dials` counts the regular attempts, and `attempts` lists the additional ones. */
function dialing(
  peer: NodeName,
  { first = 'none', isListening = true }: { first?: Encryption; isListening?: boolean } = {},
) {
  const dials = vi.spyOn(Socket.prototype, 'connect').mockReturnThis();
  const tlsDials = vi.fn(() => new Socket() as TLSSocket);
  const attempts: DialAttempt[] = [];
  vi.spyOn(PeerConnection.prototype, 'sendFrame').mockReturnValue();
  vi.spyOn(Connector.prototype, 'connect').mockImplementation((attempt) => void attempts.push(attempt));
  const liveLinks = new Map<NodeName, PeerLink>();
  const [isStopping, error, onRejected, onAuthenticated] = [vi.fn(() => false), vi.fn(), vi.fn(), vi.fn()];
  const onClosed = (connection: PeerConnection, reason: string) => {
    const dialer = outbound.dialerOf(connection);
    if (dialer) outbound.onClosed(dialer, reason, undefined);
  };
  const context = stub<TransportContext>({
    node: B,
    listen: at(B),
    clock: systemClock,
    random: { id: () => 'own', uint32: () => 0 },
    log: { error },
    tls: { connect: tlsDials },
    firstEncryption: () => first,
    limits: LIMITS,
    connectionDependencies: { clock: systemClock, limits: LIMITS, owner: { onClosed, onAuthenticated } },
    relayPolicy: { relaysTo: () => [A] },
    isStopping,
    newHandshakeInfo: (encryption: Encryption) => ({
      encryption,
      cluster: 'test',
      node: B,
      nonce: 'n',
      versions: { oldest: 1, newest: 1 },
    }),
  });
  const outbound = new Outbound({ ...context, liveLinks, openConnections: new Set() }, onRejected);
  outbound.connectTo([at(peer)]);
  if (isListening) outbound.start();
  const dialer = outbound.dialers.get(peer) as Dialer;
  return {
    outbound,
    dialer,
    live: liveLinks,
    dials,
    tlsDials,
    attempts,
    isStopping,
    error,
    onRejected,
    onAuthenticated: onAuthenticated,
  };
}

type Dialing = ReturnType<typeof dialing>;
const linkUp = () => stub<PeerLink>({ main: { flushAndClose: () => {} } });

describe('dialing', () => {
  it('begins only once the node listens, even if the address changes before', () => {
    const { outbound, dials } = dialing(C, { isListening: false });
    outbound.connectTo([at(C, 2)]);
    expect(dials).not.toHaveBeenCalled();
    outbound.start();
    expect(dials).toHaveBeenCalledOnce();
  });

  it.each<[string, number, (node: Dialing) => unknown]>([
    ['has not connected', 1, () => {}],
    ['has connected', 0, ({ live }) => live.set(A, linkUp())],
    ['has left the layout', 0, ({ outbound }) => outbound.connectTo([])],
    ['would reach a node that is stopping', 0, ({ isStopping }) => isStopping.mockReturnValue(true)],
  ])('first waits for a peer with a smaller name, and if that %s, makes %i attempts', (_what, count, meanwhile) => {
    const node = dialing(A);
    meanwhile(node);
    vi.advanceTimersByTime(LIMITS.passiveDialMs);
    expect(node.dials).toHaveBeenCalledTimes(count);
  });

  it.each([A, C])('does not add to an attempt in progress when %s goes down', (peer) => {
    const { outbound, dials } = dialing(peer);
    vi.advanceTimersByTime(LIMITS.passiveDialMs);
    outbound.onDown(peer);
    vi.advanceTimersByTime(LIMITS.passiveDialMs);
    expect(dials).toHaveBeenCalledOnce();
  });

  it('waits while the connection is being moved to another route', () => {
    const { outbound, dialer, dials } = dialing(C, { isListening: false });
    dialer.isSwitchingRoute = true;
    outbound.start();
    expect(dials).not.toHaveBeenCalled();
    dialer.isSwitchingRoute = false;
    vi.advanceTimersByTime(LIMITS.backoffMinMs);
    expect(dials).toHaveBeenCalledOnce();
  });

  it('leaves no timer that would keep a stopping node alive', () => {
    const { outbound, dialer, isStopping } = dialing(A);
    isStopping.mockReturnValue(true);
    outbound.stop();
    outbound.onClosed(dialer, 'closed', undefined);
    outbound.onDown(A);
    expect(vi.getTimerCount()).toBe(0);
  });

  it('uses TLS from the start, or once the peer has offered it', () => {
    expect(dialing(C, { first: 'secret' }).tlsDials).toHaveBeenCalledOnce();
    const { outbound, dialer, tlsDials } = dialing(C);
    outbound.dialWithTls(stub<PeerConnection>({}), 'secret');
    expect(tlsDials).not.toHaveBeenCalled();
    outbound.dialWithTls(dialer.connection as PeerConnection, 'secret');
    expect(tlsDials).toHaveBeenCalledOnce();
  });
});

describe('a new layout', () => {
  it.each([
    ['keeps an attempt at an unchanged address', [at(C)], false, false, 1],
    ['replaces an attempt at a former address', [at(C, 2)], false, true, 2],
    ['keeps an authenticated connection to a former address', [at(C, 2)], true, false, 1],
    ['ends an attempt to reach a removed node', [], false, true, 1],
    ['does not cut an authenticated connection to a removed node', [], true, false, 1],
  ])('%s', (_what, peers, isAuthenticated, isClosed, count) => {
    const { outbound, dialer, dials } = dialing(C);
    const { connection } = dialer;
    if (isAuthenticated) outbound.onAuthenticated(C);
    outbound.connectTo(peers);
    expect([connection?.isClosed, dials.mock.calls.length]).toEqual([isClosed, count]);
  });

  it('ends an attempt to reach a removed node that has connected by itself meanwhile', () => {
    const { outbound, dialer } = dialing(A);
    vi.advanceTimersByTime(LIMITS.passiveDialMs);
    outbound.onAuthenticated(A);
    outbound.connectTo([]);
    expect(dialer.connection?.isClosed).toBe(true);
  });

  it('finishes only the links to removed nodes, and forgets those nodes', () => {
    const { outbound, live, onRejected } = dialing(A);
    const finished: NodeName[] = [];
    for (const node of [A, C])
      live.set(node, stub<PeerLink>({ main: { flushAndClose: () => void finished.push(node) } }));
    outbound.connectTo([at(C)]);
    outbound.onAuthenticated(A);
    expect([finished, outbound.isRouteFailing(A), onRejected.mock.calls]).toEqual([[A], false, []]);
  });
});

describe('a rejected node', () => {
  it('reports each change of the reason once', () => {
    const { outbound, dialer, onRejected } = dialing(C);
    for (const reason of ['one', 'one', 'other']) outbound.onClosed(dialer, reason, 'secret');
    outbound.onAuthenticated(C);
    expect(onRejected.mock.calls.map(([, rejection]) => rejection?.reason)).toEqual(['one', 'other', undefined]);
  });

  it.each([
    ['gives up as a duplicate if the layout has it elsewhere', [2], 'second-node', LIMITS.duplicateNameAfterMs, true],
    [
      'goes on while the other node may be its former process',
      [2],
      'second-node',
      LIMITS.duplicateNameAfterMs - 1,
      false,
    ],
    ['goes on if the layout has its address', [2, 1], 'second-node', LIMITS.duplicateNameAfterMs, false],
    ['goes on if the layout lacks it', [], 'second-node', LIMITS.duplicateNameAfterMs, false],
    ['goes on if its name is not the reason', [2], 'secret', LIMITS.duplicateNameAfterMs, false],
  ] as const)('%s', (_what, ownPorts, rejection, forMs, givesUp) => {
    const { outbound, dialer, dials, error } = dialing(C);
    const places = [at(C), ...ownPorts.map((port) => at(B, port))];
    outbound.applyLayout(
      places.map(({ node, host, port }) => stub<TransportNode>({ name: node, peer: `${host}:${port}` })),
    );
    outbound.onClosed(dialer, 'rejected', rejection);
    vi.advanceTimersByTime(forMs);
    outbound.onClosed(dialer, 'rejected', rejection);
    dials.mockClear();
    vi.advanceTimersByTime(LIMITS.backoffMaxMs);
    expect([error.mock.calls.length, dials.mock.calls.length]).toEqual(givesUp ? [1, 0] : [0, 1]);
  });
});

describe('an additional connection', () => {
  it.each([
    ['is attached to the link that this node has dialed', C, 'own', false, ['attached']],
    ['is closed if the link has ended meanwhile', C, 'own', true, ['closed']],
    ['is left to the peer that has dialed', C, 'other', false, []],
    ['is not opened to a node outside the layout', A, 'own', false, []],
  ])('for bulk data %s', (_what, peer, dialerProcessId, isClosed, expected) => {
    const { outbound, attempts } = dialing(C);
    const events: string[] = [];
    const attachBulk = () => void events.push('attached');
    outbound.onUp(peer, stub<PeerLink>({ main: { purpose: { dialerProcessId }, isClosed }, attachBulk }));
    attempts[0]?.onAuthenticated(stub<PeerConnection>({ close: () => void events.push('closed') }), 1);
    expect(events).toEqual(expected);
  });

  it.each<[string, boolean, (node: Dialing) => unknown]>([
    ['is used while the peer is unreachable', true, () => {}],
    ['is closed if the peer has left the layout', false, ({ outbound }) => outbound.connectTo([])],
    [
      'is closed if a later attempt has connected',
      false,
      ({ live }) => live.set(C, stub<PeerLink>({ supersedes: () => true })),
    ],
  ])('through a relay %s', (_what, isUsed, meanwhile) => {
    const node = dialing(C);
    node.outbound.connectTo([at(A), at(C)]);
    vi.advanceTimersByTime(2 * LIMITS.redialAfterSilenceMs);
    expect(node.attempts).toMatchObject([{ address: at(C), relay: { address: at(A) } }]);
    meanwhile(node);
    const close = vi.fn();
    node.attempts[0]?.onAuthenticated(stub<PeerConnection>({ close }), 1);
    expect([node.onAuthenticated.mock.calls.length, close.mock.calls.length]).toEqual(isUsed ? [1, 0] : [0, 1]);
  });
});
