import { NO_SEQUENCE, type NodeName } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { storedKey, stub } from '../store/context.testing.ts';
import { SendAhead } from './send-ahead.ts';

it('sends ahead at most 8 KiB of a namespace in a tick, and half a window of all together', () => {
  let sent = 0;
  const ahead = new SendAhead(
    stub({ links: { measuredWindowBytes: () => 24_000 }, calls: { call: async () => sent++ } }),
  );
  const offer = (namespace: string) =>
    ahead.offer('eu-1' as NodeName, [
      { key: storedKey('a', namespace), sequence: NO_SEQUENCE, record: new Uint8Array(5_000) },
    ]);
  expect('aabc'.split('').map(offer)).toEqual([true, false, true, false]);
  ahead.onTick();
  expect([offer('a'), sent]).toEqual([true, 3]);
});
