import type { Context } from '@meridian/core/record/causality/context';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import type { Edit } from '@meridian/core/record/edits/edit';
import type { Sibling } from '@meridian/core/record/entries/record';
import { contentTypeFor } from '@meridian/core/record/values/object-types';
import { CONTEXT_TALLIES_MAX } from '@meridian/core/record/view/contexts';
import { holdsValue } from '@meridian/core/record/view/key-parts';
import type { WholeValue } from '@meridian/core/record/view/whole-values';
import type { RecordWriter } from '@meridian/core/record/write/record-writer';
import { Exemptions } from '../exemptions.ts';
import type { Exempt, Exemption } from './exemptions.ts';
import { FIELDS, type History, type Step } from './histories.ts';
import { Judge } from './judge.ts';
import { begins, holds, type Law, type Value, type View, type Write } from './laws.ts';
import { complaintsOfOverruled } from './overruled.ts';
import { isDead, Replica, withoutEndingLosers } from './replica.ts';

const NEVER = Number.POSITIVE_INFINITY;
const STEP_MS = 30;
/** More increments than a count remembers. */
const BURST = 9;

/** What a client has last read or saved. */
interface Held extends Value {
  readonly context: Context;
  readonly saw: ReadonlySet<Write>;
  readonly isPart: boolean;
  readonly isOfLoser: boolean;
  readonly own?: Write;
  /** Its context lacks some of what it has seen, because the replica that gave it did. */
  readonly hasLessContext: boolean;
}

type Act = (writer: RecordWriter) => ReturnType<RecordWriter['edit' | 'overwrite']>;

/** Plays a history on replicas of the real core, and has each judged whenever it changes. */
export class HistoryRun {
  /** The first complaint for each broken law. */
  readonly broken = new Map<Law, string>();
  readonly story: string[] = [];
  readonly exemptions: Exemptions<Exemption>;
  readonly #exempt: Exempt = (name, applies) => this.exemptions.grants(name, applies);
  readonly #history: History;
  readonly #replicas: readonly Replica[];
  /** The writes that have reached each replica. */
  readonly #has: ReadonlySet<Write>[];
  readonly #clients: (Held | undefined)[] = [];
  #nowMs = 10_000;
  #increments = 0;

  constructor(history: History, without?: Exemption) {
    const { aheadMs, isLww, steps, workload } = history;
    this.exemptions = new Exemptions(without);
    this.#history = history;
    this.#replicas = aheadMs.map((ms, at) => new Replica(at, isLww, () => this.#nowMs + ms));
    this.#has = aheadMs.map(() => new Set());
    for (const step of steps) {
      this.#nowMs += STEP_MS;
      this.#actions[step.action]!(step);
    }
    this.#heal();
    if (workload.mustEnd && this.#view(0).values.some(({ endMs }) => endMs === NEVER))
      this.#complain('ends', 'the counter has no TTL');
    for (const ms of workload.hasTtls ? [1_100, 5_000] : []) {
      this.#nowMs += ms;
      this.#judge(0);
    }
  }

  readonly #actions: Readonly<Record<string, (step: Step) => unknown>> = {
    wait: ({ waitMs }) => (this.#nowMs += waitMs),
    send: ({ at, to }) => {
      this.#tell(`${at} reaches ${to}`);
      this.#send(at, to);
    },
    heal: () => this.#heal(),
    collect: ({ at }) => {
      const isEverywhere = this.#has.every((has) => has.symmetricDifference(this.#has[at]!).size === 0);
      if (!isEverywhere || !isDead(this.#replicas[at]!.bytes, this.#nowMs)) return;
      this.#tell(`${at} removes the record`);
      this.#replicas[at]!.remove();
    },
    merge: ({ at, field, value }) => this.#set(at, field, value),
    create: ({ at, field, value, ttlMs }) => this.#set(at, field, value, true, ttlMs),
    remove: ({ at, field }) => this.#set(at, field, null),
    reset: ({ at, isUsual }) => this.#set(at, 'n', isUsual ? null : 0),
    clear: ({ at }) => {
      const about = { sets: [...FIELDS, 'n'], replaces: () => true };
      this.#write(at, 'remove the inner object', edit({ kind: 'merge', patch: this.#bytesOf(null) }), about);
    },
    touch: ({ at, ttlMs = null }) => {
      const made: Edit = { kind: 'touch', ttlMs };
      const act: Act = (writer) => (writer.hasValue ? writer.edit(made) : writer.touchDeleted(made));
      this.#write(at, 'touch', act, { setsEnd: true });
    },
    widen: ({ at }) => {
      const fields = Array.from({ length: CONTEXT_TALLIES_MAX + 1 }, (_, index) => [`x${index}`, 1]);
      const steps = this.#bytesOf(Object.fromEntries(fields));
      this.#write(at, 'count in many fields', edit({ kind: 'increment-fields', steps }), { creates: true });
    },
    add: (step) => this.#add(step),
    // A rate limiter: INCR, and EXPIRE if that has created the key. A delete may come between the two.
    hit: (step) => {
      if (!begins(this.#add(step)!)) return;
      if (step.isUsual) this.#actions.send!(step);
      if (step.rank > 0) this.#actions.delete!(step);
      this.#actions.touch!({ ...step, ttlMs: 1_000 });
    },
    put: ({ at, field, value, ttlMs = NEVER }) => {
      const [body, facts] = this.#history.workload.isNumber ? [0, []] : [{ [field]: value }, [{ field, value }]];
      const endMs = this.#replicas[at]!.nowMs() + ttlMs;
      const about = { isWhole: true, creates: true, setsEnd: true, endMs, facts, replaces: () => true };
      this.#write(at, `put ${brief(body)}`, this.#overwrite(body, endMs), about);
    },
    delete: ({ at }) => {
      if (!this.#history.isLww && !holdsValue(this.#replicas[at]!.record)) return;
      this.#write(at, 'delete', this.#overwrite(null, NEVER), DELETE);
    },
    read: (step) => this.#read(step),
    save: (step) => this.#save(step),
    update: (step) => {
      this.#read({ ...step, client: 2 });
      this.#save({ ...step, client: 2 });
    },
    drain: ({ at, client }) => {
      const held = this.#clients[client];
      if (!held || this.#exempt('no-delete-of-one-value', held.isPart)) return;
      const mustFetch = (this.#history.isLww || held.own) && !held.saw.isSubsetOf(this.#has[at]!);
      if (this.#exempt('no-delete-at-lagging-store', mustFetch)) return;
      const act = this.#overwrite(null, NEVER, held.context);
      this.#write(at, `client ${client} deletes what it has read`, act, { ...DELETE, saw: held.saw });
    },
  };

  #set(at: number, field: string, value: string | number | null, create = false, ttlMs?: number): void {
    const patch = this.#bytesOf({ [field]: value });
    const act = edit({ kind: 'merge', patch, create, ttlMs, type: this.#history.workload.type });
    this.#write(at, `merge ${brief({ [field]: value })}${create ? ' with create' : ''}`, act, {
      creates: create,
      sets: [field],
      setsEnd: ttlMs !== undefined,
      facts: value ? [{ field, value }] : [],
      replaces: (fact) => fact.field === field,
    });
  }

  #add({ at, ttlMs, isUsual }: Step): Write | undefined {
    const { isNumber, type, first } = this.#history.workload;
    const by = 4 ** this.#increments++;
    const amounts = [by, ...Array<number>(first === 'widen' && isUsual ? BURST : 0).fill(0)];
    const editOf = (n: number): Edit =>
      isNumber
        ? { kind: 'increment', by: n, ttlMs }
        : { kind: 'increment-fields', steps: this.#bytesOf({ n }), ttlMs, type };
    const act: Act = (writer) => amounts.map((amount) => writer.edit(editOf(amount)))[0];
    return this.#write(at, `add ${amounts.join(', ')}`, act, {
      creates: true,
      isBurst: amounts.length > 1,
      facts: [{ field: 'n', by }],
    });
  }

  #read({ at, client, isUsual, rank }: Step): void {
    const { values } = this.#view(at);
    const isPart = isUsual && values.length > 1;
    const taken = isPart ? Math.min(rank, values.length - 1) : 0;
    const [value, context] = [values[taken], this.#replicas[at]!.context(isPart ? taken : undefined)];
    const saw = this.#known(at);
    const hasLessContext = !saw.isSubsetOf(this.#has[at]!);
    this.#clients[client] = value && { ...value, isPart, isOfLoser: taken > 0, saw, context, hasLessContext };
    this.#tell(`at ${at}: client ${client} reads ${brief(value?.body)}${isPart ? ' with its valueContext' : ''}`);
  }

  /** Writes back what the client has read or last saved, with one field changed. */
  #save({ at, client, field, value, asksRefusal: asksRejection }: Step): void {
    const [held, replica] = [this.#clients[client], this.#replicas[at]!];
    if (!held || this.#exempt('no-put-of-expired-value', held.endMs <= replica.nowMs())) return;
    if (this.#exempt('no-put-ahead-of-own-write', held.own && !this.#has[at]!.has(held.own))) return;
    const { saw, endMs, isPart, isOfLoser, context } = held;
    const body = { ...held.body, [field]: value };
    const name = `client ${client} saves ${brief(body)}${asksRejection ? ' unless that is a conflict' : ''}`;
    const [isGone, mayBeGone] = [this.#isGoneAt(at, held), this.#mayBeGoneAt(at, held)];
    const own = this.#write(at, name, this.#overwrite(body, endMs, context, asksRejection), {
      ...{
        isWhole: true,
        creates: true,
        isPart,
        isOfLoser,
        body,
        saw,
        endMs,
        previous: held.own,
        hasLessContext: held.hasLessContext,
      },
      facts: held.body[field] === value ? [] : [{ field, value }],
      replaces: (fact) => !holds(body, fact) && (!isPart || holds(held.body, fact)),
    });
    if (own)
      this.#clients[client] = {
        ...held,
        body,
        own,
        saw: new Set([...saw, own]),
        hasLessContext: held.hasLessContext || !saw.isSubsetOf(own.met),
        context: replica.contextAfter(context),
      };
    else if (!asksRejection && !mayBeGone) this.#complain('taken', `${name} is refused`);
    if (own && isGone) this.#complain('dead', `${name} is taken`);
  }

  /** Whether the replica has what the client read, and has been without a value since. */
  #isGoneAt(at: number, { saw }: Held): boolean {
    const has = this.#has[at]!;
    const beginsAnew = (birth: Write) =>
      begins(birth) &&
      saw.isSubsetOf(birth.met) &&
      [...has].every((one) => one === birth || birth.met.has(one) || one.met.has(birth));
    return saw.isSubsetOf(has) && (this.#view(at).values.length === 0 || [...has].some(beginsAnew));
  }

  /** Whether the replica has no value, or a write that the client has not seen has deleted the key, shortened its life or found it absent. */
  #mayBeGoneAt(at: number, { saw }: Held): boolean {
    const unseen = [...this.#has[at]!.difference(saw)];
    const followsEnd = (one: Write) => begins(one) && one.met.size > 0;
    return (
      this.#view(at).values.length === 0 ||
      unseen.some((one) => one.deletes || followsEnd(one) || one.endMs <= this.#replicas[at]!.nowMs())
    );
  }

  #overwrite(json: unknown, endMs: number, context?: Context, asksRejection = false): Act {
    const [body, contentType] =
      json === null ? [null, ''] : [this.#bytesOf(json), contentTypeFor(this.#history.workload.type ?? 'json')];
    const value = { body, contentType, expiresAtMs: endMs === NEVER ? null : endMs, session: EMPTY_VECTOR };
    return (writer) => writer.overwrite(context, value, asksRejection);
  }

  #write(at: number, name: string, act: Act, about: Partial<Write & Pick<Held, 'hasLessContext'>>): Write | undefined {
    const [replica, met, before] = [this.#replicas[at]!, this.#has[at]!, this.#view(at)];
    const makesInner = this.#history.workload.isNested && !about.isWhole && !jsonOf(replica.values()[0])?.inner;
    const { answer: response, isStored } = replica.write(act);
    if (!isStored) {
      this.#tell(`at ${at}: ${name} is refused`);
      if (
        about.saw?.symmetricDifference(met).size === 0 &&
        !this.#exempt('context-has-less-than-seen', about.hasLessContext)
      )
        this.#complain('taken', `${name} is refused`);
      return undefined;
    }
    const endMs = (typeof response === 'object' ? response.expiresAtMs : null) ?? NEVER;
    const write: Write = {
      ...{ name: `"${name}"`, at, timeMs: replica.nowMs(), saw: this.#known(at), met, before, facts: [], endMs },
      ...about,
      makesInner,
      remakesInner: makesInner && [...met].some(({ sets = [] }) => sets.length > 1),
      replaces: about.replaces ?? (() => false),
    };
    this.#has[at] = new Set([...met, write]);
    this.#tell(`at ${at}: ${name}${until(write.endMs)}`);
    this.#judge(at);
    return write;
  }

  #send(from: number, to: number): void {
    const replica = this.#replicas[to]!;
    replica.bytes = replica.mergedWith(this.#replicas[from]!);
    this.#has[to] = this.#has[to]!.union(this.#has[from]!);
    this.#judge(to);
  }

  #heal(): void {
    this.#tell('all meet');
    const [last, ...others] = this.#replicas.toReversed();
    const inOtherOrder = last!.mergedWith(...others);
    for (const from of [1, 2]) this.#send(from, 0);
    for (const to of [1, 2]) this.#send(0, to);
    const records = [inOtherOrder, ...this.#replicas.map(({ bytes }) => bytes)];
    const { setting } = this.#history;
    if (
      !areEqual(records) &&
      !this.#exempt('dead-records-differ', setting === 'removal' && records.every((one) => isDead(one, this.#nowMs))) &&
      !this.#exempt('ending-losers-differ', setting === 'clocks' && areEqual(records.map(withoutEndingLosers)))
    )
      this.#complain('agree', 'the records differ');
  }

  /** The writes that a replica has, and those that their clients had read elsewhere. */
  #known(at: number): ReadonlySet<Write> {
    return [...this.#has[at]!].reduce((all, { saw }) => all.union(saw), this.#has[at]!);
  }

  #judge(at: number): void {
    const [view, has, writes] = [this.#view(at), this.#has[at]!, [...this.#known(at)]];
    const complaints = [
      ...new Judge(this.#history, { view, has, writes, nowMs: this.#nowMs }, this.#exempt).complaints(),
    ];
    for (const why of complaintsOfOverruled(this.#history.workload, writes, view, this.#exempt))
      if (!this.#exempt('replica-behind-client', writes.length > has.size)) complaints.push(['told', why]);
    for (const [law, why] of complaints) {
      const shown = view.values.map(({ body, endMs }) => brief(body) + until(endMs)).join(' | ') || 'nothing';
      this.#complain(law, `${why}: at ${this.#nowMs} replica ${at} shows ${shown}`);
    }
  }

  #view(at: number): View {
    const { isNumber, isNested } = this.#history.workload;
    const plain = (value: Sibling & Pick<WholeValue, 'conflicts'>): Value => ({
      body: isNumber ? { n: jsonOf(value) } : isNested ? (jsonOf(value).inner ?? {}) : jsonOf(value),
      endMs: value.expiresAtMs ?? NEVER,
      conflicts: value.conflicts?.flat() ?? [],
    });
    const replica = this.#replicas[at]!;
    const shown = replica.values();
    const values = shown.map(plain);
    return { values, all: [...values, ...replica.ledger().map(plain)], overruled: replica.overruled(shown[0]) };
  }

  #bytesOf(json: unknown): Uint8Array {
    return Buffer.from(JSON.stringify(this.#history.workload.isNested ? { inner: json } : json));
  }

  #tell(line: string): void {
    this.story.push(`${this.#nowMs} ${line}`);
  }

  #complain(law: Law, why: string): void {
    if (!this.broken.has(law)) this.broken.set(law, why);
  }
}

const DELETE = { isWhole: true, deletes: true, replaces: () => true };

function edit(made: Edit): Act {
  return (writer) => writer.edit(made);
}

function areEqual(records: readonly (Uint8Array | undefined)[]): boolean {
  return new Set(records.map((bytes) => bytes?.toBase64())).size === 1;
}

function jsonOf(value: Sibling | undefined) {
  return value?.body && JSON.parse(Buffer.from(value.body).toString());
}

/** Leaves out the fields that only make an object wide. */
function brief(json: unknown): string {
  return JSON.stringify(json, (name, value) => (name.startsWith('x') ? undefined : value)) ?? 'nothing';
}

function until(endMs: number): string {
  return endMs === NEVER ? '' : ` (ends at ${endMs})`;
}
