import type { NodeName } from '@meridian/core/base/ids';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { expect, it } from 'vitest';
import { ProcessClock, VirtualTime } from '../../../../../test/simulation/ports/virtual-time.ts';
import { CHANNEL_LIMITS } from '../runtime/limits.ts';
import { Inbox } from './inbox.ts';

it('delivers the oldest messages without their writes once too many wait', async () => {
  const appliedSequences = {
    isListingCovered: () => false,
    onProgress() {},
    waitUntilCovered: (isOver: () => boolean) =>
      new Promise<void>((resolve) => {
        appliedSequences.onProgress = () => void (isOver() && resolve());
        appliedSequences.onProgress();
      }),
  };
  const inbox = new Inbox(appliedSequences as never, new ProcessClock(new VirtualTime(), 0));
  const delivered: number[] = [];
  const afterTaking = async (bytes: number) => {
    inbox.deliverWhenReady('eu-1' as NodeName, {
      precedingWrites: EMPTY_VECTOR,
      bytes,
      deliver: () => delivered.push(bytes),
    });
    await new Promise(setImmediate);
    return delivered;
  };
  expect(await afterTaking(CHANNEL_LIMITS.waitingBytesMax)).toEqual([]);
  expect(await afterTaking(1)).toEqual([CHANNEL_LIMITS.waitingBytesMax]);
});
