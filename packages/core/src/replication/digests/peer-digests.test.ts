import { expect, it } from 'vitest';
import type { StoreName } from '../../base/ids.ts';
import type { Chunk } from './chunk-list.ts';
import { PeerDigests } from './peer-digests.ts';

it('counts a row for its other replicas, and for none if it has moved away', () => {
  const digests = new PeerDigests('us' as StoreName);
  const chunk = { digests: new BigUint64Array(0) } as Chunk;
  const add = (digest: bigint, ...stores: string[]) =>
    digests.add(
      chunk,
      stores.map((store) => ({ store: store as StoreName })),
      digest,
    );
  add(1n, 'us', 'eu');
  add(2n, 'eu', 'us', 'ap');
  add(4n, 'eu', 'ap');
  expect(['us', 'eu', 'ap', 'sa'].map((peer) => digests.digestSharedWith(peer as StoreName, chunk))).toEqual([
    0n,
    3n,
    2n,
    0n,
  ]);
});
