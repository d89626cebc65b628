// Automatic batches, which the client assembles from separate calls. Each result must contain what the
// response to the separate call would have contained.

import { invalidBody, MeridianError } from '@meridian/core/base/errors';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import type { RequestOptions } from '../../../node/service/request.ts';
import { type BatchContext, performAll } from './batch-operations.ts';
import { failed, type Result } from './batch-results.ts';
import type { SentOperation } from './operations.ts';

/** Unfinished reads are abandoned once some reads of their batch have finished, and no further read has finished for this long. */
const STALLED_MS = 50;

/**
 * Rejects an automatic batch in two cases. In a strong namespace, each call needs its own write id and retries.
 * And if this region has no replica, a batch of reads would take several round trips to another region, because it
 * runs only a few reads concurrently until their sizes are known.
 * @throws INVALID_BODY
 */
export function checkAutomatic({ mode, placement }: Namespace, region: string, isReadOnly: boolean): void {
  if (mode === 'strong') throw invalidBody('"automatic" needs an eventual namespace. Nothing was done.');
  if (isReadOnly && placement !== 'all' && !(Object.hasOwn(placement, region) && placement[region]))
    throw invalidBody('"automatic" reads need a replica in this region. Send each read as a separate request.');
}

/** Like `performAll`, but the read of a slow key does not delay the others. That read gets status 408, and the client retries it. */
export async function performReads(
  batch: BatchContext,
  operations: readonly SentOperation[],
  options: RequestOptions,
): Promise<readonly Result[]> {
  const results = new Array<Result>(operations.length);
  const stalled = Promise.withResolvers<void>();
  let endedBefore = 0;
  const timer = setInterval(() => {
    const ended = results.filter(Boolean).length;
    if (ended > 0 && ended === endedBefore) stalled.resolve();
    endedBefore = ended;
  }, STALLED_MS);
  await Promise.race([performAll(batch, operations, options, results), stalled.promise]).finally(() =>
    clearInterval(timer),
  );
  batch.reads.close();
  return operations.map(({ key }, at) => results[at] ?? failed(batch.http, unfinished(key), options));
}

function unfinished(key: string): MeridianError {
  return new MeridianError('REQUEST_TIMEOUT', 'This read took longer than the others of its batch. Send it again.', {
    key,
  });
}
