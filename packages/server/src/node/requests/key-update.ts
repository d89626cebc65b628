import type { Change, UpdateSteps } from '@meridian/core/change';
import type { Namespace } from '@meridian/core/placement/namespace';
import { MeridianError } from '@meridian/core/wire/errors';
import type { NodeContext } from '../context.ts';
import type { Deadline } from '../deadline.ts';
import type { KeyValueService, PutValue, ReadAnswer, Updated, Updater, WriteAnswer } from '../service/key-values.ts';
import type { RequestOptions } from '../service/request.ts';
import { wholeChangeOf } from './whole-change.ts';

/** One call of `KeyValueService.update`. */
export interface KeyUpdate<Result> {
  readonly namespace: Namespace;
  readonly key: string;
  readonly updater: Updater<Result>;
  /**
   * Each read and each write gets the full timeout of these options, however close `deadline` is. Otherwise a write that begins late could
   * time out, and leave its outcome unknown.
   */
  readonly options: RequestOptions;
  /** No further attempt to read and write the key begins after this deadline. */
  readonly deadline: Deadline;
}

interface SingleCalls extends Pick<KeyValueService, 'get'> {
  /** Writes without taking the key's lock, which the update holds already. */
  write(
    namespace: string,
    key: string,
    change: Change<PutValue>,
    context: string | undefined,
    options: RequestOptions,
    update?: UpdateSteps,
  ): Promise<WriteAnswer>;
}

/** From the third attempt on, an update of an eventual key waits so long before it reads again. The replica that it reads may be behind. */
const RETRY_MS = 2;

/**
 * Runs read-modify-writes: reads a key, lets the caller decide, and writes the result on the condition that the key has not changed. If it
 * has, all three steps are repeated. A strong namespace checks the version of the key. In an eventual one the store checks, in its
 * transaction, that it has made no other write of the key. So of two nodes that share a store, only one wins.
 */
export class KeyUpdates {
  readonly #context: NodeContext;
  readonly #calls: SingleCalls;

  constructor(context: NodeContext, calls: SingleCalls) {
    this.#context = context;
    this.#calls = calls;
  }

  /** @throws RATE_LIMITED if other writes came first until the deadline */
  async run<Result>(update: KeyUpdate<Result>): Promise<Result> {
    const { namespace, key, updater, options, deadline } = update;
    const { clock } = this.#context;
    const read = () => this.#calls.get(namespace.name, key, { ...options, takesFields: true });
    let attempts = 0;
    do {
      if (++attempts > 2 && namespace.mode !== 'strong')
        await new Promise<void>((resolve) => void clock.timer(RETRY_MS, resolve));
      const found = await (updater.schedule ? updater.schedule(read) : read());
      const updated = await updater.decide(found, namespace);
      if (await this.#write(update, updated, found).then(() => true, falseIfOvertaken)) return updated.result;
    } while (!deadline.isOver);
    throw alwaysOvertaken();
  }

  async #write(
    { namespace, key, options }: KeyUpdate<unknown>,
    updated: Updated<unknown>,
    { head, values: [found] }: ReadAnswer,
  ): Promise<void> {
    const { change, edits = [] } = updated;
    const [edit] = edits;
    const first: Change<PutValue> | undefined = change ?? (edit && { kind: 'edit', edit });
    if (!first) return;
    const hadValue = found !== undefined;
    const write = (one: Change<PutValue>, further: UpdateSteps['edits']) =>
      this.#calls.write(namespace.name, key, one, head.context, options, { hadValue, edits: further });
    if (namespace.mode === 'strong') await write(wholeChangeOf(this.#context, { namespace, key, found }, updated), []);
    else await write(first, change ? edits : edits.slice(1));
  }
}

export function alwaysOvertaken(): MeridianError {
  return new MeridianError(
    'RATE_LIMITED',
    'Others change this key all the time. Nothing was written. Try again later.',
  );
}

/**
 * Returns `false` if nothing was written and the update has to begin again, and throws any other error. INVALID_BODY is among those: a put
 * that keeps the old expiry time gets it if that time has passed since the read.
 */
export function falseIfOvertaken(error: unknown): false {
  if (error instanceof MeridianError && (error.code === 'CONDITION_FAILED' || error.code === 'INVALID_BODY'))
    return false;
  throw error;
}
