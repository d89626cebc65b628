import { setTimeout as sleep } from 'node:timers/promises';
import type { Receipt } from '@meridian/client/api/types';
import { COMPLETE_LISTING_STALENESS_MS_MAX } from '@meridian/core/base/request-limits';
import type { ClientFlags } from '../connection/client.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';

/** A stale page is read again for a while, because a node lags briefly after its start, or after a burst of writes. */
const [RETRIES_MAX, PAUSE_MS] = [6, 500];

/**
 * Returns the result of a listing that has the acknowledged writes of all replicas, or of any listing if the operator has
 * chosen a consistency level.
 * @param consequence completes "The node lags, so ...", and ends with the advice to repeat the command
 * @param newerWritesMs the age up to which writes do not matter, because they were made after the command began
 * @throws CommandFailure if the node keeps lagging
 */
export async function withoutLag<Result>(
  { consistency }: Pick<ClientFlags, 'consistency'>,
  consequence: string,
  list: () => Promise<{ readonly result: Result; readonly receipt: Receipt | undefined }>,
  newerWritesMs = 0,
): Promise<Result> {
  for (let retries = 0; retries <= RETRIES_MAX; retries++) {
    if (retries > 0) await sleep(PAUSE_MS);
    const { result, receipt } = await list();
    if (consistency !== undefined || !isStale(receipt, COMPLETE_LISTING_STALENESS_MS_MAX + newerWritesMs))
      return result;
  }
  throw new CommandFailure(
    EXIT.failed,
    `The node is cut off from other regions or stores, or lags behind them, so ${consequence} when "meridian status --check" passes. Or add --consistency quorum for what a majority has, or --consistency eventual for what this region has.`,
  );
}

/** If all replicas have lost rows (`mayMissKeys`), no later listing has more, so a command handles the rest before it fails. */
function isStale(receipt: Receipt | undefined, stalenessMsMax: number): boolean {
  if (!receipt || receipt.mayMissKeys) return false;
  return receipt.stalenessMs === null || receipt.stalenessMs > stalenessMsMax;
}
