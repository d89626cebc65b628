import { type Coroutine, toCoroutine } from '@meridian/core/base/coroutine';
import type { MeridianError } from '@meridian/core/base/errors';
import type { Verb } from '@meridian/core/cluster/access/grants';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import type { Edit } from '@meridian/core/record/edits/edit';
import { addedBytesMax } from '@meridian/core/record/edits/edit-value';
import type {
  KeyReadResult,
  KeyWriteResult,
  PutValue,
  ResultHead,
  Updater,
  UpdaterDecision,
} from '../node/service/key-values.ts';
import type { NonAtomicCount } from '../node/service/namespaces.ts';
import { type Outcome, unwrapOutcome } from '../node/service/outcome.ts';
import type { RequestOptions } from '../node/service/request.ts';
import type { Service } from '../node/service/service.ts';
import type { StepOperation } from '../node/service/several-keys.ts';
import type { Budget, Reserve } from './budget.ts';
import { WorkingCopy } from './execution/working-copy.ts';
import type { FrontEnd } from './front-end.ts';
import { hasCode, RedisError } from './protocol/replies.ts';

/** Operates on a key's in-memory working copy. Potentially long work is a coroutine, so that it can yield. */
export type OnCopy<Result> = (copy: WorkingCopy, head: ResultHead) => Result | Coroutine<Result>;

/** The fields of a hash take about this many times the memory of its stored form. */
const DECODED_FIELDS_FACTOR = 8;
/** A string that a command builds is in memory four times: as text, as bytes, in the compression thread, and in its record. */
const COPIES_PER_BUILT_STRING = 4;
const DISCONNECTED_ERROR = new RedisError(
  'ERR The command was aborted, because the client has disconnected. Reconnect to continue.',
);

/**
 * One Redis client's access to the keys of one namespace. Commands reach the node only through this class.
 * Work on values runs inside `budget.withMemory`, and calls `reserve` with the bytes that it needs. If they are not
 * available, `reserve` throws, and the work is rerun once they are.
 */
export class Keyspace {
  readonly frontEnd: FrontEnd;
  /** The connection's share of memory and of event loop time. */
  readonly budget: Budget;
  readonly service: Service;
  readonly options: RequestOptions;
  readonly #name: string;
  /** The namespace of database 0. */
  readonly #user: string;
  #seemsStrong: boolean | undefined;

  constructor(
    frontEnd: FrontEnd,
    budget: Budget,
    service: Service,
    name: string,
    options: RequestOptions,
    user = name,
  ) {
    this.#user = user;
    this.frontEnd = frontEnd;
    this.budget = budget;
    this.service = service;
    this.#name = name;
    this.options = options;
  }

  /**
   * The name for calls of the service. A numbered database is checked at each use, because clients continue after a
   * failed `SELECT`, and because another namespace can take the name while the connection is open.
   * @throws NAMESPACE_NOT_FOUND, NAMESPACE_CONFLICT, FORBIDDEN
   */
  get name(): string {
    if (this.#name !== this.#user) this.service.namespaces.checkDatabase(this.#name, this.options);
    return this.#name;
  }

  /** By the cluster's clock. */
  nowMs(): number {
    return Math.floor(this.frontEnd.clock.wallMs());
  }

  async namespace(): Promise<Namespace> {
    return this.service.namespaces.find(this.name, this.options);
  }

  /** Whether the namespace is strong. May be stale, so use it only to choose the faster of two correct strategies. */
  get seemsStrong(): boolean {
    this.#seemsStrong ??= this.service.namespaces
      .all()
      .some(({ name, mode }) => name === this.#name && mode === 'strong');
    return this.#seemsStrong;
  }

  /** @throws RedisError if the client has disconnected */
  ensureConnected(): void {
    if (this.budget.isConnectionClosed) throw DISCONNECTED_ERROR;
  }

  /** The name under which this client's `SCAN` cursors are counted in the node's cache. */
  get cacheOwner(): string {
    return `${this.#name} ${this.service.client?.name ?? ''}`;
  }

  /**
   * Checks a permission before the first call of a command that makes several calls.
   * @throws FORBIDDEN
   */
  checkAhead(verb: Verb, key: string): void {
    this.service.checkAhead({ verb, namespace: this.name, key }, this.options);
  }

  /**
   * Runs a command that cannot be atomic because of `obstacle`.
   * @throws `obstacle` if the namespace does not allow non-atomic commands
   */
  async runNonAtomic<Result>(
    command: NonAtomicCount['command'],
    obstacle: unknown,
    run: () => Result | Promise<Result>,
  ): Promise<Result> {
    await this.service.namespaces.permitNonAtomic(this.name, command, obstacle, this.#user, this.options);
    return run();
  }

  /** Reads the winning value of a key. `use` must not retain more of the value than it returns. */
  get<Result>(key: string, use: (readResult: KeyReadResult) => Result): Result | Promise<Result> {
    return this.budget.withMemory((reserve) => {
      this.ensureConnected();
      const readResult = this.#read(key, reserve);
      return readResult instanceof Promise ? readResult.then(use) : use(readResult);
    });
  }

  #read(key: string, reserve: Reserve): KeyReadResult | Promise<KeyReadResult> {
    return this.#reserveMemoryAfterRead(
      this.service.keyValues.get(this.name, key, this.#readOptions(reserve)),
      reserve,
    );
  }

  /**
   * The options are listed one by one, because a spread would cost a tenth of the time of a read. `isRetriedInParts`
   * keeps a rejection out of the metrics, because the caller retries in smaller parts.
   */
  #readOptions(onDecompress: Reserve, isRetriedInParts = false): RequestOptions {
    const { requestId, address, level, isDefaultLevel, timeoutMs, isOrderedWithUpdates, lastWrites } = this.options;
    const scheduleDecode = this.#inWorkQueue;
    return {
      requestId,
      address,
      level,
      isDefaultLevel,
      timeoutMs,
      isOrderedWithUpdates,
      lastWrites,
      acceptsFields: true,
      onDecompress,
      scheduleDecode,
      isRetriedInParts,
    };
  }

  readonly #inWorkQueue: RequestOptions['scheduleDecode'] = (work) => this.budget.queue.call(work);

  #reserveMemoryAfterRead(
    readResult: KeyReadResult | Promise<KeyReadResult>,
    reserve: Reserve,
  ): KeyReadResult | Promise<KeyReadResult> {
    return readResult instanceof Promise
      ? readResult.then((result) => this.#reserveMemoryFor(result, reserve))
      : this.#reserveMemoryFor(readResult, reserve);
  }

  #reserveMemoryFor(readResult: KeyReadResult, reserve: Reserve): KeyReadResult {
    reserve(this.estimateMemoryBytes(readResult));
    return readResult;
  }

  /** The approximate memory needed to work on a value that was read. */
  estimateMemoryBytes({ values }: KeyReadResult): number {
    const winner = values[0];
    if (typeof winner?.fields !== 'object') return winner?.body.length ?? 0;
    const bytes = winner.fields.storedBytes;
    // The number of entries is limited, so a long value consists mostly of long strings, which do not grow when decoded.
    return Math.max(bytes, Math.min(DECODED_FIELDS_FACTOR * bytes, this.frontEnd.limits.connectionBytesMax));
  }

  /** Creates a working copy of a key. A read-only copy needs no `namespace`, which affects only its writes. */
  createWorkingCopy(found: KeyReadResult | undefined, namespace?: Namespace, nowMs = this.nowMs()): WorkingCopy {
    const seconds = namespace?.defaultTtlSeconds;
    return new WorkingCopy(
      found?.values[0],
      nowMs,
      seconds ? seconds * 1_000 : null,
      this.frontEnd.limits,
      namespace?.conflict === 'lww',
    );
  }

  put(key: string, value: PutValue): Promise<KeyWriteResult> {
    return this.service.keyValues.put(this.name, key, value, undefined, this.options);
  }

  /** Returns `false` if the key has a value. */
  create(key: string, value: PutValue): Promise<boolean> {
    return succeedsUnless(this.service.keyValues.create(this.name, key, value, undefined, this.options), 'KEY_EXISTS');
  }

  /** Returns whether the key had a value. With a `context`, later writes by other clients are kept. */
  async delete(key: string, context?: string): Promise<boolean> {
    const options = context === undefined ? this.options : ({ ...this.options, rejectsOverlap: false } as const);
    return (await this.service.keyValues.delete(this.name, key, context, options)).existed;
  }

  /** Writes distinct keys atomically, and returns for each whether it had a value. */
  async writeAll(operations: readonly StepOperation[]): Promise<readonly boolean[]> {
    const outcomes = await this.service.severalKeys.commit(this.name, operations, this.options);
    return outcomes.map((outcome) => unwrapOutcome(outcome).existed);
  }

  /** Reads a consistent snapshot of several keys. `use` must not retain more of their values than it returns. */
  getAll<Result>(
    keys: readonly string[],
    use: (readResults: readonly KeyReadResult[]) => Result,
  ): Result | Promise<Result> {
    return this.budget.withMemory((reserve) => {
      this.ensureConnected();
      const reserveAndUse = (readResults: readonly KeyReadResult[]): Result => {
        reserve(readResults.reduce((sum, readResult) => sum + this.estimateMemoryBytes(readResult), 0));
        return use(readResults);
      };
      const readResults = this.service.severalKeys.get(this.name, keys, this.#readOptions(reserve, true));
      return readResults instanceof Promise ? readResults.then(reserveAndUse) : reserveAndUse(readResults);
    });
  }

  /** Like `getAll`, for distinct keys of which some may be written. */
  commit<Result>(
    operations: readonly StepOperation[],
    use: (outcomes: readonly Outcome<KeyReadResult>[]) => Result,
  ): Result | Promise<Result> {
    if (operations.every(({ action }) => action === 'get'))
      return this.getAll(
        operations.map(({ key }) => key),
        use,
      );
    const writtenBytes = operations.reduce(
      (sum, { action }) => sum + (action !== 'get' && action.kind === 'put' ? action.value.body.length : 0),
      0,
    );
    return this.budget.withMemory((reserve) => {
      this.ensureConnected();
      reserve(writtenBytes);
      const options = this.#readOptions((readBytes) => reserve(writtenBytes + readBytes), true);
      return this.service.severalKeys.commit(this.name, operations, options).then(use);
    });
  }

  edit(key: string, edit: Edit): Promise<KeyWriteResult> {
    return this.service.keyValues.edit(this.name, key, edit, this.options);
  }

  /** Returns whether the key has a value. */
  touch(key: string, edit: Edit): Promise<boolean> {
    return succeedsUnless(this.edit(key, edit), 'KEY_NOT_FOUND');
  }

  /** Reads a key, for read-only commands. */
  readWorkingCopy<Result>(key: string, onCopy: OnCopy<Result>): Result | Promise<Result> {
    return this.budget.withMemory((reserve) => {
      this.ensureConnected();
      return this.readWithinReservation(key, reserve, onCopy);
    });
  }

  /**
   * Like `readWorkingCopy`, for a caller that already has a `reserve`. The read waits for the client's earlier work.
   */
  readWithinReservation<Result>(key: string, reserve: Reserve, onCopy: OnCopy<Result>): Result | Promise<Result> {
    const { queue } = this.budget;
    const { statistics } = this.frontEnd;
    const read = (): KeyReadResult | Promise<KeyReadResult> => this.#read(key, reserve);
    const copyOf = (readResult: KeyReadResult): WorkingCopy => this.createWorkingCopy(readResult);
    function* use(readResult: KeyReadResult): Coroutine<Result> {
      statistics.countRead(readResult.values.length > 0);
      return yield* toCoroutine(onCopy(copyOf(readResult), readResult.head));
    }
    function* readAndUse(): Coroutine<Result | Promise<Result>> {
      const readResult = read();
      return readResult instanceof Promise
        ? readResult.then((result) => queue.run(use(result)))
        : yield* use(readResult);
    }
    return queue.run(readAndUse());
  }

  /**
   * Lets `onCopy` change a key. The node reads the key, calls `decide` with its value, and writes the
   * result (`node/kv/update.ts`). It calls `decide` again if another write came first.
   * The remaining code only keeps one connection from delaying the others: `reserve` counts its memory, and
   * `queue` interleaves the read (`schedule`) and the command with other clients' work.
   */
  async update<Result>(key: string, onCopy: OnCopy<Result>): Promise<Result> {
    const { queue } = this.budget;
    function* runCommand(copy: WorkingCopy, head: ResultHead, reserve: Reserve): Coroutine<UpdaterDecision<Result>> {
      const result = yield* toCoroutine(onCopy(copy, head));
      reserve(COPIES_PER_BUILT_STRING * copy.builtStringBytes);
      const { mutation, edits } = yield* copy.computeWrites();
      reserve(writtenBytesOf({ mutation, edits }));
      return { result, mutation, edits };
    }
    return this.budget.withMemory((reserve) => {
      const updater: Updater<Result> = {
        schedule: (read) => queue.call(() => this.#reserveMemoryAfterRead(read(), reserve)),
        decide: (found, namespace) =>
          queue.run(runCommand(this.createWorkingCopy(found, namespace), found.head, reserve)),
      };
      return this.service.keyValues.update(this.name, key, updater, { ...this.options, onDecompress: reserve });
    });
  }
}

export function writtenBytesOf({ mutation, edits = [] }: Omit<UpdaterDecision<unknown>, 'result'>): number {
  return edits.reduce(
    (sum, edit) => sum + addedBytesMax(edit),
    mutation?.kind === 'put' ? mutation.value.body.length : 0,
  );
}

/** Resolves with `false` if the write was rejected with one of these codes. */
export function succeedsUnless(
  writing: Promise<unknown>,
  ...codes: readonly MeridianError['code'][]
): Promise<boolean> {
  return writing.then(
    () => true,
    (thrown: unknown) => {
      if (hasCode(thrown, ...codes)) return false;
      throw thrown;
    },
  );
}
