import type { NodeName } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import type { ConnectionPurpose } from './handshake/handshake-frames.ts';
import { Inbound } from './inbound.ts';
import type { PeerConnection } from './peer-connection.ts';
import type { PeerLink } from './peer-link.ts';
import type { TransportContext } from './transport-context.ts';

const PEER = 'a' as NodeName;

interface Arrival extends Partial<ConnectionPurpose> {
  /** The state of the connection that the peer has already, from the process `first`. */
  readonly existing?: 'alive' | 'dead' | 'later';
  readonly isOutbound?: boolean;
  readonly isClosed?: boolean;
}

function eventsOf({ existing, isOutbound = false, isClosed = false, ...given }: Arrival): string {
  const events: string[] = [];
  const liveLinks = new Map<NodeName, PeerLink>();
  const link = stub<PeerLink>({
    supersedes: () => existing === 'later',
    expectsBulkConnection: () => false,
    main: {
      purpose: { dialerProcessId: 'first' },
      checkLiveness: (onResult) => onResult(existing !== 'dead'),
      close: () => void (liveLinks.delete(PEER) && events.push('replaces')),
    },
  });
  if (existing) liveLinks.set(PEER, link);
  const context = stub<TransportContext>({
    relayPolicy: { mayRelay: (relay) => relay === 'allowed', mayRelayBetween: (_from, to) => to === 'allowed' },
    newHandshakeInfo: () => ({ cluster: 'test', node: 'b', nonce: 'n', versions: { oldest: 1, newest: 1 } }),
  });
  const purpose = { kind: 'main', dialerProcessId: 'first', relayOrDestination: '', ...given } as const;
  const connection = stub<PeerConnection>({ purpose, isClosed, close: () => void events.push('closed') });
  const inbound = new Inbound({ ...context, liveLinks }, () => isOutbound);
  inbound.admit(connection, PEER, (rejection) => events.push(rejection ? 'duplicate' : 'admitted'));
  return events.join();
}

it.each<[string, Arrival, string]>([
  ['a first connection', {}, 'admitted'],
  ['a connection through a permitted relay', { relayOrDestination: 'allowed' }, 'admitted'],
  ['a connection through another relay', { relayOrDestination: 'forbidden' }, 'closed'],
  ['a new connection of the same process', { existing: 'alive' }, 'admitted'],
  ['an attempt that a later one has overtaken', { existing: 'later' }, 'closed'],
  ['a second node with the same name', { existing: 'alive', dialerProcessId: 'second' }, 'duplicate'],
  ['a restarted node', { existing: 'dead', dialerProcessId: 'second' }, 'replaces,admitted'],
  ['a restarted node that has hung up meanwhile', { existing: 'dead', dialerProcessId: 'second', isClosed: true }, ''],
  [
    'a connection that this node has dialed',
    { existing: 'alive', dialerProcessId: 'own', isOutbound: true },
    'admitted',
  ],
  ['a probe of a peer that is down', { kind: 'probe' }, 'admitted'],
  ['a probe of the connected process', { kind: 'probe', existing: 'alive' }, 'admitted'],
  ['a probe of another process', { kind: 'probe', existing: 'dead', dialerProcessId: 'second' }, 'closed'],
  ['a probe through a relay that is not permitted', { kind: 'probe', relayOrDestination: 'forbidden' }, 'closed'],
  ['a bulk connection that no link awaits', { kind: 'bulk', existing: 'alive' }, 'closed'],
  [
    'a permitted request to relay',
    { kind: 'relay', relayOrDestination: 'allowed', existing: 'alive', dialerProcessId: 'own' },
    'admitted',
  ],
  ['another request to relay', { kind: 'relay', relayOrDestination: 'forbidden' }, 'closed'],
])('decides on %s', (_what, arrival, events) => {
  expect(eventsOf(arrival)).toBe(events);
});
