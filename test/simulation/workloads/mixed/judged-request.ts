import { hasSeen } from '@meridian/core/record/causality/context';
import type { Dot } from '@meridian/core/record/causality/dot';
import {
  covers,
  descends,
  EMPTY_VECTOR,
  sequenceIn,
  type VersionVector,
} from '@meridian/core/record/causality/version-vector';
import type { VersionedRecord } from '@meridian/core/record/entries/record';
import { digestOfText, UNKNOWN_DIGEST } from '@meridian/core/record/values/digests';
import { buildFieldPath } from '@meridian/core/record/values/paths';
import type { KeyReadResult, KeyWriteResult, ListResult } from '@meridian/server/node/service/key-values';
import { contextIn } from '../../cluster/requests.ts';
import { type Glimpse, mayBeOverlap, overlookedWrite, type Surroundings } from './context-rules.ts';
import { type Route, UNKNOWN } from './front.ts';
import { describeShown, describeVector, type KeyHistory, type KnownWrite, SHOWN } from './key-history.ts';
import { defaultTtlMsOf } from './namespaces.ts';
import {
  describeReply,
  type Expected,
  isFailedCondition,
  isFailure,
  matches,
  type Operation,
  type Reply,
  replyOf,
} from './operation.ts';
import { Draft, type Step } from './oracle/draft.ts';
import { effectOf, isDeletedWithoutEnd } from './oracle/effect.ts';
import { type Fact, ofKind, type Seen } from './oracle/facts.ts';
import { wholeValues } from './oracle/shown.ts';
import type { Shown } from './oracle/values.ts';
import { describe, fromBody, NEVER, withoutEmptyObjects } from './oracle/values.ts';
import { checkRead, keepContext, keepContextsOf, type Moment, seenIn } from './reads.ts';
import type { Extent, Listener } from './spy.ts';

/** As in `redis/execution/working-copy.ts`. */
const SHORT_TTL_MS = 1_000;

/** A store decides a write of its own. */
export interface Decision {
  readonly dot: Dot;
  readonly nowMs: number;
  readonly before: VersionedRecord | undefined;
  readonly after: VersionedRecord;
}

/** What one request has had to do with one key. */
interface Contact {
  readonly history: KeyHistory;
  /** The writes that a majority had confirmed when the request began. */
  readonly confirmed: readonly KnownWrite[];
  /** Its first read, which is that of `WATCH` if the key is watched. */
  firstRead?: Moment;
  /** Its last read. */
  read: Moment | undefined;
  /** What stores held when they updated the key during the request. If it wrote nothing, one of these has decided its reply. */
  readonly glimpses: Glimpse[];
  readonly writes: { readonly write: KnownWrite; readonly moment: Moment }[];
}

/** One request to an eventual namespace. It follows the request through reads and writes, and judges them and the reply. */
export class JudgedRequest implements Listener {
  readonly operation: Operation;
  readonly route: Route;
  requestId?: string;
  /** The session token of its last read or put. */
  session: string | undefined;
  readonly #contacts = new Map<string, Contact>();
  readonly #nowMs: () => number;
  readonly #guarded: (check: () => void) => void;
  readonly #surroundings: Surroundings;
  #update: { readonly result: unknown } | undefined;
  readonly #asksMajority: boolean;
  #isOneStep = false;

  /** `guarded` runs a check inside a node, which would catch its error. */
  constructor(
    operation: Operation,
    route: Route,
    histories: readonly KeyHistory[],
    nowMs: () => number,
    guarded: (check: () => void) => void,
    surroundings: Surroundings,
  ) {
    this.#surroundings = surroundings;
    this.operation = operation;
    this.route = route;
    this.#nowMs = nowMs;
    this.#guarded = guarded;
    this.#asksMajority = !operation.isRedis && !operation.isOneStep && ['quorum', 'strong'].includes(route.level);
    for (const history of histories) {
      const confirmed = this.#asksMajority ? history.writes.filter(({ told }) => told === 'done-by-majority') : [];
      this.#contacts.set(history.name, { history, confirmed, read: undefined, glimpses: [], writes: [] });
    }
  }

  #contact(key: string): Contact {
    return this.#contacts.get(key) as Contact;
  }

  /** Whether no write of it can follow. */
  get hasWritten(): boolean {
    const written = [...this.#contacts.values()].filter((contact) => committed(contact).length > 0).length;
    return this.operation.isOneStep ? written > 0 : !this.operation.isStepwise && written === this.#contacts.size;
  }

  onRead(key: string, { head, values }: KeyReadResult, extent: Extent, startedAtMs: number): void {
    this.session = head.session;
    this.#guarded(() => {
      const read = this.#onShown(key, { context: head.context, values }, extent, startedAtMs);
      const { history } = this.#contact(key);
      if (extent === 'all' && history.isJudged) keepContextsOf(history, read, head.context, values);
    });
  }

  onListed({ items }: ListResult, extent: Extent, startedAtMs: number): void {
    this.#guarded(() => {
      for (const item of items) this.#onShown(item.key, item, extent, startedAtMs);
    });
  }

  #onShown(key: string, shown: Parameters<typeof checkRead>[1], extent: Extent, startedAtMs: number): Moment {
    const contact = this.#contact(key);
    const times = { startedAtMs, nowMs: this.#nowMs() };
    contact.read = checkRead(contact.history, shown, extent, times, this.route.member.name);
    contact.firstRead ??= contact.read;
    if (contact.read.vector.size > 0) this.#checkMajority(contact, contact.read.vector);
    return contact.read;
  }

  onUpdateDecided(result: unknown): void {
    this.#update = { result };
  }

  onOneStep(): void {
    this.#isOneStep = true;
  }

  /** The context of a PUT's result covers what its client had seen and its own value, and no more. */
  onPut(key: string, { head }: KeyWriteResult): void {
    this.session = head.session;
    const contact = this.#contact(key);
    const { history } = contact;
    const [last] = committed(contact);
    if (!last || this.operation.isRedis || !history.isJudged) return;
    const context = contextIn(history.key, head.context);
    const allowed = new Set([...last.write.replaces, ...last.write.facts.slice(-1)]);
    const covered = new Set(history.writes.flatMap(({ dot, facts }) => (hasSeen(context, dot) ? facts : [])));
    const own = context.extraDot ? last.write.facts.slice(-1) : [];
    const facts = new Set(
      [...allowed].filter((fact) => fact.kind === 'count' || covered.has(fact) || own.includes(fact)),
    );
    keepContext(history, {
      token: head.context,
      seen: { facts, own: own[0] },
      text: `with the context of the put ${last.write.dot.sequence}`,
    });
  }

  onGlimpse(key: string, moment: Glimpse): void {
    this.#contact(key).glimpses.push(moment);
  }

  /** Adds the write to the history of its key. */
  onDecision(key: string, { dot, nowMs, before, after }: Decision): KnownWrite {
    const contact = this.#contact(key);
    const { history, read } = contact;
    const moment = { vector: before?.vector ?? EMPTY_VECTOR, nowMs };
    const earlier = committed(contact);
    const decidedOn = earlier[0]?.moment ?? read ?? moment;
    const { drafts, reply } = this.#play(new Map([[key, decidedOn]]));
    const draft = drafts.get(key) as Draft;
    const added = after.siblings.filter((one) => one.dot.sequence > (moment.vector.get(one.dot.store) ?? 0)).length;
    let steps = this.operation.isStepwise ? draft.steps.slice(earlier.length, earlier.length + added) : draft.steps;
    if (steps.length === 0 && draft.missedTouch && isDeletedWithoutEnd(history.factsIn(moment.vector)))
      steps = [draft.missedTouch];
    const isLoose = (step: Step) =>
      this.operation.hasLooseEnd || (this.operation.isRedis && namesShortTtl(step, [...drafts.values()], draft));
    steps = steps.map((step) => (isLoose(step) ? withEndOf(after, step, history) : step));
    history.stopJudging(
      'equal-values',
      steps.some((step) => namesOneOfEqualValues(step, history, moment)),
    );
    history.stopJudging(
      'other-order-of-members',
      steps.some((step) => namesAnotherSpelling(step, after)),
    );
    const hasUnjudgedKey = [...this.#contacts.values()].some((one) => !one.history.isJudged);
    history.stopJudging('unjudged-key-in-request', hasUnjudgedKey && !this.operation.isListing);
    history.tell(nowMs, `  ${dot.store}:${dot.sequence} writes it on ${describeVector(moment.vector)}`);
    if (history.isJudged) {
      if (steps.length === 0 || (earlier.length > 0 && !this.operation.isStepwise))
        throw history.broken(
          SHOWN,
          `is written by "${this.operation.text}", which should only answer ${describeReply(reply)}`,
        );
      if (this.#update && read) this.#checkCondition(history, read, moment, dot);
      if (this.#surroundings.areRulesInForce) this.#checkContextRules(history, moment, dot);
      if (before && !read && steps.some(({ kind }) => kind === 'merge' || kind === 'touch'))
        this.#checkMajority(contact, before.vector);
    }
    // Without a record, the store has removed what the new vector covers. A record that came from an empty store may lack that too.
    const removed = history
      .writesIn(after.vector)
      .filter((one) => !before || (covers(history.removed, one.dot) && !covers(before.vector, one.dot)))
      .flatMap(({ facts }) => facts);
    const known = new Set(history.writesIn(after.vector).flatMap(({ facts }) => facts));
    const effect = effectOf(history.isJudged ? steps : [], history.factsIn(moment.vector), {
      store: dot.store,
      nowMs,
      isLww: history.isLww,
      defaultTtlMs: defaultTtlMsOf(history.namespace),
      hasChanges: before?.changes !== undefined,
      nextOrder: history.nextOrder,
      read: read && seenIn(history, read.vector),
      knows: (fact) => known.has(fact),
      exempt: (name, applies) => history.exempt(name, applies),
      joinedMs: after.siblings[0]?.causal?.incarnation.firstMs,
      lacksWins: after.siblings[0]?.causal?.winDigests.includes(UNKNOWN_DIGEST) ?? false,
      disputes: ({ type, path }) =>
        after.siblings[0]?.causal?.disputedPathDigests.includes(digestOfText(buildFieldPath(type, path))) ?? false,
      past: seenIn(history, before ? before.vector : after.vector).facts,
    });
    const replaces = [...effect.replaces, ...removed];
    const write: KnownWrite = { ...effect, replaces, dot, state: 'decided', told: 'nothing', mayBeLost: false };
    history.writes.push(write);
    contact.writes.push({ write, moment: decidedOn });
    if (history.isJudged && !read && !this.operation.isStepwise)
      checkSequential(history, draft, steps, moment, after.vector);
    return write;
  }

  /** An update writes only if its store has not written the key since the read, and the key still has or lacks a value. */
  #checkCondition(history: KeyHistory, read: Moment, write: Moment, { store }: Dot): void {
    const isOvertaken = history
      .writesIn(write.vector)
      .some(
        ({ dot }) =>
          dot.store === store && dot.sequence > sequenceIn(read.vector, store) && !covers(history.removed, dot),
      );
    const [wasThere, isThere] = [read, write].map(({ vector, nowMs }) => history.shownIn(vector, nowMs).length > 0);
    if (isOvertaken || wasThere !== isThere)
      throw history.broken(
        SHOWN,
        `has changed at ${store} since "${this.operation.text}" has read it, and is still written`,
      );
  }

  #checkContextRules(history: KeyHistory, moment: Moment, { store }: Dot): void {
    const { condition, omitsExpiryAfter, text } = this.operation;
    if (omitsExpiryAfter?.expires) throw history.broken(SHOWN, `is written by "${text}", which leaves its expiry open`);
    const missed =
      condition && overlookedWrite(history, contextIn(history.key, condition.token), moment, store, this.#surroundings);
    if (missed)
      throw history.broken(
        SHOWN,
        `is written by "${text}", which has not seen ${missed.dot.store}:${missed.dot.sequence}`,
      );
  }

  #checkMajority({ history, confirmed }: Contact, vector: VersionVector): void {
    const missed = lacking(history, confirmed, vector);
    if (missed && history.isJudged)
      throw history.broken(
        8,
        `lacks ${missed.store}:${missed.sequence} for "${this.operation.text}", though a majority had it`,
      );
  }

  /** Plays the operation in the model. Keys without a moment in `given` are as the request has read them. */
  #play(given: ReadonlyMap<string, Moment>, told = this.#update?.result) {
    const drafts = new Map<string, Draft>();
    for (const [key, { history, read }] of this.#contacts) {
      const { vector, nowMs, spellings } = given.get(key) ?? read ?? { vector: EMPTY_VECTOR, nowMs: this.#nowMs() };
      const values = history
        .shownIn(vector, nowMs)
        .slice(0, spellings?.length)
        .map((value, at) => ({ ...value, spelling: spellings?.[at] }));
      drafts.set(key, new Draft(values, nowMs, defaultTtlMsOf(history.namespace), history.isLww));
    }
    const { play, playApart = play } = this.operation;
    const reply: Expected = replyOf(() =>
      (this.#isOneStep ? play : playApart)((key) => drafts.get(key) as Draft, told),
    );
    return { drafts, reply };
  }

  onReply(reply: Reply): void {
    const contacts = [...this.#contacts.values()];
    const writes = contacts.flatMap((contact) => contact.writes.map(({ write }) => write));
    if (isFailedCondition(reply)) this.#checkFailedCondition();
    if (reply === '-INVALID_PARAMETER' && this.operation.omitsExpiryAfter?.expires === false)
      throw contacts[0]!.history.broken(SHOWN, `asks "${this.operation.text}" for an expiry, though none was read`);
    if (isFailure(reply)) {
      const isOneWrite = this.operation.isOneStep || (contacts.length === 1 && !this.operation.isStepwise);
      if (isOneWrite && !JSON.stringify(reply).includes(UNKNOWN)) for (const write of writes) write.told = 'refused';
      return;
    }
    for (const write of writes)
      if (write.state === 'committed') write.told = this.#asksMajority ? 'done-by-majority' : 'done';
    if (!contacts.every(({ history }) => history.isJudged)) return;
    const { watched } = this.operation;
    if (watched) this.#checkWatched(watched, reply === null);
    if (!watched || reply !== null) this.#checkReply(reply);
  }

  /** Only a context is a condition in an eventual namespace. An update that is overtaken has to begin again by itself. */
  #checkFailedCondition(): void {
    const key = this.operation.keys[0] as string;
    const { history, glimpses } = this.#contact(key);
    if (!history.isJudged) return;
    const { condition } = this.operation;
    const [step] = (this.#play(new Map()).drafts.get(key) as Draft).steps;
    if (condition && this.#surroundings.areRulesInForce) {
      const context = contextIn(history.key, condition.token);
      const isNumber = ({ value }: Pick<Shown, 'value'>): boolean =>
        value.type === 'text' && /^-?\d+$/.test(value.text);
      const replacesNumber = ({ vector, nowMs }: Glimpse): boolean =>
        step?.kind === 'put' && isNumber(step) && history.shownIn(vector, nowMs).every(isNumber);
      if (glimpses.some((one) => mayBeOverlap(history, context, one, this.#surroundings, replacesNumber(one)))) return;
    }
    // A value that has gone early is not written back. The laws of merging judge exactly when that is so.
    const mayBeDeleted = ({ facts, incarnation }: Seen): boolean => {
      const endsValue = (fact: Fact): boolean =>
        !facts.has(fact) && (fact.kind === 'tombstone' || fact.incarnation[0] > (incarnation?.firstMs ?? NEVER));
      return glimpses.some(
        ({ vector, nowMs }) =>
          history.shownIn(vector, nowMs).length === 0 || [...seenIn(history, vector).facts].some(endsValue),
      );
    };
    if (step?.kind === 'put' && typeof step.context === 'object' && mayBeDeleted(step.context)) return;
    const seen = step?.kind === 'delete' && typeof step.context === 'object' && step.context;
    const isInDoubt = seen && glimpses.some(({ vector }) => mayNotFindValue(seen, seenIn(history, vector)));
    if (history.exempt('delete-of-one-is-refused', isInDoubt)) return;
    throw history.broken(SHOWN, `answers CONDITION_FAILED to "${this.operation.text}", though no condition has failed`);
  }

  /** A transaction is given up if a watched key has changed, and only then. A key that has no value before or after may count either way. */
  #checkWatched(watched: readonly string[], isGivenUp: boolean): void {
    const changes = watched.map((key) => changeSinceWatch(this.#contact(key)));
    const hasWritten = [...this.#contacts.values()].some((contact) => committed(contact).length > 0);
    const { history } = this.#contact(watched[0] as string);
    const hasChanged = changes.includes('shown');
    const isRight =
      isGivenUp === hasChanged || history.exempt('watch-of-absent-key', isGivenUp && changes.includes('unseen'));
    if (isRight && !(isGivenUp && hasWritten)) return;
    throw history.broken(
      SHOWN,
      `${isGivenUp ? 'gives up' : 'runs'} "${this.operation.text}", though the changes of the watched keys are: ${changes.join()}`,
    );
  }

  #checkReply(reply: Reply): void {
    let choices: ReadonlyMap<string, Moment>[] = [new Map()];
    for (const [key, contact] of this.#contacts) {
      const known = committed(contact)[0]?.moment ?? contact.read;
      const { history, confirmed, glimpses } = contact;
      const possible = glimpses.filter(({ vector }) => vector.size === 0 || !lacking(history, confirmed, vector));
      const moments = known ? [known] : this.operation.isListing ? [] : possible;
      if (moments.length > 0)
        choices = choices.flatMap((choice) => moments.map((one) => new Map(choice).set(key, one)));
    }
    const plays = choices.map((choice) => this.#play(choice, reply));
    const fitting = plays.filter((play) => matches(play.reply, reply));
    const { history } = this.#contact(this.operation.keys[0] as string);
    const responses = `answers ${describeReply(reply)} to "${this.operation.text}" at ${this.route.member.name}`;
    if (fitting.length === 0)
      throw history.broken(
        SHOWN,
        `${responses}, and not ${[...new Set(plays.map((play) => describeReply(play.reply)))].join(' or ')}`,
      );
    if (!fitting.some(({ drafts }) => [...drafts].every(([key, draft]) => isCarriedOut(this.#contact(key), draft))))
      throw history.broken(1, `${responses}, and has not written it`);
  }
}

function committed({ writes }: Contact): Contact['writes'] {
  return writes.filter(({ write }) => write.state === 'committed');
}

/** A context names a value by its bytes. The oracle cannot tell objects apart that differ only in the order of their members. */
function namesOneOfEqualValues(step: Step, history: KeyHistory, { vector, nowMs }: Moment): boolean {
  const named = 'context' in step && typeof step.context === 'object' && step.context.named;
  return (
    !!named && history.shownIn(vector, nowMs).filter(({ value }) => describe(value) === describe(named)).length > 1
  );
}

/** For the same reason, it cannot know that the named object now has its members in another order, and so is kept as another value. */
function namesAnotherSpelling(step: Step, { siblings }: VersionedRecord): boolean {
  const seen = 'context' in step && typeof step.context === 'object' ? step.context : undefined;
  const named = seen?.named;
  if (named?.type !== 'json') return false;
  return siblings.some(
    ({ body, contentType }) =>
      body &&
      Buffer.from(body).toString() !== seen?.spelling &&
      describe(fromBody({ body, contentType })) === describe(named),
  );
}

/** Whether a context names one value, and a store lacks that value or has other changes than those that made it. */
function mayNotFindValue({ isOfOne, own, facts, past = facts }: Seen, { facts: held }: Seen): boolean {
  if (own && !held.has(own)) return true;
  return !!isOfOne && (past.size !== held.size || [...past].some((fact) => !held.has(fact)));
}

function changeSinceWatch({ history, firstRead, read }: Contact): 'none' | 'unseen' | 'shown' {
  const [before, after] = [firstRead as Moment, read as Moment];
  const [had, has] = [before, after].map(({ vector, nowMs }) => history.shownIn(vector, nowMs).length > 0);
  if (had !== has) return 'shown';
  if (descends(before.vector, after.vector) && descends(after.vector, before.vector)) return 'none';
  return has ? 'shown' : 'unseen';
}

/** One of these writes that the vector does not cover, and that has not been removed. */
function lacking(history: KeyHistory, writes: readonly KnownWrite[], vector: VersionVector): Dot | undefined {
  return writes.find(
    ({ dot, mayBeLost }) =>
      !covers(vector, dot) && !covers(history.removed, dot) && !history.exempt('lost-disk', mayBeLost),
  )?.dot;
}

/** Steps need a write, unless they leave no value where there is none. */
function isCarriedOut(contact: Contact, { steps, winner, before }: Draft): boolean {
  if (steps.length === 0 || committed(contact).length > 0) return true;
  const wasAbsent = contact.glimpses.some(({ vector, nowMs }) => contact.history.shownIn(vector, nowMs).length === 0);
  if (!winner && (before.length === 0 || wasAbsent)) return true;
  const deletesOne = (step: Step) =>
    step.kind === 'delete' && typeof step.context === 'object' && (step.context.named || step.context.isOfOne);
  return contact.history.exempt('delete-of-one-writes-nothing', steps.every(deletesOne));
}

/** Such a TTL counts from the write, and not from the read before it. An end that a put keeps or copies does not move. */
function namesShortTtl(step: Step, all: readonly Draft[], { nowMs }: Draft): boolean {
  if (step.kind !== 'put' || step.endMs - nowMs >= SHORT_TTL_MS) return false;
  return !all.some(({ before }) => before[0]?.endMs === step.endMs);
}

function withEndOf({ siblings: [written] }: VersionedRecord, step: Step, history: KeyHistory): Step {
  const endMs = written?.expiresAtMs ?? NEVER;
  const isNear = step.kind === 'put' && endMs >= step.endMs - 1 && endMs < step.endMs + 10_000;
  return isNear && history.exempt('copied-end', endMs !== step.endMs) ? { ...step, endMs } : step;
}

/** A check of the rules themselves: where a key has one value, a write does at its own store what it would do in a single place. */
function checkSequential(
  history: KeyHistory,
  draft: Draft,
  steps: readonly Step[],
  { vector: before, nowMs }: Moment,
  vector: VersionVector,
): void {
  const hasContext = (step: Step) =>
    'context' in step && typeof (step.context as Seen | string | undefined) === 'object';
  const hasSeveral = draft.before.length > 1 || !!draft.before[0]?.conflicts?.length;
  const [shown] = history.shownIn(vector, nowMs);
  const wanted = draft.winner && draft.winner.endMs > nowMs ? draft.winner : undefined;
  // An object that exists only through its members goes with the last of them.
  const [got, due] = [shown, wanted].map((one) => one && describe(withoutEmptyObjects(one.value)));
  if (got === due) return;
  const facts = history.factsIn(before);
  const hidesLosers =
    history.isLww && (wholeValues(facts, nowMs, true).length > 1 || ofKind(facts, 'value', 'tombstone').length > 1);
  if (history.exempt('not-sequential', hasSeveral || hidesLosers || steps.some(hasContext))) return;
  throw history.broken(
    SHOWN,
    `is ${describeShown(shown ? [shown] : [])} by the rules, but ${describeShown(wanted ? [wanted] : [])} in a single place`,
  );
}
