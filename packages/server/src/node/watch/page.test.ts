import type { NamespaceId, RecordKey, Sequence, StoreId, StoreName } from '@meridian/core/base/ids';
import { withExtras } from '@meridian/core/protocol/extra-fields';
import { REQUEST } from '@meridian/core/protocol/messages';
import { EXPIRED, type SourceOffset } from '@meridian/core/replication/watch/offset';
import { expect, it } from 'vitest';
import {
  decodePage,
  decodePageRequest,
  encodePage,
  encodePageCall,
  encodePageExtras,
  toWantedKeys,
  type WatchPage,
} from './page.ts';

const OFFSET: SourceOffset = {
  sequence: 1 as Sequence,
  timeMs: 2,
  expiredUpTo: 3 as Sequence,
  untracedRemovalTimeSum: 4,
  initialScanFrom: 'a/1',
};
const STORE = 'us-1.a' as StoreId;

it('asks another node for the same keys from the same offset', () => {
  const unrelated = ['eu-2' as StoreName];
  const asked = { namespace: 'shop.1' as NamespaceId, store: STORE, from: OFFSET, waitMs: 5, unrelated };
  const scopes = [
    { text: 'a/', isPrefix: true },
    { text: 'b', isPrefix: false },
  ];
  const request = { ...asked, keys: toWantedKeys(scopes) };
  const call = encodePageCall(request);
  const { keys, ...arrived } = decodePageRequest(
    call,
    withExtras([REQUEST, 1, 'watch', 100, call], encodePageExtras(request)),
  );
  expect(arrived).toEqual(asked);
  expect(['a/1', 'b', 'b1'].filter(keys.has)).toEqual(['a/1', 'b']);
});

it('gets the whole page back', () => {
  const page: WatchPage = {
    reset: 'removed',
    rows: [
      { list: EXPIRED, key: 'shop.1\0a/1' as RecordKey, sequence: 5 as Sequence, timeMs: 6, record: Uint8Array.of(7) },
    ],
    to: OFFSET,
    isComplete: true,
    clockMs: 8,
    watermark: new Map([[STORE, 9 as Sequence]]),
    epoch: 10,
    waitedMs: 11,
    stalenessMs: 12,
  };
  expect(decodePage(encodePage(page))).toEqual(page);
});
