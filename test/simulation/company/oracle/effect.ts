import type { ObjectType } from '@meridian/core/objects/object-types';
import { counterAmong, type FieldStep, type Step } from './draft.ts';
import { type Effect, type Fact, ofKind, type Seen } from './facts.ts';
import { endOfKey, hiddenValues, type Whole, wholeValues } from './shown.ts';
import {
  describe,
  type Fields,
  fieldAt,
  fieldOf,
  isObject,
  isSame,
  isWithin,
  type Json,
  NEVER,
  type Path,
  type Shown,
  type Value,
  withField,
} from './values.ts';

/** Where and when a write is made. */
export interface Writer {
  readonly store: string;
  readonly nowMs: number;
  readonly isLww: boolean;
  readonly defaultTtlMs: number;
  /** Whether the record has changes. Without them, a PUT or DELETE keeps the expired and hidden values that it has not seen. */
  readonly hasChanges: boolean;
  readonly nextOrder: () => number;
  /** The context of the read that the request has made. */
  readonly read: Seen | undefined;
  /** Whether the record has this fact in its past after the write. A context may name a value that its store cannot get. */
  readonly knows: (fact: Fact) => boolean;
}

/** A value that belongs in the ledger. Of a version of an object, only the fields that it has lost matter. */
export interface Loser extends Shown {
  readonly lostAt?: readonly Path[];
  readonly base?: Fact | undefined;
}

export interface WriteEffect extends Effect {
  /** The values that the write moves to the ledger. */
  readonly ledger: readonly Loser[];
}

type Overwrite = Extract<Step, { kind: 'put' | 'delete' }>;
type Unstated<Some = Fact> = Some extends Fact ? Omit<Some, 'store' | 'order'> : never;

/** Rules 2, 3 and 8: what the steps of one write do to the facts that stand at its store. */
export function effectOf(steps: readonly Step[], facts: readonly Fact[], writer: Writer): WriteEffect {
  const write = new Write(facts, writer);
  for (const step of steps) write.take(step);
  return { facts: write.facts, replaces: write.replaces, ledger: write.ledger };
}

export function losersAmong([winner, ...others]: readonly Whole[]): readonly (Whole & Loser)[] {
  const paths = winner?.conflicts?.map((conflict) => conflict.split('.')) ?? [];
  return others.map((loser) => {
    if (!winner || loser.changes !== winner.changes) return loser;
    return {
      ...loser,
      lostAt: paths.filter((path) => !isSame(fieldOf(loser.value, path), fieldOf(winner.value, path))),
    };
  });
}

class Write {
  readonly facts: Fact[] = [];
  readonly replaces: Fact[] = [];
  readonly ledger: Loser[] = [];
  readonly #writer: Writer;
  #standing: readonly Fact[];

  constructor(standing: readonly Fact[], writer: Writer) {
    this.#standing = standing;
    this.#writer = writer;
  }

  take(step: Step): void {
    if (step.kind === 'put' || step.kind === 'delete') {
      this.#overwrite(step);
      return;
    }
    this.#dropUnshown();
    const values = this.#values();
    if (step.kind === 'touch') this.#setLifetime(step.endMs);
    else if (step.kind === 'increment') {
      const endMs = counterAmong(values, step.needsWhole)?.endMs ?? this.#setLifetime(step.endMs);
      this.#state({ kind: 'count', type: undefined, path: [], by: step.by, endMs });
    } else this.#editFields(step, values);
  }

  #values(): readonly Whole[] {
    return wholeValues(this.#standing, this.#writer.nowMs, this.#writer.isLww);
  }

  #state(unstated: Unstated): void {
    const fact = { ...unstated, store: this.#writer.store, order: this.#writer.nextOrder() };
    this.facts.push(fact);
    this.#standing = [fact, ...this.#standing];
  }

  #replace(isReplaced: (fact: Fact) => boolean): void {
    const { isLww, nowMs } = this.#writer;
    const replaced = this.#standing.filter(isReplaced);
    if (isLww)
      this.ledger.push(...hiddenValues(this.#standing, nowMs).filter(({ base }) => replaced.includes(base as Fact)));
    this.replaces.push(...replaced);
    this.#standing = this.#standing.filter((fact) => !replaced.includes(fact));
  }

  #dropUnshown(): void {
    const values = this.#values();
    const isShown = (fact: Fact) =>
      fact.kind === 'lifetime'
        ? values.length > 0
        : values.some(({ base, changes }) => base === fact || changes.includes(fact));
    this.#replace((fact) => fact.kind !== 'tombstone' && !isShown(fact));
  }

  #overwrite(step: Overwrite): void {
    const { read, knows, nowMs, isLww } = this.#writer;
    const seen = step.context === 'read' ? read : step.context;
    if (seen?.named) {
      this.#writeOut(step, seen.named);
      return;
    }
    const hasChanges = this.#writer.hasChanges || this.facts.length > 0 || seen?.hasTotals;
    const [values, endMs] = [this.#values(), hasChanges ? endOfKey(this.#standing, nowMs, isLww) : NEVER];
    const isReplaced = (fact: Fact) =>
      !seen || fact.kind === 'tombstone' || seen.facts.has(fact) || this.facts.includes(fact);
    if (hasChanges) this.#dropUnshown();
    if (isLww && this.#standing.every(isReplaced)) this.ledger.push(...losersAmong(values));
    // A context replaces the increments that it has seen even at a store that has yet to get them.
    this.replaces.push(...[...(seen?.facts ?? [])].filter((fact) => fact.kind === 'count' || knows(fact)));
    this.#replace(isReplaced);
    this.#state(
      step.kind === 'put'
        ? { kind: 'value', value: this.#upToDate(step.value, seen), endMs: step.endMs }
        : { kind: 'tombstone', endMs },
    );
  }

  /** A PUT that has in a field what one of several unseen changes found there has left that field alone. */
  #upToDate(value: Value, seen: Seen | undefined): Value {
    if (!seen || value.type !== 'json') return value;
    const changes = ofKind(this.#standing, 'field').filter(({ type }) => type === 'json');
    let { fields } = value;
    for (const change of changes) {
      const held = fieldAt(fields, change.path);
      const hasRival = changes.some((other) => other !== change && other.path.join() === change.path.join());
      if (
        !hasRival &&
        held !== undefined &&
        change.earlier.some((one) => !seen.facts.has(one) && isSame(one.found, held))
      )
        fields = withField(fields, change.path, change.to);
    }
    return { ...value, fields };
  }

  #writeOut(step: Overwrite, named: Value): void {
    const values = this.#values();
    const replaced = values.find(({ value }) => describe(value) === describe(named));
    const kept = values.filter((one) => one !== replaced);
    if (kept.length === 0) {
      this.#overwrite({ ...step, context: undefined });
      return;
    }
    this.#replace(() => true);
    for (const { value, endMs } of kept.toReversed()) this.#state({ kind: 'value', value, endMs });
    if (step.kind === 'put') this.#state({ kind: 'value', value: step.value, endMs: step.endMs });
  }

  /** Without a named end, the lifetime is an implied one. Returns its end. */
  #setLifetime(namedMs: number | undefined): number {
    const endMs = namedMs ?? this.#writer.nowMs + this.#writer.defaultTtlMs;
    this.#replace(({ kind }) => kind === 'lifetime');
    this.#state({
      kind: 'lifetime',
      endMs,
      isImplied: namedMs === undefined,
      writtenAtMs: Math.floor(this.#writer.nowMs),
      saw: new Set(ofKind(this.#standing, 'value')),
    });
    return endMs;
  }

  #editFields(step: FieldStep, values: readonly Whole[]): void {
    const [type, winner] = [step.type as ObjectType, values[0]];
    const keepsEnd = winner && (step.kind === 'count' || step.endMs === undefined);
    const endMs = keepsEnd ? winner.endMs : this.#setLifetime(step.endMs);
    const walk = (patch: Fields, before: Json | undefined, parent: Path): void => {
      for (const [name, given] of Object.entries(patch)) {
        const [path, found] = [[...parent, name], fieldAt(before, [name])];
        if (step.kind === 'count' && !isObject(given))
          this.#state({ kind: 'count', type, path, by: Number(given), endMs });
        else if (!isObject(given) || !isObject(found))
          this.#setField(type, path, found, isObject(given) ? {} : (given ?? undefined), values);
        if (isObject(given)) walk(given, found, path);
      }
    };
    walk(step.patch, winner && 'fields' in winner.value ? winner.value.fields : {}, []);
    this.#replace((fact) => fact.kind === 'stamp' && fact.type === type && (step.creates || !fact.creates));
    this.#state({ kind: 'stamp', type, creates: step.creates, endMs });
  }

  #setField(
    type: ObjectType,
    path: Path,
    shown: Json | undefined,
    to: Json | undefined,
    values: readonly Whole[],
  ): void {
    const [winner] = values;
    const isInside = (fact: Fact) => 'path' in fact && fact.type === type && isWithin(fact.path, path);
    const earlier = ofKind(this.#standing, 'field').find((fact) => isInside(fact) && fact.path.length === path.length);
    const hasOthers = values.some(({ base, value }) => base !== winner?.base && value.type === type);
    // There is nothing to remove.
    if (to === undefined && shown === undefined && !earlier && !hasOthers) return;
    if (this.#writer.isLww && winner?.conflicts?.some((conflict) => isWithin(conflict.split('.'), path)))
      this.ledger.push(...losersAmong(values).filter(({ base, value }) => base === winner.base && value.type === type));
    // What an earlier removal or the same change has found is still what a concurrent PUT may have left alone.
    const isAlone =
      this.#standing.filter((fact) => isInside(fact) && 'path' in fact && fact.path.length === path.length).length ===
      1;
    const isRepeat = shown === undefined ? to === undefined || isObject(to) : isAlone && isSame(shown, to);
    const found = isRepeat && earlier ? earlier.found : shown;
    // Another value that has an object in this field keeps its members.
    const keeping = values
      .filter((one) => one.base !== winner?.base && one === values.find(({ base }) => base === one.base))
      .filter(
        ({ value }) =>
          isObject(to) && value.type === type && 'fields' in value && isObject(fieldAt(value.fields, path)),
      );
    const wasSeen = (value: Fact) =>
      ofKind(this.#standing, 'field').some(
        (one) => isInside(one) && one.path.length === path.length && one.saw.has(value),
      );
    const saw = ofKind(this.#standing, 'value').filter(
      (value) => wasSeen(value) || !keeping.some(({ base }) => base === value),
    );
    this.#replace(
      (fact) => isInside(fact) && (keeping.length === 0 || ('path' in fact && fact.path.length === path.length)),
    );
    const before = earlier && type === 'json' ? [...earlier.earlier, earlier] : [];
    this.#state({
      kind: 'field',
      type,
      path,
      earlier: before,
      found: keeping.length > 0 ? undefined : found,
      to,
      saw: new Set(saw),
    });
  }
}
