import type { Edit } from '@meridian/core/edits/edit';
import type { Namespace } from '@meridian/core/placement/namespace';
import { MeridianError } from '@meridian/core/wire/errors';
import type { AnswerHead, PutValue, ReadAnswer, WriteAnswer } from '../node/service/key-values.ts';
import type { RequestOptions } from '../node/service/request.ts';
import type { Service } from '../node/service/service.ts';
import type { Door } from './door.ts';
import { hasCode, RedisError } from './replies.ts';
import { Slot, type SlotChange } from './slot.ts';

/** A slot, and the answer of its read. */
interface Loaded {
  readonly slot: Slot;
  readonly head: AnswerHead;
}

/** The keys of one namespace, as one client may use them. Commands reach the node only through here. */
export class Keyspace {
  readonly door: Door;
  readonly service: Service;
  readonly name: string;
  readonly options: RequestOptions;

  constructor(door: Door, service: Service, name: string, options: RequestOptions) {
    this.door = door;
    this.service = service;
    this.name = name;
    this.options = options;
  }

  /** By the cluster's clock. */
  nowMs(): number {
    return Math.floor(this.door.clock.wallMs());
  }

  async namespace(): Promise<Namespace> {
    return this.service.namespaces.find(this.name, this.options);
  }

  /** @throws RedisError, which says that `what` needs one */
  async ensureStrong(what: string): Promise<void> {
    if ((await this.namespace()).mode === 'strong') return;
    throw new RedisError(
      `ERR ${what} needs a strong namespace, because each region decides by itself in this one. Make one with "meridian namespace create NAME --mode strong", and log in with its name as the user.`,
    );
  }

  get(key: string): ReadAnswer | Promise<ReadAnswer> {
    return this.service.keyValues.get(this.name, key, this.options);
  }

  put(key: string, value: PutValue): Promise<WriteAnswer> {
    return this.#holding(key, false, () => this.service.keyValues.put(this.name, key, value, undefined, this.options));
  }

  /** Returns `false` if the key has a value. */
  create(key: string, value: PutValue): Promise<boolean> {
    const create = () => this.service.keyValues.create(this.name, key, value, undefined, this.options);
    return unless(this.#holding(key, false, create), 'KEY_EXISTS');
  }

  /** Returns whether the key had a value. With a `context`, what others have written since stays. */
  async delete(key: string, context?: string): Promise<boolean> {
    const remove = () => this.service.keyValues.delete(this.name, key, context, this.options);
    return (await this.#holding(key, false, remove)).existed;
  }

  edit(key: string, edit: Edit): Promise<WriteAnswer> {
    return this.#holding(key, false, () => this.service.keyValues.edit(this.name, key, edit, this.options));
  }

  /** Returns whether the key has a value. */
  touch(key: string, ttlMs: number): Promise<boolean> {
    return unless(this.edit(key, { kind: 'touch', ttlMs }), 'KEY_NOT_FOUND');
  }

  /** Reads a key, for commands that only look at it. */
  load(key: string, defaultTtlMs: number | null = null): Loaded | Promise<Loaded> {
    const loaded = ({ values, head }: ReadAnswer): Loaded => ({
      slot: new Slot(values, this.nowMs(), defaultTtlMs, this.door.limits),
      head,
    });
    const answer = this.service.keyValues.get(this.name, key, { ...this.options, isMerging: true });
    return answer instanceof Promise ? answer.then(loaded) : loaded(answer);
  }

  /**
   * Reads a key, lets `change` work on it, and writes the result. In a strong namespace this is repeated until nobody has written in
   * between. In an eventual one, what is written through other nodes meanwhile stays beside it, as a concurrent value.
   */
  async update<Result>(key: string, change: (slot: Slot, head: AnswerHead) => Result): Promise<Result> {
    const { mode, defaultTtlSeconds } = await this.namespace();
    const untilMs = performance.now() + this.options.timeoutMs;
    return this.#holding(key, true, async () => {
      do {
        const { slot, head } = await this.load(key, defaultTtlSeconds && defaultTtlSeconds * 1_000);
        const result = change(slot, head);
        const changed = slot.change();
        if (!changed || (await this.#write(key, changed, head, mode === 'strong'))) return result;
      } while (performance.now() < untilMs);
      throw new MeridianError(
        'RATE_LIMITED',
        'Others change this key all the time. Nothing was written. Try again later.',
      );
    });
  }

  /** Returns `false` if nothing was written because the key has changed or expired since it was read. */
  async #write(key: string, change: SlotChange, head: AnswerHead, isStrong: boolean): Promise<boolean> {
    const { name, options } = this;
    const { keyValues } = this.service;
    if (change.kind === 'delete') return unless(keyValues.delete(name, key, head.context, options), 'CONDITION_FAILED');
    // The node refuses a value whose time has passed.
    if (change.kind === 'put')
      return unless(keyValues.put(name, key, change.value, head.context, options), 'CONDITION_FAILED', 'INVALID_BODY');
    const ttlMs = change.expiresAtMs === null ? null : Math.max(1, change.expiresAtMs - this.nowMs());
    const conditional = isStrong ? { ...options, conditions: { ifMatch: `"${head.etag}"` } } : options;
    return unless(
      keyValues.edit(name, key, { kind: 'touch', ttlMs }, conditional),
      'CONDITION_FAILED',
      'KEY_NOT_FOUND',
    );
  }

  #holding<Result>(key: string, isExclusive: boolean, work: () => Promise<Result>): Promise<Result> {
    return this.door.locks.hold(this.name, key, isExclusive, work);
  }
}

/** Resolves with `false` if the write was refused with one of these codes. */
export function unless(writing: Promise<unknown>, ...codes: readonly MeridianError['code'][]): Promise<boolean> {
  return writing.then(
    () => true,
    (thrown: unknown) => {
      if (hasCode(thrown, ...codes)) return false;
      throw thrown;
    },
  );
}
