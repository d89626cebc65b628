import type { ObjectType } from '@meridian/core/record/values/object-types';
import type { Exemption } from '../exemptions.ts';
import { counterAmong, type FieldStep, type Step } from './draft.ts';
import {
  type Count,
  type Earlier,
  type Effect,
  type Fact,
  type FieldChange,
  firstUnseen,
  formOf,
  hasFound,
  type Incarnation,
  ofKind,
  type Seen,
  type Written,
} from './facts.ts';
import { othersBesideContent, othersBesideOne } from './other-values.ts';
import {
  endOfKey,
  heldValues,
  hiddenValues,
  losersAheadOf,
  presentIncarnation,
  type Whole,
  wholeValues,
} from './shown.ts';
import {
  type Fields,
  fieldAt,
  fieldOf,
  isAbsent,
  isObject,
  isSame,
  isWithin,
  type Json,
  NEVER,
  type Path,
  type Shown,
} from './values.ts';

/** Where and when a write is made. */
export interface Writer {
  readonly store: string;
  readonly nowMs: number;
  readonly isLww: boolean;
  readonly defaultTtlMs: number;
  /** Whether the record has changes. Without them, a PUT or DELETE keeps the values that it has not seen, unless all have expired. */
  readonly hasChanges: boolean;
  readonly nextOrder: () => number;
  /** The context of the read that the request has made. */
  readonly read: Seen | undefined;
  /** Whether the record has this fact in its past after the write. A context may name a value that its store cannot get. */
  readonly knows: (fact: Fact) => boolean;
  /**
   * The earliest incarnation that the product has recorded. It decides only whether a PUT has joined the incarnation that its client has
   * read.
   */
  readonly joinedMs: number | undefined;
  readonly lacksWins: boolean;
  /** Whether the product has recorded a field as disputed. It decides only where a stored field may have been blanked. */
  readonly disputes: (change: FieldChange) => boolean;
  /** Counts that the oracle has relied on a part of this causal metadata. */
  readonly exempt: (name: Exemption, applies: boolean) => boolean;
  /** All that the record had seen before the write. */
  readonly past: ReadonlySet<Fact>;
}

/** A value that belongs in the ledger. Of a version of an object, only the fields that it has lost matter. */
export interface Loser extends Shown {
  readonly lostAt?: readonly Path[];
  readonly base?: Fact | undefined;
  readonly changes?: readonly Fact[];
  /** `Whole.loser`. */
  readonly loser?: string | undefined;
}

export interface WriteEffect extends Effect {
  /** The values that the write moves to the ledger. */
  readonly ledger: readonly Loser[];
}

const WINS_MAX = 8;

type CausalMetadata = Pick<Written, 'past' | 'disputed' | 'wins' | 'lacksWins'>;
type Overwrite = Extract<Step, { kind: 'put' | 'delete' }>;
type Unstated<Some = Fact> = Some extends Fact ? Omit<Some, 'store' | 'order' | 'step' | 'incarnation'> : never;

/** Rules 2, 3, 8 and 9: what the steps of one write do to the facts that stand at its store. */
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

/** Rule 6: only such a key keeps the TTL of a touch that finds no value. */
export function isDeletedWithoutEnd(facts: readonly Fact[]): boolean {
  const [tombstones, [sinceMs]] = [ofKind(facts, 'tombstone'), presentIncarnation(facts)];
  return (
    tombstones.length > 0 &&
    tombstones.every(({ endMs }) => endMs === NEVER) &&
    ofKind(facts, 'value', 'ttl').every(({ incarnation }) => incarnation[1] < sinceMs)
  );
}

class Write {
  readonly facts: Fact[] = [];
  readonly replaces: Fact[] = [];
  readonly ledger: Loser[] = [];
  readonly #writer: Writer;
  #standing: readonly Fact[];
  #incarnation: Incarnation = [0, 0];
  #step = 0;

  constructor(standing: readonly Fact[], writer: Writer) {
    this.#standing = standing;
    this.#writer = writer;
  }

  take(step: Step): void {
    this.#step = this.#writer.nextOrder();
    this.#incarnation = presentIncarnation(this.#standing);
    const birthMs = Math.max(Math.floor(this.#writer.nowMs), this.#incarnation[1] + 1);
    if (step.kind !== 'delete' && step.kind !== 'touch' && this.#values().length === 0)
      this.#incarnation = [birthMs, birthMs];
    if (step.kind === 'put' && step.context) this.#joinIncarnationOf(step.context);
    if (step.kind === 'put' || step.kind === 'delete') {
      this.#overwrite(step);
      return;
    }
    // Until this step has recorded both incarnations, dropping an expired value would end the earlier one, with changes that still show.
    const values = this.#values();
    this.#dropUnshown();
    if (step.kind === 'touch') this.#setTtl(step.endMs, values.length === 0);
    else if (step.kind === 'increment') {
      const endMs = counterAmong(values, step.needsWhole)?.endMs ?? this.#setTtl(step.endMs);
      this.#state({ kind: 'count', type: undefined, path: [], by: step.by, endMs });
    } else this.#editFields(step, values);
  }

  #joinIncarnationOf(context: Seen | 'read'): void {
    const { joinedMs, nowMs } = this.#writer;
    if (joinedMs === undefined || joinedMs >= this.#incarnation[0]) return;
    const read = context === 'read' ? undefined : context.incarnation;
    if (this.#writer.exempt('copied-life', !read || (read.firstMs === joinedMs && read.endMs > nowMs)))
      this.#incarnation = [joinedMs, this.#incarnation[1]];
  }

  #values(): readonly Whole[] {
    return wholeValues(this.#standing, this.#writer.nowMs, this.#writer.isLww);
  }

  #state(unstated: Unstated): void {
    const fact = {
      ...unstated,
      store: this.#writer.store,
      order: this.#writer.nextOrder(),
      step: this.#step,
      incarnation: this.#incarnation,
    };
    this.facts.push(fact);
    this.#standing = [fact, ...this.#standing];
  }

  #replace(isReplaced: (fact: Fact) => boolean): void {
    const { isLww, nowMs } = this.#writer;
    const replaced = this.#standing.filter((fact) => fact.kind !== 'fold' && isReplaced(fact));
    if (isLww)
      this.ledger.push(...hiddenValues(this.#standing, nowMs).filter(({ base }) => replaced.includes(base as Fact)));
    this.replaces.push(...replaced);
    this.#standing = this.#standing.filter((fact) => !replaced.includes(fact));
  }

  #dropUnshown(): void {
    const values = this.#values();
    const [sinceMs] = presentIncarnation(this.#standing);
    const waiting = this.#writer.isLww && values.length > 0 ? this.#waitingLosers() : [];
    const isShown = (fact: Fact) =>
      fact.kind === 'ttl'
        ? values.length > 0 && fact.incarnation[1] >= sinceMs
        : values.some(({ base, changes }) => base === fact || changes.includes(fact));
    this.#replace((fact) => fact.kind !== 'tombstone' && !isShown(fact) && !waiting.includes(fact));
  }

  /** Rule 7: a live loser stays while only it knows of writes that the store lacks. */
  #waitingLosers(): readonly Fact[] {
    const { past, nowMs } = this.#writer;
    const isLive = (loser: Fact) => hiddenValues(this.#standing, nowMs).some(({ base }) => base === loser);
    return losersAheadOf(past, this.#standing).filter(isLive);
  }

  #overwrite(step: Overwrite): void {
    const { read, knows, nowMs, isLww } = this.#writer;
    const seen = step.context === 'read' ? read : step.context;
    const causal = this.#causalMetadataOf(seen?.named ? undefined : seen);
    if (seen && (seen.named || seen.isOfOne || this.#mayIncludeCounts(seen))) {
      this.#writeBeside(step, seen, causal);
      return;
    }
    const keepsEnd =
      isLww && step.kind === 'delete' && ofKind(this.#standing, 'tombstone').some((one) => one.endMs !== NEVER);
    const hasChanges = this.#writer.hasChanges || this.facts.length > 0 || seen?.hasTotals || keepsEnd;
    const [values, endMs] = [this.#values(), hasChanges ? endOfKey(this.#standing, nowMs, isLww) : NEVER];
    const wasReadBefore = (fact: Fact) =>
      isLww && Boolean(hasChanges) && step.kind === 'delete' && causal.past.has(fact);
    const isReplaced = (fact: Fact) =>
      !seen ||
      fact.kind === 'tombstone' ||
      seen.facts.has(fact) ||
      (step.context === 'read' && this.facts.includes(fact)) ||
      wasReadBefore(fact);
    const hasEnded = (value: Written) => formOf(value, this.#standing).endMs <= nowMs;
    if (hasChanges || ofKind(this.#standing, 'value').every(hasEnded)) this.#dropUnshown();
    if (isLww && this.#standing.every(isReplaced)) this.ledger.push(...losersAmong(values));
    // A context replaces the increments that it has seen even at a store that has yet to get them.
    this.replaces.push(...[...(seen?.facts ?? [])].filter((fact) => fact.kind === 'count' || knows(fact)));
    this.#replace(isReplaced);
    this.#state(
      step.kind === 'put'
        ? { kind: 'value', value: step.value, endMs: step.endMs, ...causal }
        : { kind: 'tombstone', endMs, past: causal.past },
    );
  }

  /** A value that the store lacks may include any of the store's increments. Adding them to the new value could count them twice. */
  #mayIncludeCounts({ own, namesOnlyOwn = false }: Seen): boolean {
    return namesOnlyOwn && !!own && !this.#writer.past.has(own) && ofKind(this.#standing, 'count').length > 0;
  }

  /** What a PUT had seen, also through the values that it has read, and which fields it still disputes. */
  #causalMetadataOf(seen: Seen | undefined): CausalMetadata {
    const [facts, read] = [this.#standing, seen ? (seen.past ?? seen.facts) : this.#writer.past];
    const isRead = (fact: Fact | undefined) => fact !== undefined && (read.has(fact) || fact === seen?.own);
    const past = ofKind(facts, 'value', 'tombstone')
      .filter((one) => isRead(one) || (this.#writer.isLww && one.past?.isSubsetOf(this.#writer.past) === false))
      .map((one) => (one.kind === 'value' ? formOf(one, facts) : one))
      .reduce((all, one) => all.union(one.past ?? read), read.union(seen?.inherited ?? read));
    const values = seen ? wholeValues(facts, this.#writer.nowMs, false) : [];
    const last =
      values.find(({ base }) => base && base === seen?.own) ??
      values.find(({ base, changes }) => isRead(base ?? changes[0]));
    const base = last?.base;
    const lacksWins = seen !== undefined && this.#writer.exempt('copied-unknown-wins', this.#writer.lacksWins);
    if (!base) return { past, disputed: [], wins: [], lacksWins };
    const form = formOf(base, facts);
    const disputed = ofKind(last.changes, 'field').flatMap((change) => {
      const [first, name] = [firstUnseen(change, read), [change.type, ...change.path].join()];
      if (read.has(change) || first?.change !== firstUnseen(change, form.past)?.change) return [];
      if (change.saw.has(base) && (first?.change === change || !seen?.own)) return [];
      if (change.saw.has(base) && this.#writer.exempt('copied-dispute', this.#writer.disputes(change))) return name;
      return base.disputed.includes(name) || !hasFound(first, fieldOf(form.value, change.path)) ? name : [];
    });
    const wins = ofKind(last.changes, 'field')
      .filter(
        (change) =>
          change.type === 'json' &&
          read.has(change) &&
          !change.saw.has(base) &&
          last.wonByPut?.includes(change.path.join('.')),
      )
      .sort((one, other) => one.path.join().localeCompare(other.path.join()))
      .map((against) => ({ against, held: fieldOf(last.value, against.path) }));
    return { past, disputed, wins: [...base.wins, ...wins].slice(-WINS_MAX), lacksWins };
  }

  #writeBeside(step: Overwrite, seen: Seen, causal: CausalMetadata): void {
    const { nowMs, past, lacksWins } = this.#writer;
    const [facts, isPut] = [this.#standing, step.kind === 'put'];
    const others = seen.isOfOne
      ? othersBesideOne(seen, isPut, facts, nowMs, lacksWins || !seen.past!.isSubsetOf(past))
      : othersBesideContent(seen.named, facts, nowMs);
    const folded = others.folded.filter(({ asPut }) => !isAbsent(asPut!()));
    const rewritten = others.rewritten.filter(({ value }) => !isAbsent(value));
    this.#dropUnshown();
    const isIncluded = (count: Count) =>
      !seen.isOfOne ||
      !seen.type ||
      (count.type === seen.type && !seen.countsOfSiblings?.has(count)) ||
      past.has(count);
    this.replaces.push(...ofKind([...seen.facts], 'count').filter(isIncluded));
    this.#replace((fact) =>
      fact.kind === 'value'
        ? !folded.some(({ base }) => base === fact)
        : fact.kind === 'tombstone' || !seen.isOfOne || seen.facts.has(fact),
    );
    const replaced = seen.isOfOne ? past.intersection(seen.past!) : past;
    for (const { base, asPut, endMs, changes } of folded) {
      const form = formOf(base!, facts);
      if (changes.length > 0 || endMs !== form.endMs)
        this.#state({ kind: 'fold', of: base!, value: asPut!(), endMs, past: form.past.union(replaced) });
    }
    for (const { value, endMs } of rewritten.toReversed())
      this.#state({ kind: 'value', value, endMs, ...causal, past: causal.past.intersection(past) });
    if (step.kind === 'put') this.#state({ kind: 'value', value: step.value, endMs: step.endMs, ...causal });
    else if (rewritten.length === 0) this.#state({ kind: 'tombstone', endMs: endOfKey(facts, nowMs, false) });
  }

  /** Without a named end, the TTL is an implied one. Returns its end. */
  #setTtl(namedMs: number | undefined, isImplied = namedMs === undefined): number {
    const endMs = namedMs ?? this.#writer.nowMs + this.#writer.defaultTtlMs;
    this.#replace(({ kind }) => kind === 'ttl');
    this.#state({
      kind: 'ttl',
      endMs,
      isImplied,
      saw: new Set(heldValues(this.#standing, this.#writer.isLww)),
    });
    return endMs;
  }

  #editFields(step: FieldStep, values: readonly Whole[]): void {
    const [type, winner] = [step.type as ObjectType, values[0]];
    const keepsEnd = winner && (step.kind === 'count' || step.endMs === undefined);
    const endMs = keepsEnd ? winner.endMs : this.#setTtl(step.endMs);
    const leafOf = (given: Json) => (given === (step.removeWith ?? null) ? undefined : given);
    const walk = (patch: Fields, before: Json | undefined, parent: Path): void => {
      for (const [name, given] of Object.entries(patch)) {
        const [path, found] = [[...parent, name], fieldAt(before, [name])];
        if (step.kind === 'count' && !isObject(given))
          this.#state({ kind: 'count', type, path, by: Number(given), endMs });
        else if (!isObject(given) || !isObject(found))
          this.#setField(type, path, found, isObject(given) ? {} : leafOf(given), values);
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
    const stored = winner?.base;
    const isStored =
      stored &&
      fieldOf(formOf(stored, this.#standing).value, path) !== undefined &&
      !ofKind(this.#standing, 'field').some(
        (one) => one.type === type && isWithin(path, one.path) && one.saw.has(stored),
      );
    if (to === undefined && shown === undefined && !earlier && !hasOthers && !isStored) return;
    if (this.#writer.isLww && winner?.conflicts?.some((conflict) => isWithin(conflict.split('.'), path)))
      this.ledger.push(...losersAmong(values).filter(({ base, value }) => base === winner.base && value.type === type));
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
    const saw = heldValues(this.#standing, this.#writer.isLww).filter(
      (value) => wasSeen(value) || !keeping.some(({ base }) => base === value),
    );
    const staysBelow = (fact: Fact) =>
      keeping.length > 0 || (isObject(to) && shown === undefined && fact.kind === 'field' && fact.to === undefined);
    const replaced = this.#standing.filter(
      (fact) => isInside(fact) && (!staysBelow(fact) || ('path' in fact && fact.path.length === path.length)),
    );
    this.#replace((fact) => replaced.includes(fact));
    const line = earlier ? [...earlier.earlier, { change: earlier }] : [];
    const others = replaced.filter((fact) => fact !== earlier);
    const before =
      type === 'json' ? [...line, ...forgotten(others)] : forgotten([...line.map(({ change }) => change), ...others]);
    this.#state({
      kind: 'field',
      type,
      path,
      earlier: before,
      found: keeping.length > 0 ? undefined : shown,
      to,
      saw: new Set(saw),
    });
  }
}

/** Of such changes, a field remembers only that the last of each store was there. */
function forgotten(changes: readonly Fact[]): readonly Earlier[] {
  const sorted = changes.toSorted((one, other) => one.store.localeCompare(other.store) || one.order - other.order);
  return [...new Map(sorted.map((change) => [change.store, { change, isForgotten: true }])).values()];
}
