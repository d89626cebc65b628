// The laws of merging, as a user would state them. They know only what clients have sent, what those were answered, and which writes have
// reached a replica. They look into no record and no context.

import { FIELDS, type Workload } from './histories.ts';

export const LAWS = {
  agree: 'Replicas that have the same writes agree, in whatever order they got them.',
  once: 'No increment counts twice, and nothing shows that nobody wrote.',
  kept: 'What was written shows, at least as a conflict, until somebody who saw it replaces it or its lifetime ends.',
  alone: 'Writing back what was read changes only the fields that the client has changed.',
  few: 'A write adds at most one value.',
  gone: 'Nothing of an ended or deleted key shows in a later one, and neither does its lifetime.',
  ends: 'A key ends if all who created it gave it a lifetime.',
  taken: 'A put is refused only if its client asks for that. No write is if its replica has just what the client read.',
  told: 'A delete or removal holds, or a read lists it as overruled. None is listed that has met no other write.',
};

export type Law = keyof typeof LAWS;
export type Body = Readonly<Record<string, string | number>>;

export interface Value {
  readonly body: Body;
  readonly endMs: number;
  /** The names of the fields that the answer lists as conflicts. */
  readonly conflicts: readonly string[];
}

/** What a read gives, and `all` of that together with the ledger. */
export interface View {
  readonly values: readonly Value[];
  readonly all: readonly Value[];
  /** The deletes and removals that the read lists, each with the replica that took it. */
  readonly overruled: readonly { readonly at: number; readonly path: readonly string[] }[];
}

/** A field's value, or an increment. The increments of a history are powers of 4, so a sum tells which it has, and how often. */
export interface Fact {
  readonly field: string;
  readonly value?: string | number;
  readonly by?: number;
}

export interface Write {
  readonly name: string;
  /** The replica that took it. */
  readonly at: number;
  /** By the clock of its replica. */
  readonly timeMs: number;
  /** When its client was told that the key ends. */
  readonly endMs: number;
  /** The writes that its client had seen. */
  readonly saw: ReadonlySet<Write>;
  /** The writes that its replica had. */
  readonly met: ReadonlySet<Write>;
  readonly before: View;
  readonly facts: readonly Fact[];
  /** Whether it is meant to replace a fact that it saw. */
  readonly replaces: (fact: Fact) => boolean;
  /** The fields that a merge sets or removes. */
  readonly sets?: readonly string[];
  /** What was written back after a read. */
  readonly body?: Body;
  /** The write that has given it its context, if no read has. */
  readonly previous?: Write | undefined;
  /** It is a put or a delete. */
  readonly isWhole?: boolean;
  /** It has the context of one of several values. */
  readonly isPart?: boolean;
  /** That value was not the winner. */
  readonly isOfLoser?: boolean;
  /** It increments more often than an object with many counters remembers. */
  readonly isBurst?: boolean;
  /** It has to make the inner object anew, which somebody had removed. */
  readonly remakesInner?: boolean | undefined;
  readonly deletes?: boolean;
  readonly setsEnd?: boolean;
  /** It would create a key that is absent. */
  readonly creates?: boolean;
}

export function holds(body: Body, { field, value, by }: Fact): boolean {
  return by ? Math.floor(Number(body.n ?? 0) / by) % 4 > 0 : body[field] === value;
}

const shows = (values: readonly Value[], fact: Fact) => values.some(({ body }) => holds(body, fact));
const areConcurrent = (one: Write, other: Write) => one !== other && !one.saw.has(other) && !other.saw.has(one);
export const begins = ({ creates, before }: Write) => creates === true && before.values.length === 0;

type WrittenFact = Fact & { readonly write: Write };

export interface Clocks {
  /** The time by the clock that is furthest ahead. */
  readonly latestMs: number;
  /** How far the clocks are apart. */
  readonly skewMs: number;
}

/** Judges what one replica shows, by the writes that have reached it. */
export class Judge {
  readonly #workload: Workload;
  readonly #writes: readonly Write[];
  readonly #view: View;
  readonly #clocks: Clocks;
  readonly #facts: readonly WrittenFact[];
  readonly #wholes: readonly Write[];
  readonly #deletes: readonly Write[];
  readonly #former: ReadonlySet<Write>;
  readonly #present: readonly Write[];

  constructor(workload: Workload, writes: readonly Write[], view: View, clocks: Clocks) {
    this.#workload = workload;
    this.#writes = writes;
    this.#view = view;
    this.#clocks = clocks;
    this.#facts = writes.flatMap((write) => write.facts.map((fact) => ({ ...fact, write })));
    this.#wholes = writes.filter(({ isWhole }) => isWhole);
    this.#deletes = writes.filter(({ deletes }) => deletes);
    this.#former = new Set(writes.filter(begins).flatMap((birth) => this.#writesOfKeyBefore(birth)));
    this.#present = writes.filter((write) => !write.deletes && !this.#former.has(write));
  }

  *complaints(): Generator<readonly [Law, string]> {
    const { values } = this.#view;
    for (const { body, endMs } of values) {
      const held = this.#facts.filter((fact) => holds(body, fact));
      if (typeof body !== 'object') yield ['once', 'nobody wrote this instead of an object'];
      if (Number(body.n ?? 0) !== held.reduce((sum, { by = 0 }) => sum + by, 0))
        yield ['once', 'the sum is not one of increments'];
      for (const field of FIELDS)
        if (body[field] !== undefined && !held.some((fact) => fact.field === field))
          yield ['once', `nobody wrote this ${field}`];
      if (this.#former.size > 0 && !this.#present.some((write) => write.endMs === endMs))
        yield ['gone', 'no writer of this key was told that end'];
    }
    // A conflict in a field lists an object once for each party, so values are counted only while there is none.
    if (values.every(({ conflicts }) => conflicts.length === 0) && values.length > this.#valuesMax())
      yield ['few', `${this.#writes.length} writes have left ${values.length} values`];
    for (const fact of this.#facts) yield* this.#complaintsAbout(fact);
  }

  /** Two replicas that each turn the versions of one conflict into values, without knowing of the other, leave those versions twice. */
  #valuesMax(): number {
    const splitting = this.#wholes.filter(
      ({ isPart, before }) => isPart && before.values.some(({ conflicts }) => conflicts.length > 0),
    );
    const repeating = splitting.filter((one, at) =>
      splitting.slice(0, at).some((other) => !one.met.has(other) && !other.met.has(one)),
    );
    return repeating.reduce((sum, { before }) => sum + before.values.length - 1, this.#writes.length);
  }

  *#complaintsAbout(fact: WrittenFact): Generator<readonly [Law, string]> {
    const { write } = fact;
    const { values, all } = this.#view;
    const replacers = this.#writes.filter((one) => one.saw.has(write) && one.replaces(fact));
    const isCopied = this.#writes.some((one) => one !== write && one.body && holds(one.body, fact));
    const isOver = this.#former.has(write) || replacers.some(({ deletes }) => deletes);
    // Where the store cannot tell which increments a client had seen, they may become a conflict.
    const isUnclear = this.#writes.some((one) => one.isBurst && this.#wholes.some((whole) => !whole.saw.has(one)));
    // Who replaces one version of an object with a conflict keeps the others, also against a concurrent delete.
    const isKept = this.#wholes.some(
      (one) =>
        one.isPart &&
        one.before.values.some(({ conflicts }) => conflicts.length > 0) &&
        shows(one.before.values, fact) &&
        !this.#deletes.some(({ saw }) => saw.has(one)),
    );
    // The object that such a put has left beside its own holds unseen increments, so it outlives a delete by the put's client.
    const isLeftByPut = this.#writes.some(
      (burst) =>
        burst.isBurst &&
        this.#deletes.some(
          ({ saw }) => !saw.has(burst) && this.#wholes.some((put) => put.body && saw.has(put) && put.met.has(burst)),
        ),
    );
    if (
      isOver &&
      !isLeftByPut &&
      !isCopied &&
      !this.#workload.repeats &&
      shows(isUnclear || isKept ? values.slice(0, 1) : values, fact)
    )
      yield ['gone', `${write.name} was over`];

    if (values[0] && !isUnclear && this.#isOrderly()) {
      const wins = holds(values[0].body, fact);
      if (wins && isCopied && replacers.some((one) => one.sets && !this.#hasRival(one, fact.field)))
        yield ['alone', `${write.name} was replaced and is back`];
      // A replica that lacks the single value which a client has read cannot tell which increments that includes either.
      const mayBeIncluded =
        fact.by && this.#wholes.some(({ isPart, saw, met }) => isPart && met.has(write) && !saw.isSubsetOf(met));
      // A put takes in the increments that it has read, so they lose with it to a new object.
      const losesWithPut =
        fact.by &&
        this.#wholes.some(
          (put) => put.saw.has(write) && this.#writes.some((one) => one.remakesInner && areConcurrent(one, put)),
        );
      const mayLose = mayBeIncluded || losesWithPut || replacers.length > 0;
      if (!wins && !mayLose && shows(all, fact) && !this.#hasRival(write, fact.field))
        yield ['alone', `${write.name} has lost without a rival`];
    }
    if (!shows(all, fact) && replacers.length === 0 && !this.#mayBeGone(fact)) yield ['kept', `${write.name} is lost`];
  }

  /** The writes that knew nothing of this beginning or a later one, if each was deleted or had been told that it ends before. */
  #writesOfKeyBefore(birth: Write): readonly Write[] {
    const [writes, deletes] = [this.#writes, this.#deletes];
    const isLater = (one: Write) => one.met.has(birth) || (one.timeMs >= birth.timeMs && !birth.met.has(one));
    const later = writes.filter((one) => begins(one) && isLater(one));
    const old = writes.filter((write) => !write.deletes && !later.some((one) => one === write || write.met.has(one)));
    // Clocks that differ cannot tell which of two beginnings was the earlier.
    const isClose = (one: Write) => one !== birth && Math.abs(one.timeMs - birth.timeMs) <= this.#clocks.skewMs;
    if (writes.some((one) => begins(one) && isClose(one) && !one.met.has(birth) && !birth.met.has(one))) return [];
    // A client has read the old key, and written it back into the new one.
    if (writes.some((write) => write.body && !old.includes(write) && !later.some((one) => write.saw.has(one))))
      return [];
    if (old.every(({ endMs }) => endMs <= birth.timeMs - this.#clocks.skewMs)) return old;
    // A write that can create the key outlives a delete that had not seen it. The two keys are one if somebody wrote while both were alive.
    const isAliveIn = (known: ReadonlySet<Write>) =>
      old.some((one) => one.creates && known.has(one) && !deletes.some((by) => known.has(by) && by.saw.has(one)));
    const wereOne = writes.some(({ met }) => later.some((one) => met.has(one)) && isAliveIn(met));
    return wereOne || isAliveIn(new Set(writes)) ? [] : old;
  }

  /** Whether there is one line of whole values, so that it is clear which fields the winner must have. */
  #isOrderly(): boolean {
    if (this.#workload.repeats || this.#workload.hasTtls || this.#deletes.length > 0) return false;
    // Who writes a loser back makes it the winner, which lacks what the former one had won.
    if (this.#wholes.some(({ isOfLoser }) => isOfLoser)) return false;
    // If a replica lacks the value that a client replaces, timestamps may decide between the two.
    if (this.#clocks.skewMs > 0 && this.#wholes.some(({ saw, met }) => !saw.isSubsetOf(met))) return false;
    const ofAllFields = this.#writes.filter(({ isWhole, sets = [] }) => isWhole || sets.length > 1);
    return !ofAllFields.some((one) => this.#wholes.some((other) => areConcurrent(one, other)));
  }

  #hasRival(of: Write, field: string): boolean {
    const competes = ({ sets, isWhole, body, facts, remakesInner }: Write) =>
      sets?.includes(field) ||
      (remakesInner && of.isWhole) ||
      (isWhole && !body) ||
      (facts[0]?.field === field && !of.facts[0]?.by);
    return this.#writes.some((one) => areConcurrent(one, of) && competes(one));
  }

  /** The reasons for which a fact may be gone that nobody has replaced. The guide names each. */
  #mayBeGone(fact: WrittenFact): boolean {
    const { write } = fact;
    const writes = this.#writes;
    if (this.#former.has(write)) return true;
    // It was gone already where somebody wrote, and that was judged then.
    if (writes.some(({ met, before }) => met.has(write) && (!shows(before.all, fact) || before.values.length === 0)))
      return true;
    // A delete has seen it in a value that a client had read elsewhere and written back.
    if (
      this.#deletes.some(({ saw }) => [...saw].some((put) => put.body && put.saw.has(write) && holds(put.body, fact)))
    )
      return true;
    // A plain merge needs its key. So it goes with a delete that it had not seen, or if somebody saw the key end.
    const endsKey = (one: Write) => one.deletes || (begins(one) && one.met.size > 0);
    if (!write.creates && writes.some((one) => endsKey(one) && !write.saw.has(one))) return true;
    // It also goes with an unseen put that has taken in what had outlived a delete, and has lost to that delete. The ledger has the put.
    const hasLostToDelete = (put: Write) =>
      this.#deletes.some((one) => areConcurrent(one, put)) &&
      put.facts.some((own) => own.field === fact.field && shows(this.#view.all, own) && !shows(this.#view.values, own));
    if (!write.creates && this.#wholes.some((put) => areConcurrent(put, write) && hasLostToDelete(put))) return true;
    // A key has one lifetime, so one that was given concurrently counts too.
    // A value in the ledger keeps the end that it had, from its own write or from an edit of it.
    const isOfValue = (one: Write) => one === write || (one.setsEnd && shows(one.before.values, fact));
    const prolongs = (one: Write, { setsEnd, saw, before }: Write) =>
      setsEnd && saw.has(one) && (!isOfValue(one) || shows(before.values, fact));
    const isProlonged = (one: Write) => this.#deletes.length === 0 && writes.some((other) => prolongs(one, other));
    if (this.#present.some((one) => one.endMs <= this.#clocks.latestMs && !isProlonged(one))) return true;
    return this.#isSameContentReplaced(fact);
  }

  /** A merge in another region, or on another sibling, replaces the field of a put too if it has replaced the same content. */
  #isSameContentReplaced(fact: WrittenFact): boolean {
    const carries = (put: Write) =>
      put === fact.write || (put.body && put.saw.has(fact.write) && (put.isPart || holds(put.body, fact)));
    const isElsewhere = (merge: Write, put: Write) =>
      put.isOfLoser ||
      this.#wholes.some(
        (other) => put.previous && other.met.has(put.previous) && put.met.has(other) && !put.saw.has(other),
      ) ||
      [put, ...put.saw].some((other) => !other.met.has(merge) && !merge.met.has(other)) ||
      this.#wholes.some((other) => areConcurrent(other, put) && merge.saw.has(other));
    // The versions that a put keeps beside its own are made of what its store has.
    const isMissed = (merge: Write, put: Write) => !put.saw.has(merge) || (put.isPart && !put.met.has(merge));
    const merges = this.#writes.filter(({ sets, before }) => sets?.includes(fact.field) && shows(before.values, fact));
    return this.#wholes.some(
      (put) => carries(put) && merges.some((one) => isMissed(one, put) && isElsewhere(one, put)),
    );
  }
}
