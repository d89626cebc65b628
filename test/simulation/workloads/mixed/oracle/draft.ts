import type { ObjectType } from '@meridian/core/record/values/object-types';
import type { Seen } from './facts.ts';
import {
  counted,
  type Fields,
  isAbsent,
  isObject,
  type Json,
  NEVER,
  numberIn,
  type Shown,
  text,
  type Value,
  withField,
} from './values.ts';

/** `read` stands for the context of the read that the same request has made. Without a context, a write replaces all that is there. */
export type StepContext = Seen | 'read' | undefined;

/** What every write of every front end consists of. An increment's `endMs` counts only if it creates the key. */
export type Step =
  | { readonly kind: 'put'; readonly value: Value; readonly endMs: number; readonly context?: StepContext }
  | { readonly kind: 'delete'; readonly context?: StepContext }
  | { readonly kind: 'touch'; readonly endMs: number }
  | {
      readonly kind: 'increment';
      readonly by: number;
      readonly needsWhole?: boolean;
      readonly endMs?: number | undefined;
    }
  | FieldStep;

export interface FieldStep {
  readonly kind: 'merge' | 'count';
  readonly patch: Fields;
  /** What removes a field in the patch, if `null` does not. */
  readonly removeWith?: string | undefined;
  readonly creates: boolean;
  /** The type of the object, which `Draft` fills in. */
  readonly type?: ObjectType | undefined;
  readonly endMs?: number | undefined;
}

/** A request is rejected because of what its key holds. */
export class Rejection extends Error {}

/** The sequential model: one key in one place, on which the steps of a request are taken one after the other. */
export class Draft {
  readonly nowMs: number;
  /** When a value ends that is created now without a TTL. */
  readonly defaultEndMs: number;
  steps: readonly Step[] = [];
  /** A touch that has found no value. A deleted key may still keep its TTL. */
  missedTouch: Step | undefined;
  /** Whether a Redis command has deleted the key, or would have if it had a value. Taking the last entry does not count. */
  isDeleteRequested = false;
  readonly isLww: boolean;
  /** What the key showed at first. */
  readonly before: readonly Shown[];
  #values: readonly Shown[];

  constructor(values: readonly Shown[], nowMs: number, defaultTtlMs: number, isLww = false) {
    this.isLww = isLww;
    this.before = values;
    this.#values = values;
    this.nowMs = nowMs;
    this.defaultEndMs = nowMs + defaultTtlMs;
  }

  get winner(): Shown | undefined {
    return this.#values[0];
  }

  counter(needsWhole: boolean | undefined): Shown | undefined {
    return counterAmong(this.#values, needsWhole) ?? this.winner;
  }

  /** The end for a TTL as clients name it: `null` is for ever. */
  endOf(ttlMs: number | null): number {
    return ttlMs === null ? NEVER : this.nowMs + ttlMs;
  }

  /** @throws Refusal, and takes no step then */
  take(asked: Step): void {
    const step = 'patch' in asked ? { ...asked, type: this.#typeFor(asked) } : asked;
    const after = this.#after(step);
    this.#values = after && !isAbsent(after.value) ? [after] : [];
    this.steps = [...this.steps, step];
  }

  #typeFor({ type, creates }: FieldStep): ObjectType {
    const held = this.winner?.value.type;
    if (!held && !creates) throw new Rejection('KEY_NOT_FOUND');
    if (held === 'text' || (held && type && held !== type)) throw new Rejection('WRONG_TYPE');
    return held ?? type ?? 'json';
  }

  #after(step: Step): Shown | undefined {
    const { winner } = this;
    if (step.kind === 'put') return { value: step.value, endMs: step.endMs };
    if (step.kind === 'delete') return undefined;
    if (step.kind === 'touch') {
      if (!winner) {
        this.missedTouch = step;
        throw new Rejection('KEY_NOT_FOUND');
      }
      return step.endMs > this.nowMs ? { ...winner, endMs: step.endMs } : undefined;
    }
    if (step.kind === 'increment') {
      const counter = this.counter(step.needsWhole);
      const number = counter ? numberIn(counter.value) : 0;
      if (number === undefined) throw new Rejection('WRONG_TYPE');
      return { value: text(number + step.by), endMs: counter?.endMs ?? step.endMs ?? this.defaultEndMs };
    }
    const type = step.type as ObjectType;
    const fields = patched(winner && 'fields' in winner.value ? winner.value.fields : {}, step.patch, step, type);
    const endMs = step.kind === 'merge' ? (step.endMs ?? winner?.endMs) : (winner?.endMs ?? step.endMs);
    return { value: { type, fields }, endMs: endMs ?? this.defaultEndMs };
  }
}

/** The value to which an increment adds: the first number, even if it is not the winner. */
export function counterAmong(values: readonly Shown[], needsWhole = false): Shown | undefined {
  return values.find(({ value }) => (needsWhole ? Number.isInteger : Number.isFinite)(numberIn(value)));
}

function patched(before: Json | undefined, patch: Fields, step: FieldStep, type: ObjectType): Fields {
  const { kind, removeWith = null } = step;
  if (kind === 'count' && before !== undefined && !isObject(before)) throw new Rejection('WRONG_TYPE');
  let fields = isObject(before) ? before : {};
  for (const [name, given] of Object.entries(patch)) {
    let to: Json | undefined = given;
    if (isObject(given)) to = patched(fields[name], given, step, type);
    else if (kind === 'count') to = counted(type, fields[name], Number(given));
    const fits = to === removeWith || type === 'json' || (type === 'hash' ? typeof to === 'string' : to === true);
    if (to === undefined || !fits) throw new Rejection('WRONG_TYPE');
    fields = withField(fields, [name], to === removeWith ? undefined : to);
  }
  return fields;
}
