import { MeridianRequestError } from '@meridian/client/api/errors';
import type { MeridianClient } from '@meridian/client/client';
import { expect, it, vi } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import type { PositionedRow } from './chunks.ts';
import { sendChunk } from './send-chunk.ts';

const WRITTEN = { status: 201 };
const UNAVAILABLE = { status: 503, code: 'QUORUM_UNAVAILABLE' };

it.each([
  ['first', UNAVAILABLE, WRITTEN],
  ['second', WRITTEN, UNAVAILABLE],
])('retries a temporary failure in the %s half of a split batch', async (retried, first, second) => {
  const batchTexts = vi
    .fn()
    .mockRejectedValueOnce(new MeridianRequestError(413, 'HTTP_413', 'The batch is too large.'))
    .mockResolvedValueOnce([first])
    .mockResolvedValueOnce([second])
    .mockResolvedValueOnce([WRITTEN]);
  const rows = ['first', 'second'].map((operation) => stub<PositionedRow>({ operation }));
  const sending = {
    written: 0,
    replaced: 0,
    expired: 0,
    inFlightMax: 1,
    pause: async () => {},
    onRateLimited: () => {},
  };
  expect(await sendChunk(stub<MeridianClient>({ batchTexts }), rows, sending)).toEqual([]);
  expect(batchTexts.mock.calls.flat()).toEqual([['first', 'second'], ['first'], ['second'], [retried]]);
  expect(sending.written).toBe(2);
});
