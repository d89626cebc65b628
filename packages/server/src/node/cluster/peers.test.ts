import type { NodeName, RegionName, Sequence, StoreId, StoreName } from '@meridian/core/base/ids';
import type { LayoutNode } from '@meridian/core/cluster/placement/layout';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import { describe, expect, it } from 'vitest';
import { ProcessClock, VirtualTime } from '../../../../../test/simulation/ports/virtual-time.ts';
import { pingWith } from '../heartbeat/ping.testing.ts';
import { PEER_TIMEOUT_MS, PING_MS } from '../runtime/limits.ts';
import type { Peer } from './peer.ts';
import { Peers } from './peers.ts';

/** eu-2 and eu-3 share a store. */
const NODES = [node('us', 1, 1), node('eu', 1, 1), node('eu', 2, 2), node('eu', 3, 2)];
const STORE = 'eu-1.bbbb' as StoreId;
const OTHER = 'eu-1.cccc' as StoreId;

function node(region: string, at: number, store: number): LayoutNode {
  return {
    name: `${region}-${at}` as NodeName,
    region: region as RegionName,
    store: `${region}-${store}` as StoreName,
    http: `${region}-${at}:80`,
    peer: '-',
  };
}

function peersOfUs() {
  const time = new VirtualTime();
  const peers = new Peers(NODES, 'us-1' as NodeName, new ProcessClock(time, 0), () => false);
  const peer = (name: string): Peer => {
    const found = peers.get(name as NodeName);
    if (!found) throw new Error(`no peer is called ${name}`);
    return found;
  };
  const meet = (name: string, store = STORE, sequence = 1): StoreId | undefined => {
    const met = peer(name);
    peers.onMessage(met.node);
    met.isUp = true;
    return peers.recordHello(met, {
      kind: 'hello',
      storeName: met.storeName,
      storeId: store,
      sequence: sequence as Sequence,
      isBootstrapped: true,
      claims: [],
    });
  };
  const passMs = async (ms: number): Promise<void> => {
    let isOver = false;
    time.at(ms, () => {
      isOver = true;
    });
    await time.run(() => isOver);
  };
  return { peers, peer, meet, passMs };
}

describe('the peers of a node', () => {
  it('are all nodes of the layout but itself', () => {
    const { peers, peer } = peersOfUs();
    expect([...peers.all()].map((one) => one.node)).toEqual(['eu-1', 'eu-2', 'eu-3']);
    expect(peers.count).toBe(3);
    expect(peers.get('us-1' as NodeName)).toBeUndefined();
    expect(peers.onMessage('xx-1' as NodeName)).toBeUndefined();
    expect(peer('eu-3')).toMatchObject({ region: 'eu', storeName: 'eu-2', storeId: undefined });
  });

  it('say that this node is a stranger if one does not know its name, and no other is connected', () => {
    const { peers, peer, meet } = peersOfUs();
    peer('eu-1').rejection = { reason: 'wrong secret', isNotInPeerLayout: false };
    expect(peers.isUnknownToCluster).toBe(false);
    peer('eu-2').rejection = { reason: 'no such node', isNotInPeerLayout: true };
    expect(peers.isUnknownToCluster).toBe(true);
    meet('eu-3');
    expect(peers.isUnknownToCluster).toBe(false);
  });

  it('are not suspected for a silence in which this node was paused, but for a longer one', async () => {
    const { peers, peer, meet, passMs } = peersOfUs();
    const tick = async () => {
      await passMs(PING_MS);
      peers.onTick();
    };
    for (let at = 0; at < 4; at++) {
      meet('eu-1');
      await tick();
    }
    await passMs(60_000);
    expect(peers.isResponding(peer('eu-1'))).toBe(true);
    peers.onTick();
    expect(peers.isResponding(peer('eu-1'))).toBe(true);
    for (let at = 0; at < 4; at++) await tick();
    expect(peers.isResponding(peer('eu-1'))).toBe(false);
  });

  it('know whether any node has sent a hello, and whether all have sent a hello and a ping', () => {
    const { peers, peer, meet } = peersOfUs();
    const known = () => [peers.hasAnyHello, peers.hasHelloAndPingFromAll];
    expect(known()).toEqual([false, false]);
    meet('eu-1');
    expect(known()).toEqual([true, false]);
    for (const name of ['eu-2', 'eu-3']) meet(name);
    expect(known()).toEqual([true, false]);
    for (const { node: name } of peers.all()) peer(name).clockAheadMs = 0;
    expect(known()).toEqual([true, true]);
  });
});

describe('a peer', () => {
  it('is live while it is connected, has sent a hello, and sent something lately', async () => {
    const { peers, peer, meet, passMs } = peersOfUs();
    const eu = peer('eu-1');
    eu.isUp = true;
    peers.onMessage(eu.node);
    expect(peers.isLive(eu)).toBe(false);
    meet('eu-1');
    expect(peers.isLive(eu)).toBe(true);
    await passMs(PEER_TIMEOUT_MS - 1);
    expect(peers.isLive(eu)).toBe(true);
    await passMs(1);
    expect([peers.isLive(eu), peers.isStoreLive(eu.storeName)]).toEqual([false, false]);
    peers.onMessage(eu.node);
    expect([peers.isLive(eu), peers.isStoreLive(eu.storeName)]).toEqual([true, true]);
    eu.isUp = false;
    expect(peers.isLive(eu)).toBe(false);
  });

  it('has its former store id reported once when the id changes', () => {
    const { meet } = peersOfUs();
    expect(meet('eu-1', STORE)).toBeUndefined();
    expect(meet('eu-1', STORE)).toBeUndefined();
    expect(meet('eu-1', OTHER)).toBe(STORE);
    expect(meet('eu-1', OTHER)).toBeUndefined();
  });

  it('is as far as its last hello or ping says', () => {
    const { peers, peer, meet } = peersOfUs();
    const eu = peer('eu-1');
    meet('eu-1', STORE, 3);
    expect(eu).toMatchObject({ storeId: STORE, sequence: 3, isBootstrapped: true });
    const claims: VersionVector = new Map([[OTHER, 4 as Sequence]]);
    peers.recordPing(
      eu,
      pingWith({ storeId: STORE, sequence: 8 as Sequence, isBootstrapped: false, claims: [...claims] }),
    );
    expect(eu).toMatchObject({ storeId: STORE, sequence: 8, isBootstrapped: false, claims });
  });
});

describe('a store that several nodes serve', () => {
  it('is reached through a live node, else through the first', async () => {
    const { peers, peer, meet, passMs } = peersOfUs();
    const store = 'eu-2' as StoreName;
    expect(peers.bestNodeOfStore(store)?.node).toBe('eu-2');
    meet('eu-3');
    expect([peers.bestNodeOfStore(store)?.node, peers.isStoreLive(store)]).toEqual(['eu-3', true]);
    meet('eu-2');
    expect(peers.bestNodeOfStore(store)?.node).toBe('eu-2');
    // Its database responds to the other node, but not to this one.
    peers.recordPing(
      peer('eu-2'),
      pingWith({ storeId: peer('eu-2').storeId as StoreId, sequence: 5 as Sequence, isServing: false }),
    );
    expect(peers.bestNodeOfStore(store)?.node).toBe('eu-3');
    peers.recordPing(
      peer('eu-3'),
      pingWith({ storeId: peer('eu-3').storeId as StoreId, sequence: 5 as Sequence, isServing: false }),
    );
    expect([peers.bestNodeOfStore(store)?.node, peers.isStoreLive(store)]).toEqual(['eu-2', true]);
    peer('eu-2').isUp = false;
    expect([peers.bestNodeOfStore(store)?.node, peers.isStoreLive(store)]).toEqual(['eu-3', true]);
    await passMs(PEER_TIMEOUT_MS);
    expect([peers.bestNodeOfStore(store)?.node, peers.isStoreLive(store)]).toEqual(['eu-2', false]);
    expect([peers.bestNodeOfStore('xx-1' as StoreName), peers.isStoreLive('xx-1' as StoreName)]).toEqual([
      undefined,
      false,
    ]);
  });
});

describe('the distance to a region', () => {
  it('is the distance to its nearest node, or very long if none was measured', () => {
    const { peers, peer } = peersOfUs();
    const eu = 'eu' as RegionName;
    expect(peers.rttMs(eu)).toBe(10_000);
    peers.recordRoundTrip(peer('eu-1'), 90);
    peers.recordRoundTrip(peer('eu-2'), 80);
    peers.recordRoundTrip(peer('eu-3'), 95);
    expect(peers.rttMs(eu)).toBe(80);
  });

  it('follows a changed route within a few pings, and changes little after one slow ping', () => {
    const { peers, peer } = peersOfUs();
    const eu = peer('eu-1');
    peers.recordRoundTrip(eu, 100);
    expect(eu.rttMs).toBe(100);
    peers.recordRoundTrip(eu, 200);
    expect(eu.rttMs).toBe(130);
    for (let pings = 0; pings < 10; pings++) peers.recordRoundTrip(eu, 200);
    expect(eu.rttMs).toBeGreaterThan(195);
    expect(eu.rttMs).toBeLessThan(200);
  });
});

describe('the age of what this store has of a peer', () => {
  it('counts from the last ping that the peer had responded to before its report, once all of that is merged', async () => {
    const { peers, peer, meet, passMs } = peersOfUs();
    const eu = peer('eu-1');
    const appliedUpTo = (applied: number) => (store: StoreId) => (store === STORE ? applied : 0) as Sequence;
    meet('eu-1', STORE, 5);
    peers.updateCaughtUpTimes(eu, appliedUpTo(5));
    expect(eu.caughtUpAsOfMs).toBeUndefined();
    await passMs(1_000);
    peers.recordRoundTrip(eu, 100);
    await passMs(300);
    peers.recordPing(eu, pingWith({ storeId: STORE, sequence: 5 as Sequence }));
    peers.updateCaughtUpTimes(eu, appliedUpTo(4));
    expect(eu.caughtUpAsOfMs).toBeUndefined();
    await passMs(500);
    peers.updateCaughtUpTimes(eu, appliedUpTo(5));
    expect(eu.caughtUpAsOfMs).toBe(900);
    // Behind again: it stays as fresh as it was.
    peers.recordPing(eu, pingWith({ storeId: STORE, sequence: 6 as Sequence }));
    peers.updateCaughtUpTimes(eu, appliedUpTo(5));
    expect(eu.caughtUpAsOfMs).toBe(900);
  });

  it('does not count a report that waited while this process was paused', async () => {
    const { peers, peer, meet, passMs } = peersOfUs();
    const eu = peer('eu-1');
    meet('eu-1', STORE, 5);
    await passMs(1_000);
    peers.recordRoundTrip(eu, 100);
    await passMs(60_000);
    peers.recordPing(eu, pingWith({ storeId: STORE, sequence: 5 as Sequence }));
    peers.updateCaughtUpTimes(eu, () => 5 as Sequence);
    expect(eu.caughtUpAsOfMs).toBe(900);
  });

  it("counts what any node of the peer's store has reported", async () => {
    const { peers, peer, meet, passMs } = peersOfUs();
    const shared = 'eu-2.dddd' as StoreId;
    for (const name of ['eu-2', 'eu-3']) peers.recordRoundTrip(peer(name), 0);
    meet('eu-2', shared, 10);
    meet('eu-3', shared, 8);
    const applied = () => 9 as Sequence;
    await passMs(1_000);
    for (const name of ['eu-2', 'eu-3']) peers.updateCaughtUpTimes(peer(name), applied);
    expect([peer('eu-2').caughtUpAsOfMs, peer('eu-3').caughtUpAsOfMs]).toEqual([undefined, undefined]);
    peers.updateCaughtUpTimes(peer('eu-3'), () => 10 as Sequence);
    expect(peer('eu-3').caughtUpAsOfMs).toBe(0);
  });

  it('is unknown once the peer has another store', () => {
    const { peers, peer, meet } = peersOfUs();
    const eu = peer('eu-1');
    peers.recordRoundTrip(eu, 0);
    meet('eu-1', STORE, 5);
    peers.updateCaughtUpTimes(eu, () => 5 as Sequence);
    expect(eu.caughtUpAsOfMs).toBeDefined();
    meet('eu-1', OTHER, 0);
    expect(eu.caughtUpAsOfMs).toBeUndefined();
  });
});
