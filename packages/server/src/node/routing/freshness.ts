// Enforces a read's staleness bound, the request parameter `max-staleness`.

import { MeridianError } from '@meridian/core/base/errors';
import type { RequestOptions } from '../service/request.ts';

/** Whether a result that is at most `stalenessMs` old meets the request's staleness bound. `null` means unknown, which meets no bound. */
export function isFreshEnough(stalenessMs: number | null, { maxStalenessMs }: RequestOptions): boolean {
  return maxStalenessMs === undefined || (stalenessMs !== null && stalenessMs <= maxStalenessMs);
}

export function tooStale(stalenessMs: number | null, { maxStalenessMs }: RequestOptions): MeridianError {
  const stalenessText =
    stalenessMs === null ? 'The staleness of the replica is unknown' : `The result could be ${stalenessMs} ms stale`;
  return new MeridianError(
    'TOO_STALE',
    `${stalenessText}, and at most ${maxStalenessMs} ms are allowed. Staleness is measured from the other replicas' last progress reports, which arrive about once per second while all are reachable. Try again later, or raise "max-staleness".`,
    stalenessMs === null ? {} : { stalenessMs },
  );
}

/**
 * Rejects a staleness bound at the levels `quorum` and `strong` of an eventual namespace. A read from a majority cannot guarantee
 * any bound, because the majority may lack writes that were made at lower levels, however old those writes are.
 * @throws INVALID_PARAMETER
 */
export function rejectMaxStalenessAtQuorum({ level, maxStalenessMs }: RequestOptions): void {
  if (maxStalenessMs === undefined || level === 'eventual' || level === 'session') return;
  throw new MeridianError(
    'INVALID_PARAMETER',
    `In an eventual namespace, "max-staleness" works only with the consistency levels eventual and session, not with ${level}.`,
    { parameter: 'max-staleness' },
  );
}
