import type { KeyOperationResult } from '../service/key-values.ts';
import type { RequestOptions } from '../service/request.ts';
import type { RequestedTransaction, TransactionResult, TransactionService } from '../service/transactions.ts';
import { checkTransactionLimits } from './strong-transactions.ts';
import type { Writes } from './write.ts';

/**
 * Runs a client's multi-key transaction in the namespace `name`: checks its size limits, and commits it through
 * `write.ts`. The result's `isRepeat` says that an earlier attempt had already been applied.
 */
export class Transactions implements TransactionService {
  readonly #writes: Writes;

  constructor(writes: Writes) {
    this.#writes = writes;
  }

  async run(
    name: string,
    { operations, forUpdate }: RequestedTransaction,
    options: RequestOptions,
  ): Promise<TransactionResult> {
    checkTransactionLimits(operations);
    const committed = await this.#writes.commit(name, { kind: 'transaction', operations, forUpdate }, options);
    const { outcomes, isRepeat = false, hasReservation = false, isOptimistic = false } = committed;
    return { results: outcomes as readonly KeyOperationResult[], isRepeat, hasReservation, isOptimistic };
  }
}
