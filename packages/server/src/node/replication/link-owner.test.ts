import type { StoreName } from '@meridian/core/base/ids';
import { describe, expect, it } from 'vitest';
import { xxh3Hashes } from '../../adapters/system/xxh3-hashes.ts';
import { manualClock, stub } from '../store/context.testing.ts';
import type { NodeContext } from '../store/context.ts';
import { LinkOwner } from './link-owner.ts';

const NODES = ['us-1', 'us-2', 'us-3'];
const ORIGINS = Array.from({ length: 20 }, (_none, at) => `eu-${at}`);

function sharing({ live = NODES, isBootstrapped = true, isUp = true, sequence = 9, fullSeconds = 0 } = {}) {
  const [clock, position] = [manualClock(), { cursor: 1, applied: 1 }];
  const owners = live.map((node) => {
    const context = stub<NodeContext>({
      self: { node },
      bootstrap: { isBootstrapped: () => isBootstrapped },
      store: { positions: { get: () => position } },
      peers: {
        nodesSharingOwnStore: () =>
          NODES.filter((other) => other !== node).map((other) => ({ node: other, isServing: true })),
        nodesOf: () => [{ troubledLinks: NODES.map((to) => ({ to, fullForSeconds: fullSeconds })) }],
        isLive: (peer) => live.includes(peer.node),
        bestNodeOfStore: () => ({ isUp, sequence, storeId: 'eu.a' }),
      },
    });
    return new LinkOwner({ ...context, clock, hashes: xxh3Hashes });
  });
  const followers = (origin: string, nowMs = 0) => {
    clock.nowMs = nowMs;
    return live.filter((_node, at) => owners[at]?.isFollowedHere(origin as StoreName));
  };
  return { owners, position, followers };
}

describe('nodes that share a store', () => {
  it.each([
    [{}, NODES],
    [{ live: ['us-2', 'us-3'] }, ['us-2', 'us-3']],
    [{ isBootstrapped: false }, ['us-1']],
  ])('give each stream and task to one node: with %j, streams go to %j', (situation, expected) => {
    const { owners, followers } = sharing(situation);
    expect(new Set(ORIGINS.map((origin) => followers(origin).join()))).toEqual(new Set(expected));
    expect(owners.filter((owner) => owner.isTaskAssignedHere('backup'))).toHaveLength(1);
  });

  it.each(['cursor', 'applied'] as const)('all step in after a standstill of five seconds, until %s moves', (part) => {
    const { followers, position } = sharing();
    expect([0, 5_000, 5_001].map((ms) => followers('eu', ms).length)).toEqual([1, 1, 3]);
    position[part] += 1;
    expect(followers('eu', 5_002)).toHaveLength(1);
  });

  it('wait for thirty seconds instead, while the link of the sender has been full throughout', () => {
    const { followers } = sharing({ fullSeconds: 30 });
    expect([0, 30_000, 30_001].map((ms) => followers('eu', ms).length)).toEqual([1, 1, 3]);
  });

  it.each([{ sequence: 1 }, { isUp: false }])('do not step in if there is nothing to get: %j', (situation) => {
    const { followers } = sharing(situation);
    expect([0, 9_000].map((ms) => followers('eu', ms).length)).toEqual([1, 1]);
  });
});
