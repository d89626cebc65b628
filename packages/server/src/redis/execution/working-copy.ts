import { type Coroutine, eachWithPauses } from '@meridian/core/base/coroutine';
import type { Edit } from '@meridian/core/record/edits/edit';
import { FIELD_ENTRIES_MAX } from '@meridian/core/record/legacy/field-map';
import { DELETE } from '@meridian/core/record/mutation';
import { type Amount, formatAmount } from '@meridian/core/record/values/amount';
import type { Collection } from '@meridian/core/record/values/object-types';
import type { PutValue, ReturnedValue, UpdaterDecision } from '../../node/service/key-values.ts';
import type { RespLimits } from '../limits.ts';
import { tooLarge } from '../protocol/parser.ts';
import { RedisError, rejection } from '../protocol/replies.ts';
import {
  bytesToReply,
  detachedCopy,
  redisTypeOf,
  toStoredValue,
  type ValueType,
  valueToBinaryString,
  wrongType,
} from '../protocol/values.ts';
import { fitsCrdtCounter, WorkingFields } from './working-fields.ts';

/**
 * A script sets a TTL of 5 ms, and runs for 10 ms. The node rejects an expiry time that has passed, and reruns the
 * script, which would never succeed. So a TTL shorter than this is sent as a duration, which counts from the write.
 */
const SHORT_TTL_MS = 1000;

/** The changes that commands have made to a string. */
interface ChangedText {
  readonly text: string;
  /** The text that was last set as a whole, if any was. */
  readonly assignedText?: string | undefined;
  /** The sum of the increments since then. */
  readonly incrementSum?: Amount | undefined;
  /** Whether any of those increments allows fractions, as `INCRBYFLOAT` does. */
  readonly isDecimal?: boolean | undefined;
}

/**
 * An in-memory copy of a key as it was read. Redis commands read and change it without calling the node. Afterwards
 * `computeWrites` translates their changes into a put or a delete, plus *edits*: partial updates, such as an increment,
 * a changed field or a new TTL (`touch`). The node is responsible for merging those with other regions' writes.
 */
export class WorkingCopy {
  readonly nowMs: number;
  readonly #hadValue: boolean;
  /** The value on which the commands build: the one that was read, or one that was copied from another key. */
  #baseValue: ReturnedValue | undefined;
  /** Whether `#baseValue` comes from another key. */
  #isCopied = false;
  readonly #defaultTtlMs: number | null;
  readonly #limits: Pick<RespLimits, 'valueBytesMax' | 'fieldsMax'>;
  /** `undefined` if the key has no value. */
  #type: ValueType | undefined;
  /** Whether the value that was read has been deleted, so that the key's current value is a new one. */
  #wasDeleted = false;
  /**
   * Whether the key must be deleted even if it had no value. Under last writer wins, a delete also wins over earlier
   * writes that have not arrived yet.
   */
  #deletesUnseen = false;
  readonly #isLastWriterWins: boolean;
  /** `null` if the key never expires. */
  #expiresAtMs: number | null;
  /** When the key would expire if no command had set a TTL: as read, or for a new value by the namespace's default. */
  #defaultExpiresAtMs: number | null;
  /**
   * Whether the client gave a time, as with `EXPIREAT`, and not a TTL. That time is never postponed. If it passes while
   * the commands run, the node reruns them, and they then delete the key.
   */
  #isExpiryAbsolute = false;
  #changedText: ChangedText | undefined;
  #fields: WorkingFields | undefined;

  /** `read` is the key's winning value, and `defaultTtlMs` the default TTL of its namespace. */
  constructor(
    read: ReturnedValue | undefined,
    nowMs: number,
    defaultTtlMs: number | null,
    limits: Pick<RespLimits, 'valueBytesMax' | 'fieldsMax'>,
    isLastWriterWins = false,
  ) {
    this.nowMs = nowMs;
    this.#isLastWriterWins = isLastWriterWins;
    this.#hadValue = read !== undefined;
    this.#baseValue = read;
    this.#defaultTtlMs = defaultTtlMs;
    this.#limits = limits;
    this.#type = read && redisTypeOf(read);
    this.#expiresAtMs = read?.expiresAtMs ?? null;
    this.#defaultExpiresAtMs = this.#expiresAtMs;
    // For a hash or set, `fields` has the entries, or is a string that says why they cannot be read (`too-large`, say).
    if (typeof read?.fields === 'object') this.#fields = new WorkingFields(read.fields.type, read.fields);
  }

  /** `undefined` if the key has no value. As in Redis, an empty hash or set counts as none. */
  get type(): ValueType | undefined {
    return this.#fields?.hasMoreThan(0) === false ? undefined : this.#type;
  }

  get expiresAtMs(): number | null {
    return this.type ? this.#expiresAtMs : null;
  }

  /** `null` if the key has no value. @throws WRONGTYPE */
  text(): string | null {
    if (!this.type) return null;
    if (this.#type !== 'string') throw wrongType();
    return this.#changedText?.text ?? valueToBinaryString(this.#baseValue as ReturnedValue);
  }

  /**
   * The length of the string, without copying it.
   * @throws WRONGTYPE
   */
  get length(): number {
    if (!this.type) return 0;
    if (this.#type !== 'string') throw wrongType();
    return (this.#changedText?.text ?? (this.#baseValue as ReturnedValue).body).length;
  }

  /**
   * A substring that does not retain the rest of the string in memory.
   * @throws WRONGTYPE
   */
  range(start: number, end: number): string | Uint8Array {
    if (this.length === 0) return '';
    if (this.#changedText) return detachedCopy(this.#changedText.text.slice(start, end));
    return bytesToReply((this.#baseValue as ReturnedValue).body.subarray(start, end));
  }

  /** The length of the string that commands have set. It may take this much memory only later, when it is encoded. */
  get builtStringBytes(): number {
    return this.#changedText?.text.length ?? 0;
  }

  /** Replaces a value of any type, and keeps the TTL. */
  setText(text: string): void {
    this.ensureRoomFor(text.length);
    if (!this.type) this.#beginNewValue('string');
    this.#type = 'string';
    this.#changedText = { text, assignedText: text };
    this.#fields = undefined;
  }

  /** Adds to the number in a string, which the command has checked. `sum` is the result. */
  increment(by: Amount, sum: string, isDecimal: boolean): void {
    const incrementSum = (this.#changedText?.incrementSum ?? 0n) + by;
    // A number that the node's CRDT counters cannot represent is written as plain text.
    if (!fitsCrdtCounter(this.text(), by, incrementSum)) {
      this.setText(sum);
      return;
    }
    if (!this.type) this.#beginNewValue('string');
    this.#changedText = {
      text: sum,
      assignedText: this.#changedText?.assignedText,
      incrementSum,
      isDecimal: isDecimal || this.#changedText?.isDecimal,
    };
  }

  ensureRoomFor(bytes: number): void {
    if (bytes > this.#limits.valueBytesMax) throw tooLarge('A value', this.#limits.valueBytesMax);
  }

  /**
   * The entries of a hash or set. Changes to them are written. A key without a value has no entries.
   * @throws WRONGTYPE
   */
  fields(type: Collection): WorkingFields {
    if (this.type && this.type !== type) throw wrongType();
    if (!this.type) {
      this.#beginNewValue(type);
      this.#fields = new WorkingFields(type, undefined);
    }
    if (this.#fields) return this.#fields;
    if (this.#baseValue?.fields !== 'too-large')
      throw new RedisError(
        'WRONGTYPE The value has the content type of a hash or a set, but its content is not a valid hash or set. Overwrite or delete the key.',
      );
    throw rejection(
      'VALUE_TOO_LARGE',
      `The value has too many entries to be read as a hash or a set: at most ${FIELD_ENTRIES_MAX} are read. It can still be replaced or deleted.`,
    );
  }

  #beginNewValue(type: ValueType): void {
    this.#dropValue();
    this.#type = type;
    this.#expiresAtMs = this.#defaultTtlMs === null ? null : this.nowMs + this.#defaultTtlMs;
    this.#defaultExpiresAtMs = this.#expiresAtMs;
  }

  /**
   * Sets the expiry. `null` means never, and a past time deletes the key. `isAbsolute` is set if the
   * client specified the time itself, and not a TTL.
   */
  expire(atMs: number | null, isAbsolute = false): void {
    this.#isExpiryAbsolute = isAbsolute;
    if (atMs !== null && atMs <= this.nowMs) this.delete();
    else this.#expiresAtMs = atMs;
  }

  /** Returns whether there was a value. */
  delete(): boolean {
    const existed = this.type !== undefined;
    this.#dropValue();
    this.#deletesUnseen = this.#isLastWriterWins;
    return existed;
  }

  #dropValue(): void {
    this.#type = this.#changedText = this.#fields = this.#baseValue = undefined;
    this.#wasDeleted = true;
    this.#isCopied = false;
  }

  /** Replaces the value and its TTL with those of another key, which must have a value. */
  copyFrom(source: WorkingCopy): void {
    if (source.#type !== 'string') source.fields(source.#type as Collection);
    this.#beginNewValue(source.#type as ValueType);
    this.#baseValue = source.#baseValue;
    this.#isCopied = source.#baseValue !== undefined;
    this.#changedText = source.#changedText;
    this.#fields = source.#fields?.copy();
    this.#expiresAtMs = source.#expiresAtMs;
    this.#isExpiryAbsolute = source.#isExpiryAbsolute;
  }

  /**
   * The writes that the node must apply. `writtenAtMs` is the time after the commands have run, which
   * for a script can be much later than `nowMs`.
   * @throws RedisError if the value has become too large
   */
  *computeWrites(writtenAtMs = this.nowMs): Coroutine<Omit<UpdaterDecision<unknown>, 'result'>> {
    const deletion = this.#hadValue || this.#deletesUnseen ? DELETE : undefined;
    if (!this.type) return { mutation: deletion };
    const { assignedText, incrementSum, isDecimal } = this.#changedText ?? {};
    const edits: Edit[] =
      incrementSum === undefined
        ? []
        : [{ kind: 'increment', by: formatAmount(incrementSum), requiresInteger: !isDecimal }];
    if (assignedText !== undefined)
      return { mutation: { kind: 'put', value: this.#withTtl(toStoredValue(assignedText), writtenAtMs) }, edits };
    if (this.#fields) edits.push(...(yield* this.#fields.computeEdits(this.#limits.valueBytesMax)));
    if (this.#isCopied) return { mutation: { kind: 'put', value: this.value() }, edits };
    if (this.#expiresAtMs !== this.#defaultExpiresAtMs) {
      const hasExpired = this.#expiresAtMs !== null && this.#expiresAtMs <= writtenAtMs;
      // If the new TTL ran out while the commands ran, the key expires 1 ms after the write.
      edits.push(hasExpired ? { kind: 'touch', ttlMs: 1 } : expiryEdit(this.#expiresAtMs, this.nowMs));
    }
    return { mutation: this.#wasDeleted ? deletion : undefined, edits };
  }

  /** `#baseValue`, which must exist, with the key's current TTL. The commands' other changes are not included. */
  value(): PutValue {
    const read = this.#baseValue as ReturnedValue;
    if (this.#type !== 'string') this.fields(this.#type as Collection);
    return this.#withTtl(typeof read.fields === 'object' ? read.fields.toValue() : read);
  }

  #withTtl({ body, contentType }: Pick<PutValue, 'body' | 'contentType'>, writtenAtMs = this.nowMs): PutValue {
    if (this.#expiresAtMs === null) return { body, contentType, ttlSeconds: null };
    const ttlMs = Math.max(1, this.#expiresAtMs - writtenAtMs);
    const isSetByCommand = this.#expiresAtMs !== this.#defaultExpiresAtMs && !this.#isCopied;
    return isSetByCommand && !this.#isExpiryAbsolute && ttlMs < SHORT_TTL_MS
      ? { body, contentType, ttlSeconds: ttlMs / 1000 }
      : { body, contentType, expiresAtMs: this.#expiresAtMs };
  }

  /**
   * Throws if adding `names` would exceed the limit on fields. Must be called before fields are added. Concurrent
   * additions in several regions can exceed the limit, and the existing fields can then still be changed.
   */
  *ensureRoomForFields(type: Collection, names: readonly string[]): Coroutine<void> {
    const fields = this.fields(type);
    const { fieldsMax } = this.#limits;
    const added = new Set<string>();
    yield* eachWithPauses(names, (name) => added.size > fieldsMax || fields.has(name) || added.add(name));
    if (added.size > 0 && fields.hasMoreThan(fieldsMax - added.size))
      throw rejection(
        'VALUE_TOO_LARGE',
        `A ${type} may have at most ${fieldsMax} entries. Nothing was written. Spread them over several keys.`,
      );
  }
}

/** The edit that changes only a key's expiry. `null` removes the expiry. */
export function expiryEdit(expiresAtMs: number | null, nowMs: number): Edit {
  return expiresAtMs === null
    ? { kind: 'touch', ttlMs: null }
    : { kind: 'touch', ttlMs: expiresAtMs - nowMs, expiresAtMs };
}
