import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import { describe, expect, it } from 'vitest';
import type { Clock } from '../../ports/clock.ts';
import { StoreFailedError, StoreFullError } from '../../ports/store.ts';
import { withMetadataEntry } from '../amendments.ts';
import type { SharedState, TransactionDecision } from './shared-database.ts';
import { DatabaseTransactionQueue } from './transaction-queue.ts';

const MIB = 1024 * 1024;
/** Far more keys than may wait. */
const TOO_MANY = 50_000;
/** Requests of one key that fit into a transaction. */
const FULL_TRANSACTION = 512;
const TIMEOUT_MS = 5_000;

const keyOf = (at: number): RecordKey => `shop.1\0${at}` as RecordKey;
const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

class ManualClock implements Clock {
  #nowMs = 0;
  #timers: { readonly atMs: number; readonly fire: () => void }[] = [];

  wallMs(): number {
    return this.#nowMs;
  }

  monotonicMs(): number {
    return this.#nowMs;
  }

  timer(delayMs: number, fire: () => void): () => void {
    const timer = { atMs: this.#nowMs + delayMs, fire };
    this.#timers.push(timer);
    return () => {
      this.#timers = this.#timers.filter((other) => other !== timer);
    };
  }

  soon(fire: () => void): void {
    queueMicrotask(fire);
  }

  async pass(byMs: number): Promise<void> {
    this.#nowMs += byMs;
    const due = this.#timers.filter(({ atMs }) => atMs <= this.#nowMs);
    this.#timers = this.#timers.filter((timer) => !due.includes(timer));
    for (const { fire } of due) fire();
    await settled();
  }
}

interface HeldTransaction {
  readonly keys: readonly RecordKey[];
  readonly decide: TransactionDecision;
  readonly end: (of: SharedState | Error) => void;
}

/** A database that responds to a transaction when the test says so. Each key has a record of `recordBytes`. */
class HeldDatabase {
  recordBytes = 0;
  readonly sizes: number[] = [];
  #state: SharedState = {
    id: 'eu-1.0123456789abcdef' as StoreId,
    sequence: 0 as Sequence,
    positions: new Map(),
    notes: new Map(),
    version: 0,
    transaction: 'none',
  };
  #transaction: HeldTransaction | undefined;

  get isAsked(): boolean {
    return this.#transaction !== undefined;
  }

  get bytesRead(): number {
    return (this.sizes.at(-1) ?? 0) * this.recordBytes;
  }

  transact(keys: readonly RecordKey[], decide: TransactionDecision): Promise<SharedState> {
    expect(this.#transaction).toBeUndefined();
    this.sizes.push(keys.length);
    return new Promise((resolve, reject) => {
      const end = (of: SharedState | Error): void => {
        this.#transaction = undefined;
        if (of instanceof Error) reject(of);
        else resolve(of);
      };
      this.#transaction = { keys, decide, end };
    });
  }

  async answer(): Promise<void> {
    const { keys, decide, end } = this.#transaction as HeldTransaction;
    const record = new Uint8Array(this.recordBytes);
    const asked = new Set(keys);
    const read = (key: RecordKey) =>
      asked.has(key) && this.recordBytes > 0 ? { sequence: 1 as Sequence, record } : undefined;
    try {
      const changes = decide({ state: { ...this.#state, hasKnownTransaction: true }, read });
      if (changes) this.#state = { ...this.#state, ...changes.after, version: this.#state.version + 1 };
      end(this.#state);
    } catch (error) {
      end(error as Error);
    }
    await settled();
  }

  async fail(failure: Error): Promise<void> {
    this.#transaction?.end(failure);
    await settled();
  }
}

function setting() {
  const clock = new ManualClock();
  const database = new HeldDatabase();
  const heard = { id: 'eu-1.0123456789abcdef' as StoreId, version: 0, transaction: 'none' };
  const latestTransaction = () => heard;
  const checkForLossWithOtherNodes = () => Promise.resolve();
  const queue = new DatabaseTransactionQueue({
    database,
    clock,
    latestTransaction,
    checkForLossWithOtherNodes,
    checkLockedState: () => true,
    onTransactionDurable: () => undefined,
  });
  const outcomes = { made: 0, failures: [] as unknown[] };
  const watch = (promise: Promise<unknown>): void =>
    void promise.then(
      () => {
        outcomes.made += 1;
      },
      (failure: unknown) => outcomes.failures.push(failure),
    );
  /**
   * `count` updates, of `each` keys that follow those of the one before, and begin again after `distinct`; each gets a
   * record of `bytes`.
   */
  const put = (count: number, more: { each?: number; bytes?: number; distinct?: number } = {}): void => {
    const { each = 1, bytes = 0, distinct = count * each } = more;
    const record = new Uint8Array(bytes);
    for (let at = 0; at < count; at++) {
      const keys = Array.from({ length: each }, (_, index) => keyOf((at * each + index) % distinct));
      const writes = bytes > 0 ? keys.map((key) => ({ key, record })) : [];
      watch(queue.update(keys, () => ({ writes, result: undefined })));
    }
  };
  const note = (): void => watch(queue.amend(withMetadataEntry('layout', 'one')));
  const claim = (): void =>
    watch(
      queue.update([], () => {
        const position = { cursor: 1 as Sequence, applied: 1 as Sequence, isFilled: true };
        return { writes: [], positions: new Map([['us-1.0' as StoreId, position]]), result: undefined };
      }),
    );
  /** Completes transactions until nothing waits. */
  const drain = async (): Promise<void> => {
    await clock.pass(1);
    while (database.isAsked) {
      await database.answer();
      await clock.pass(1);
    }
  };
  /** Completes `transactions` transactions with records of `bytes`: by default until they do not grow any more. */
  const warm = async (bytes: number, transactions = 20): Promise<void> => {
    database.recordBytes = bytes;
    for (let transaction = 0; transaction < transactions; transaction++) {
      put(FULL_TRANSACTION);
      await drain();
    }
  };
  /** How many keys the next transaction takes if enough are waiting. */
  const nextSize = async (): Promise<number> => {
    put(2 * FULL_TRANSACTION);
    await clock.pass(1);
    const size = database.sizes.at(-1) as number;
    await drain();
    return size;
  };
  return { clock, database, queue, heard, outcomes, put, note, claim, drain, warm, nextSize };
}

describe('transactions while the database is unavailable', () => {
  it('fail together with everything that waits, which was certainly not written', async () => {
    const { clock, database, outcomes, put, note } = setting();
    put(3);
    await settled();
    put(2_000);
    note();
    await clock.pass(TIMEOUT_MS);
    expect(outcomes.failures).toEqual([]);
    await database.fail(new StoreFailedError('the outcome is not known', { isDoubtful: true }));
    const doubtful = outcomes.failures.map((failure) => (failure as StoreFailedError).isDoubtful);
    expect(doubtful).toEqual([true, true, true, ...Array(2_001).fill(false)]);
    for (const failure of outcomes.failures) expect(failure).toBeInstanceOf(StoreFailedError);
    expect([database.isAsked, database.sizes]).toEqual([false, [3]]);
  });

  it('are tried again for later updates, and succeed once the database is back', async () => {
    const { clock, database, outcomes, put, drain } = setting();
    put(1);
    await clock.pass(TIMEOUT_MS);
    await database.fail(new StoreFailedError('away'));
    put(600);
    await drain();
    expect([outcomes.failures.length, outcomes.made]).toEqual([1, 600]);
  });

  it.each([
    ['is rejected at once', 5, new StoreFailedError('a check constraint')],
    ['finds the disk full, however long it takes', TIMEOUT_MS, new StoreFullError('full')],
    ['holds a decision that cannot be made', TIMEOUT_MS, new TypeError('a fault')],
  ])('do not fail the updates that wait if one %s', async (_what, tookMs, failure) => {
    const { clock, database, outcomes, put, drain } = setting();
    put(3);
    await settled();
    put(5);
    await clock.pass(tookMs);
    await database.fail(failure);
    await drain();
    expect([outcomes.failures, outcomes.made]).toEqual([Array(3).fill(failure), 5]);
  });

  it('all end with the current one if the queue is closed', async () => {
    const { database, queue, outcomes, put } = setting();
    put(3);
    await settled();
    put(2_000);
    let isClosed = false;
    void queue.close().then(() => {
      isClosed = true;
    });
    await settled();
    expect(isClosed).toBe(false);
    await database.fail(new StoreFailedError('refused'));
    expect([isClosed, database.isAsked, outcomes.failures.length]).toEqual([true, false, 2_003]);
  });
});

describe('a transaction that finds less than its node knows by now', () => {
  it('decides nothing, and is repeated with the same updates in the same order', async () => {
    const { clock, database, queue, heard } = setting();
    const decided: string[] = [];
    const ask = (name: string): Promise<void> =>
      queue.update([keyOf(0)], () => {
        decided.push(name);
        return { writes: [], result: undefined };
      });
    const asked = [ask('first'), ask('second')];
    await clock.pass(1);
    heard.transaction = 'of another node';
    await database.answer();
    asked.push(ask('third'));
    await clock.pass(1);
    expect([database.isAsked, decided]).toEqual([true, []]);
    heard.transaction = 'none';
    await database.answer();
    await clock.pass(1);
    await database.answer();
    await Promise.all(asked);
    expect(decided).toEqual(['first', 'second', 'third']);
    await queue.close();
  });
});

describe('clients that write again once they get a response', () => {
  /** The sizes of the first transactions while so many clients write without a pause. */
  const sizesOf = async (clients: number, transactions: number): Promise<readonly number[]> => {
    const { clock, database, queue } = setting();
    // The limit of keys to read grows with each transaction.
    for (let transaction = 0; transaction < 6; transaction++) {
      void queue.update(
        Array.from({ length: 100 }, (_, at) => keyOf(at)),
        () => ({ writes: [], result: undefined }),
      );
      await clock.pass(1);
      await database.answer();
    }
    database.sizes.length = 0;
    const client = async (key: RecordKey): Promise<void> => {
      for (;;) await queue.update([key], () => ({ writes: [], result: undefined }));
    };
    for (let at = 0; at < clients; at++) void client(keyOf(at));
    await clock.pass(1);
    while (database.sizes.length < transactions) {
      await database.answer();
      if (!database.isAsked) await clock.pass(1);
    }
    return database.sizes.slice(0, transactions);
  };

  it.each([1, 7, 39])('share one transaction while they are few: %i', async (clients) => {
    expect((await sizesOf(clients, 5)).slice(1)).toEqual(Array(4).fill(clients));
  });

  it.each([40, 64, 200])('are divided between two transactions if they are many: %i', async (clients) => {
    expect((await sizesOf(clients, 5)).slice(1)).toEqual(Array(4).fill(clients / 2));
  });
});

describe('a queue that is closed', () => {
  it('still writes what waits if the database responds', async () => {
    const { queue, outcomes, put, drain } = setting();
    put(2_000);
    const closed = queue.close();
    await drain();
    await closed;
    expect(outcomes).toEqual({ made: 2_000, failures: [] });
  });
});

describe('a queue that grows while a transaction hangs', () => {
  it('rejects at once what exceeds its limit, and says that nothing was written', { tags: 'ci' }, async () => {
    const { outcomes, put, drain } = setting();
    put(TOO_MANY);
    await settled();
    const rejected = outcomes.failures.length;
    expect(rejected).toBeGreaterThan(10_000);
    for (const failure of outcomes.failures) {
      expect(failure).toBeInstanceOf(StoreFailedError);
      expect((failure as StoreFailedError).isDoubtful).toBe(false);
    }
    await drain();
    expect([outcomes.failures.length, outcomes.made]).toEqual([rejected, TOO_MANY - rejected]);
  });

  it('has room for all writes that a node accepts', async () => {
    const { outcomes, put } = setting();
    put(20_000);
    await settled();
    expect(outcomes.failures).toEqual([]);
  });

  it('counts keys: it has room for fewer requests with many keys', async () => {
    const { outcomes, put } = setting();
    put(1_000, { each: 255 });
    await settled();
    expect(outcomes.failures.length).toBeGreaterThan(700);
  });

  it('still accepts metadata entries, ids and positions', { tags: 'ci' }, async () => {
    const { outcomes, put, note, claim, drain } = setting();
    put(TOO_MANY);
    await settled();
    // In the room that the current transaction has freed.
    put(FULL_TRANSACTION);
    await settled();
    const rejected = outcomes.failures.length;
    expect(rejected).toBeGreaterThan(0);
    note();
    claim();
    await drain();
    expect([outcomes.failures.length, outcomes.made]).toEqual([rejected, TOO_MANY + FULL_TRANSACTION - rejected + 2]);
  });

  it('has its whole room again after writes were divided into large transactions or failed', {
    tags: 'ci',
  }, async () => {
    const { clock, database, outcomes, put, drain } = setting();
    put(TOO_MANY);
    await settled();
    const rejected = outcomes.failures.length;
    expect(rejected).toBeGreaterThan(0);
    await clock.pass(TIMEOUT_MS);
    await database.fail(new StoreFailedError('away'));
    // Each transaction has room for one of these, and puts the others back.
    put(20, { bytes: 5 * MIB });
    await drain();
    outcomes.failures = [];
    put(TOO_MANY);
    await settled();
    expect(outcomes.failures).toHaveLength(rejected);
  });
});

describe('the size of a transaction', () => {
  it('is the maximum if records are small', async () => {
    const { warm, nextSize } = setting();
    await warm(16 * 1024);
    expect(await nextSize()).toBe(FULL_TRANSACTION);
  });

  it('reaches the maximum within a few transactions', async () => {
    const { database, put, drain } = setting();
    database.recordBytes = 200;
    put(3 * FULL_TRANSACTION);
    await drain();
    expect(database.sizes.length).toBeLessThanOrEqual(9);
    expect(Math.max(...database.sizes)).toBe(FULL_TRANSACTION);
  });

  it('is the maximum from the start if all updates have the same few keys', async () => {
    const { database, outcomes, put } = setting();
    put(2 * FULL_TRANSACTION, { distinct: 10 });
    await settled();
    expect(database.sizes).toEqual([10]);
    await database.answer();
    expect(outcomes.made).toBe(FULL_TRANSACTION);
  });

  it('is limited from the start, before the size of records is known', async () => {
    const { database, put } = setting();
    database.recordBytes = 8 * MIB;
    put(FULL_TRANSACTION);
    await settled();
    expect(database.bytesRead).toBeLessThanOrEqual(256 * MIB);
  });

  it('drops at once after a transaction that read many bytes, and grows again with small records', async () => {
    const { database, put, drain, warm, nextSize } = setting();
    await warm(200);
    database.recordBytes = 8 * MIB;
    put(1);
    await drain();
    database.sizes.length = 0;
    database.recordBytes = 200;
    put(3 * FULL_TRANSACTION);
    await drain();
    expect(database.sizes.slice(0, 4)).toEqual([4, 8, 16, 32]);
    expect(await nextSize()).toBe(FULL_TRANSACTION);
  });

  it('stays below its limit of bytes while records are large', async () => {
    const { database, put, drain, warm } = setting();
    await warm(8 * MIB, 1);
    database.sizes.length = 0;
    put(100);
    await drain();
    expect(database.sizes).toEqual(Array(25).fill(4));
  });

  it('hardly changes for one large record among many small ones', async () => {
    const { database, put, drain, warm, nextSize } = setting();
    await warm(200);
    database.recordBytes = (8 * MIB) / 256;
    put(256);
    await drain();
    expect(await nextSize()).toBe(FULL_TRANSACTION);
  });

  it('takes into account that written records will be read', async () => {
    const { database, put, drain, warm, nextSize } = setting();
    await warm(0);
    database.sizes.length = 0;
    put(2 * FULL_TRANSACTION, { bytes: 5 * MIB });
    await drain();
    expect(database.sizes.slice(0, 2)).toEqual([FULL_TRANSACTION, 6]);
    expect(await nextSize()).toBe(6);
  });

  it('is at least one request, however many keys it has', async () => {
    const { database, outcomes, put, drain, warm } = setting();
    await warm(8 * MIB, 1);
    database.sizes.length = 0;
    put(3, { each: 100 });
    await drain();
    expect(database.sizes).toEqual([100, 100, 100]);
    expect(outcomes.failures).toEqual([]);
  });

  it('is halved after a failure, because the result may have been too large', async () => {
    const { clock, database, put, warm, nextSize } = setting();
    await warm(200);
    for (let transaction = 0; transaction < 2; transaction++) {
      put(FULL_TRANSACTION);
      await clock.pass(TIMEOUT_MS);
      await database.fail(new StoreFailedError('no response in time'));
    }
    expect(await nextSize()).toBeLessThanOrEqual(FULL_TRANSACTION / 2);
  });
});
