import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { expect, it } from 'vitest';
import { manualClock, stub } from '../store/context.testing.ts';
import { CommitPreparer } from './preparer.ts';

const PENDING = { pendingRejection: { code: 'INVALID_BODY' } };

it.each([
  ['fails at once', {}, { code: 'INVALID_BODY' }],
  ['fails at once on its first attempt', { writeId: { isRetry: false } }, { code: 'INVALID_BODY' }],
  ['may still get its earlier result as a retry', { writeId: { isRetry: true } }, PENDING],
  ['may still get its earlier result by its idempotency key', { conditions: { idempotencyKey: 'i' } }, PENDING],
])('a put whose expiry time has passed %s', async (_name, request, expected) => {
  const preparer = new CommitPreparer(
    stub({ clusterClock: manualClock(9), valueCompressor: { compress: (value) => value } }),
    stub({ decodeContext: () => undefined }),
    stub({}),
  );
  const operations = [{ key: 'k', action: { kind: 'put', value: { expiresAtMs: 1 } } }];
  const [prepared] = await preparer.prepareAll(
    stub({ id: 'n.1', mode: 'strong' }),
    stub({ kind: 'each', operations }),
    EMPTY_VECTOR,
    stub(request),
  );
  expect(prepared).toMatchObject(expected);
});
