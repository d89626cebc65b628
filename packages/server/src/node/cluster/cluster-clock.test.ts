import type { NodeName } from '@meridian/core/base/ids';
import { describe, expect, it } from 'vitest';
import type { Clock } from '../../ports/clock.ts';
import { layoutOf } from '../cluster.testing.ts';
import { ClusterClock } from './cluster-clock.ts';
import type { Peer } from './peer.ts';
import { Peers } from './peers.ts';

const HOUR_MS = 3_600_000;
const NOON_MS = Date.UTC(2026, 0, 1, 12);

/** Seen from us-1, whose clock is off by so much; the true time is `passed.ms` after noon. */
function clockOf(regions: Record<string, number>, ownOffsetMs: number) {
  const passed = { ms: 0 };
  const clock = { wallMs: () => NOON_MS + passed.ms + ownOffsetMs, monotonicMs: () => 7 + passed.ms } as Clock;
  const nodes = layoutOf(regions).regions.flatMap((region) => region.nodes);
  const peers = new Peers(nodes, 'us-1' as NodeName, clock, () => false);
  const clusterClock = new ClusterClock(clock, peers);
  /** A ping of this node comes, which was sent so long ago; the peer has responded to one just now. */
  const ping = (node: string, offsetMs: number, agoMs = 0, answeredAgoMs = 0): void => {
    const peer = peers.get(node as NodeName) as Peer;
    peer.ackedPingSentAtMs = clock.monotonicMs() - answeredAgoMs;
    clusterClock.onPing(peer, NOON_MS + passed.ms - agoMs + offsetMs);
  };
  return { passed, peers, ping, offMs: () => clusterClock.wallMs() - NOON_MS - passed.ms };
}

describe('the clock of the cluster', () => {
  it.each([-HOUR_MS, HOUR_MS])('is the middle one of three, where its own is %d ms off', (offsetMs) => {
    const { passed, ping, offMs } = clockOf({ us: 1, eu: 1, ap: 1 }, offsetMs);
    expect(offMs()).toBe(offsetMs);
    ping('eu-1', 40);
    ping('ap-1', -40);
    expect(Math.abs(offMs())).toBe(40);
    passed.ms = HOUR_MS;
    expect(Math.abs(offMs())).toBe(40);
  });

  it("is this node's own where that is near the middle, whatever one of the others says", () => {
    for (const offsetMs of [-HOUR_MS, 0, HOUR_MS]) {
      const { ping, offMs } = clockOf({ us: 1, eu: 1, ap: 1 }, 5);
      ping('eu-1', offsetMs);
      ping('ap-1', -300);
      expect(offMs()).toBe(5);
    }
  });

  it('is the earlier one of two clocks, for both nodes', () => {
    for (const [own, other] of [
      [0, -HOUR_MS],
      [-HOUR_MS, 0],
    ] as const) {
      const { ping, offMs } = clockOf({ us: 1, eu: 1 }, own);
      ping('eu-1', other);
      expect(offMs()).toBe(-HOUR_MS);
    }
  });

  it('ignores a ping that waited while this node was paused', () => {
    const { ping, offMs } = clockOf({ us: 1, eu: 1, ap: 1 }, HOUR_MS);
    for (const node of ['eu-1', 'ap-1']) ping(node, 0);
    for (const node of ['eu-1', 'ap-1']) ping(node, 0, 9_000, 9_500);
    expect(offMs()).toBe(0);
  });

  it('does not take a pause of this node for a long distance', () => {
    const { peers, ping, offMs } = clockOf({ us: 1, eu: 1, ap: 1 }, 0);
    for (const node of ['eu-1', 'ap-1']) {
      const peer = peers.get(node as NodeName) as Peer;
      peers.recordRoundTrip(peer, 40);
      peers.recordRoundTrip(peer, HOUR_MS);
      ping(node, 0, 20);
    }
    expect(Math.abs(offMs())).toBeLessThan(5);
  });

  it('is whole milliseconds, because times are stored as such', () => {
    const { ping, offMs } = clockOf({ us: 1, eu: 1, ap: 1 }, HOUR_MS);
    for (const node of ['eu-1', 'ap-1']) ping(node, 0.25);
    expect(Number.isInteger(offMs())).toBe(true);
  });
});
