import { MeridianError } from '@meridian/core/base/errors';
import type { Edit } from '@meridian/core/record/edits/edit';
import type { Mutation } from '@meridian/core/record/mutation';
import type { KeyOperation, KeyOperationResult, KeyReadResult } from '../service/key-values.ts';
import type { Outcome } from '../service/outcome.ts';
import type { KeyWrite } from '../store/writes/next-record.ts';

/** What a client asks of some keys of one namespace. `write.ts` carries it out. */
export interface ClientCommit {
  /**
   * - `each`: changes of different keys, which succeed or fail separately.
   * - `step`: operations on different keys, which take effect together or not at all (`service/several-keys.ts`).
   * - `transaction`: the same in a strong namespace only, where a key may come several times (`service/transactions.ts`).
   */
  readonly kind: 'each' | 'step' | 'transaction';
  /** What a read-modify-write has found. Nothing is written unless each of these keys is still as it was. */
  readonly checks?: ReadonlyMap<string, KeyReadResult> | undefined;
  readonly operations: readonly CommitOperation[];
  /** See `AskedTransaction.forUpdate`. */
  readonly forUpdate?: boolean | undefined;
}

export interface CommitOperation extends KeyOperation {
  /** Edits that follow the action at once. Only a key with a check can have them. */
  readonly edits?: readonly Edit[] | undefined;
}

/** An operation as the replicas get it. Without a change, it only reads or checks its key. */
export interface PreparedOperation extends KeyWrite<Mutation | undefined> {
  /** The operation before its value was compressed, by which a retried request is recognized. */
  readonly asked: KeyOperation;
  /**
   * Set if the value's time of expiry has passed, or the quota is full. A request with an idempotency key may be a retry, which must still
   * get its first answer. So the error is held back, and thrown if the request turns out to be new.
   */
  refusal: MeridianError | undefined;
}

export interface CommitResult {
  readonly outcomes: readonly Outcome<KeyOperationResult>[];
  /** Set if all operations have failed together. */
  readonly failure?: Error | undefined;
  /** See `TransactionAnswer`. */
  readonly isRepeat?: boolean | undefined;
  readonly hasTurn?: boolean | undefined;
  readonly isGuess?: boolean | undefined;
}

/** Whether a commit was refused for what it would write, which other values might have changed. An outage or overload refuses any commit. */
export function isRejection(error: unknown): boolean {
  return error instanceof MeridianError && (error.status < 429 || error.status === 507);
}
