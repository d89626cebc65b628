import type { Sequence, StoreId } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { stub } from '../store/context.testing.ts';
import { CutBuffer } from './cut-buffer.ts';
import type { CopyPace } from './pace.ts';
import type { ReadSegment } from './read-segment.ts';

const PACE = stub<CopyPace>({ end: () => {}, waitFor: async () => {} });
const placeAt = (upTo: number, copy = 1) => ({ store: 'us-1.a' as StoreId, copy, upTo: upTo as Sequence });
const endAt = (upTo: number, bytes = 1) => ({ upTo, isEnd: true, segment: { bytes } }) as ReadSegment;

async function allOf(segments: AsyncIterable<ReadSegment>): Promise<readonly ReadSegment[]> {
  const all: ReadSegment[] = [];
  for await (const segment of segments) all.push(segment);
  return all;
}

/** A copy has read the store up to 5. A cut reads it up to 7, while the next copy is reading it up to 9. Returns what that copy gets. */
async function copiedFrom(start: ReturnType<typeof placeAt>, bytesOfCut = 1) {
  const ahead = new CutBuffer();
  await allOf(ahead.segments(placeAt(0), async () => endAt(5), PACE));
  async function* ofCut() {
    yield endAt(7, bytesOfCut);
  }
  const cut = () => ahead.bufferCut(0, ofCut, async () => 'id');
  if (start.upTo !== 5 || start.copy !== 1) await cut();
  const readNext = async () => (start.upTo === 5 && start.copy === 1 ? cut() : Promise.resolve()).then(() => endAt(9));
  const segments = await allOf(ahead.segments(start, readNext, PACE));
  expect([ahead.hasBufferedCut, ahead.position?.upTo]).toEqual([false, segments.at(-1)?.upTo]);
  return segments.map(({ upTo, cut: id }) => [upTo, id]);
}

it('puts the segments of a cut in the place of one that was read meanwhile', async () => {
  expect(await copiedFrom(placeAt(5))).toEqual([[7, 'id']]);
});

it.each([placeAt(4), placeAt(5, 2)])('drops them if the copy goes on from elsewhere: %j', async (start) => {
  expect(await copiedFrom(start)).toEqual([[9, undefined]]);
});

it('keeps no more than 64 MiB for a cut', async () => {
  expect(await copiedFrom(placeAt(5), 64 * 1024 * 1024 + 1)).toEqual([[9, undefined]]);
});
