import type { Receipt } from '@meridian/client/api/types';
import { CommandFailure, EXIT } from '../exit-codes.ts';

/**
 * Call this after the output of a listing, which is the only way to save the remaining keys.
 * @throws CommandFailure if the listing may lack keys
 */
export function ensureNoKeyIsMissing(receipts: readonly Receipt[]): void {
  if (receipts.some(({ mayMissKeys }) => mayMissKeys))
    throw new CommandFailure(
      EXIT.failed,
      'The output has the remaining keys, but may lack others: all their replicas have lost rows. "meridian status" names the stores. A refill cannot bring those keys back, only a backup can.',
    );
}
