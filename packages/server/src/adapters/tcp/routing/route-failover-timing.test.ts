import type { NodeName } from '@meridian/core/base/ids';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { systemClock } from '../../system/system-clock.ts';
import { Dialer } from '../dialer.ts';
import { TCP_LIMITS } from '../limits.ts';
import type { PeerLink } from '../peer-link.ts';
import { RouteFailover } from './route-failover.ts';

type Peer = 'well' | 'idle' | 'silent' | 'deaf' | 'down' | 'refusing' | 'dialing' | 'starting' | 'lost';

/** The attempts to connect in eight seconds, none of which succeeds, each with its route and its second. */
function attemptsFor(peer: Peer, via?: string): string {
  vi.useFakeTimers({ now: 0 });
  onTestFinished(() => void vi.useRealTimers());
  const dialer = new Dialer('b' as NodeName, [], peer === 'dialing');
  if (peer === 'refusing') dialer.rejectionReason = 'another secret';
  const main = () => ({
    receivedAtMs: ['well', 'deaf', 'starting'].includes(peer) ? Date.now() : 0,
    pongsReceived: peer === 'well' ? Date.now() : Number(peer !== 'starting'),
    isAwaitingData: peer !== 'idle',
  });
  const isDown = () => peer === 'down' || peer === 'refusing' || (peer === 'lost' && Date.now() >= 1_000);
  const attempts: string[] = [];
  const routes = new RouteFailover({
    clock: systemClock,
    limits: TCP_LIMITS,
    dialers: () => [dialer],
    linkTo: () => (isDown() ? undefined : ({ main: main(), via } as PeerLink)),
    relaysTo: () => ['c', 'd'] as NodeName[],
    connect: (_dialer, relay, isNeeded, onEnd) => {
      if (isNeeded()) attempts.push(`${relay ?? 'direct'} ${Date.now() / 1_000}`);
      onEnd();
    },
    connectProbe: (_node, _via, onEnd) => onEnd(),
  });
  routes.start();
  vi.advanceTimersByTime(8_000);
  routes.stop();
  expect(vi.getTimerCount()).toBe(0);
  return attempts.join(', ');
}

describe('other routes to a peer whose probes all fail', () => {
  it.each(['well', 'idle', 'refusing'] as const)('are not tried if it is %s', (peer) => {
    expect(attemptsFor(peer)).toBe('');
  });

  it.each([
    ['silent', 'direct 2.5, c 4, direct 4.5, d 4.5, direct 6.5, c 7.5, d 8'],
    ['deaf', 'direct 7'],
    ['down', 'c 3.5, d 4, c 7, d 7.5'],
  ] as const)('are tried in turn, and with pauses, if it is %s', (peer, attempts) => {
    expect(attemptsFor(peer)).toBe(attempts);
  });

  it('are not tried by the node that waits to be dialed', () => {
    expect(attemptsFor('dialing')).toBe('');
  });

  it('are not tried if it sends data, but has never sent a pong', () => {
    expect(attemptsFor('starting')).toBe('');
  });

  it('are tried immediately after the loss of a relayed connection, but not of a direct one', () => {
    expect(attemptsFor('lost', 'c')).toMatch(/^c 1, d 1.5,/);
    expect(attemptsFor('lost')).toMatch(/^c 4,/);
  });

  it('do not include the direct one while a relay carries the connection', () => {
    expect(attemptsFor('well', 'c')).toBe('');
  });
});
