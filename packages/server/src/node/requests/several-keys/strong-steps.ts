import { TRANSACTION_KEYS_MAX, TRANSACTION_NAME_BYTES_MAX } from '@meridian/core/coordination/transactions/transaction';
import { MeridianError } from '@meridian/core/wire/errors';
import { utf8BytesOf } from '@meridian/core/wire/texts';
import type { Random } from '../../../ports/random.ts';
import type { NodeContext } from '../../context.ts';
import type { ReadAnswer } from '../../service/key-values.ts';
import { type KeyUpdated, NotOneStep } from '../../service/several-keys.ts';
import type {
  AskedTransaction,
  TransactionAnswer,
  TransactionOperation,
  TransactionService,
} from '../../service/transactions.ts';
import { wholeChangeOf } from '../whole-change.ts';
import type { Attempts, FoundKeys, Step, StepsOfMode } from './steps.ts';

const IDEMPOTENCY_KEY_LENGTH = 26;

/** In a strong namespace, each read and each commit of a step is a transaction. */
export class StrongSteps implements StepsOfMode {
  readonly #context: NodeContext;
  readonly #transactions: TransactionService;
  readonly #random: Random;

  constructor(context: NodeContext, transactions: TransactionService, random: Random) {
    this.#context = context;
    this.#transactions = transactions;
    this.#random = random;
  }

  ensurePossible({ keys }: Step): void {
    const fits =
      keys.length <= TRANSACTION_KEYS_MAX &&
      keys.reduce((sum, key) => sum + utf8BytesOf(key).length, 0) <= TRANSACTION_NAME_BYTES_MAX;
    if (fits) return;
    throw new NotOneStep(
      'size',
      `In a strong namespace, one step may use at most ${TRANSACTION_KEYS_MAX} keys, whose names have at most ${TRANSACTION_NAME_BYTES_MAX} bytes together. Nothing was done.`,
    );
  }

  async get(step: Step): Promise<readonly ReadAnswer[]> {
    return (await this.#run(step, { operations: readsOf(step.keys) })).results;
  }

  async commit(step: Step, found: FoundKeys, writes: readonly KeyUpdated[]): Promise<readonly boolean[]> {
    const { results } = await this.#run(step, { operations: this.#operationsOf(step, found, writes) });
    return results.slice(found.size).map(({ existed }) => existed);
  }

  /**
   * The first attempt has no idempotency key, which saves storing a receipt. Retries have one, because only a transaction with an
   * idempotency key can get a turn on contended keys. Without turns, a distant region would lose every conflict.
   */
  attempts(step: Step, read: readonly string[]): Attempts {
    let idempotencyKey: string | undefined;
    let hasTurn = false;
    const run = (asked: AskedTransaction): Promise<TransactionAnswer> => this.#run(step, asked, idempotencyKey);
    let isFirst = true;
    return {
      read: async () => {
        if (!isFirst) idempotencyKey ??= this.#random.id(IDEMPOTENCY_KEY_LENGTH);
        isFirst = false;
        const answer = await run({ operations: readsOf(read), forUpdate: true });
        hasTurn = answer.hasTurn;
        return answer.results;
      },
      commit: async (found, writes) => {
        const operations = this.#operationsOf(step, found, writes);
        if (writes.length > 0) await run({ operations });
        // With nothing to write, the checks are sent only to end the turn early. A failure is harmless, because the turn soon times out.
        else if (hasTurn) run({ operations }).catch(() => undefined);
      },
    };
  }

  #operationsOf({ namespace }: Step, found: FoundKeys, writes: readonly KeyUpdated[]): readonly TransactionOperation[] {
    const checks = [...found].map(
      ([key, { head, values }]): TransactionOperation => ({
        key,
        action: 'check',
        context: head.context,
        // Check for existence too: a value keeps its version when it expires, so the context alone would not detect an expiry.
        conditions: values.length > 0 ? { ifMatch: '*' } : { ifNoneMatch: '*' },
      }),
    );
    const changes = writes.map((write): TransactionOperation => {
      const { key } = write;
      return { key, action: wholeChangeOf(this.#context, { namespace, key, found: found.get(key)?.values[0] }, write) };
    });
    return [...checks, ...changes];
  }

  async #run(
    { namespace, options }: Step,
    asked: AskedTransaction,
    idempotencyKey?: string,
  ): Promise<TransactionAnswer> {
    try {
      return await this.#transactions.run(namespace.name, asked, { ...options, conditions: { idempotencyKey } });
    } catch (error) {
      const isTooLarge = error instanceof MeridianError && error.code === 'VALUE_TOO_LARGE';
      throw isTooLarge ? new NotOneStep('size', error.message) : error;
    }
  }
}

function readsOf(keys: readonly string[]): readonly TransactionOperation[] {
  return keys.map((key) => ({ key, action: 'get' }));
}
