import { endOfNamespace, type NamespaceId, type StoreName } from '@meridian/core/base/ids';
import { ChunkList } from '@meridian/core/replication/digests/chunk-list';
import { PeerDigests } from '@meridian/core/replication/digests/peer-digests';
import { describe, expect, it } from 'vitest';
import { restoreChunks, type SavedNamespace, toSavedNamespace } from './saved-chunks.ts';

const ID = 'shop.1' as NamespaceId;
const SELF = 'us-1' as StoreName;
const PEERS = ['us-2', 'eu-1', 'eu-2', 'ap-1', 'ap-2'] as StoreName[];

/** One chunk as release 0.8.0 saves it, with a digest for each set of replicas. The last set has rows that us-1 has given away. */
const OF_RELEASE: SavedNamespace = {
  id: ID,
  rules: '',
  holders: [
    ['us-1', 'eu-1', 'ap-1'],
    ['us-1', 'eu-2', 'ap-1'],
    ['us-2', 'eu-1', 'ap-2'],
  ] as StoreName[][],
  chunks: [
    [
      endOfNamespace(ID),
      3,
      300,
      0,
      null,
      0,
      0,
      [
        [0, 'ffffffffffffffff'],
        [1, '20'],
        [2, '300'],
      ],
    ],
  ],
};
const SHARED = [0n, 0xffff_ffff_ffff_ffffn, 0x20n, 0x1fn, 0n];

function restored(saved: SavedNamespace) {
  const [list, digests] = [new ChunkList(ID), new PeerDigests(SELF)];
  restoreChunks(list, saved, digests, 0);
  return {
    shared: PEERS.map((peer) => digests.digestSharedWith(peer, list.at(0)!.chunk)),
    savedAgain: toSavedNamespace(ID, '', list, digests, 0),
  };
}

/** The digest that release 0.8.0 computed for a peer. */
function sharedInRelease({ holders, chunks }: SavedNamespace, peer: StoreName): bigint {
  const [, , , , , , , sums] = chunks[0]!;
  const ofBoth = sums.filter(([place]) => holders[place]!.includes(SELF) && holders[place]!.includes(peer));
  return BigInt.asUintN(
    64,
    ofBoth.reduce((all, [, sum]) => all + BigInt(`0x${sum}`), 0n),
  );
}

describe('saved digests', () => {
  it('of release 0.8.0 give the digest for each peer', () => {
    expect(PEERS.map((peer) => sharedInRelease(OF_RELEASE, peer))).toEqual(SHARED);
    expect(restored(OF_RELEASE).shared).toEqual(SHARED);
  });

  it('mean the same after a restart', () => {
    const { savedAgain } = restored(OF_RELEASE);
    expect(restored(savedAgain).shared).toEqual(SHARED);
  });

  it('have one digest per chunk if all peers hold the same keys', () => {
    const chunks = [[endOfNamespace(ID), 3, 300, 0, null, 0, 0, [[0, '20']]]] as const;
    const saved = { ...OF_RELEASE, holders: OF_RELEASE.holders.slice(0, 1), chunks };
    expect(restored(saved).savedAgain).toEqual(saved);
  });
});
