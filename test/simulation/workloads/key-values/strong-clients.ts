import type { RecordKey } from '@meridian/core/base/ids';
import type { KeyReadResult, KeyWriteResult, PutValue } from '@meridian/server/node/service/key-values';
import type { Level } from '@meridian/server/node/service/request';
import { versionOf } from '../../../histories/version-order.ts';
import type { Member } from '../../cluster/member.ts';
import type { Outcome, Requests } from '../../cluster/requests.ts';
import type { SimulatedCluster } from '../../cluster/simulated-cluster.ts';
import { EVENTUAL_NAMESPACES, type SimulatedNamespace, STRONG_NAMESPACES } from '../../cluster/targets.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';
import type { Clocks } from './clocks.ts';
import type { RegisterOracle } from './register-oracle.ts';
import { isObservationCode, type PendingOperation, type StrongHistory } from './strong-history.ts';

const KEYS = 3;
const ATTEMPTS_MAX = 3;
const IDEMPOTENT_SHARE = 0.4;
/** Begins the names of keys that stores can remove: they remember no idempotency keys. */
const DELETED = 'gone';
const HASTY_SHARE = 0.12;
const HASTY_MS_MAX = 200;

const encoder = new TextEncoder();
const decoder = new TextDecoder();

interface Place {
  readonly namespace: SimulatedNamespace;
  readonly key: string;
}

/** A value that a client has read, for the condition of its next change. */
interface Read {
  readonly body: string | null;
  readonly tag: string;
  readonly context: string;
}

interface Change {
  readonly f: 'write' | 'create' | 'cas' | 'delete' | 'cas-delete';
  /** The input as the history records it. */
  readonly input: unknown;
  /** `undefined` deletes. */
  readonly body: string | undefined;
  readonly ifMatch?: string;
  readonly ifNoneMatch?: string;
  readonly context?: string;
  readonly ttlSeconds?: number;
}

/**
 * Clients of registers: keys of strong namespaces, and keys of eventual namespaces that are used only at level `strong`. Records
 * each operation in a history, and compares results with the chosen values.
 */
export class StrongClients {
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #requests: Requests;
  readonly #oracle: RegisterOracle;
  readonly #history: StrongHistory;
  readonly #clocks: Clocks;
  readonly counts = { acknowledged: 0, reads: 0, repeats: 0 };
  /** Whether clients have stopped retrying. */
  isOver: () => boolean = () => false;
  /** Whether most operations are on keys that are deleted most of the time. */
  deletesMost = false;

  constructor(
    cluster: SimulatedCluster,
    random: SeededRandom,
    requests: Requests,
    oracle: RegisterOracle,
    history: StrongHistory,
    clocks: Clocks,
  ) {
    this.#cluster = cluster;
    this.#random = random;
    this.#requests = requests;
    this.#oracle = oracle;
    this.#history = history;
    this.#clocks = clocks;
  }

  #member(): Member {
    return this.#random.pick(this.#cluster.inUse);
  }

  async step(): Promise<void> {
    if (this.deletesMost && this.#random.chance(0.8)) return this.#deletingStep();
    const kind = this.#random.share();
    if (kind < 0.25) await this.#levelStep(this.#random.pick(EVENTUAL_NAMESPACES), `strong${this.#random.below(2)}`);
    else if (kind < 0.4) await this.#ownStep();
    else if (kind < 0.5) await this.#expiringStep();
    else if (kind < 0.7) await this.#deletingStep();
    else
      await this.#registerStep({
        namespace: this.#random.pick(STRONG_NAMESPACES),
        key: `r${this.#random.below(KEYS)}`,
      });
  }

  /** One operation on the single key that all contending clients use. */
  contend(isLevel: boolean): Promise<void> {
    if (isLevel) return this.#levelStep(EVENTUAL_NAMESPACES[0] as SimulatedNamespace, 'strong-hot', false);
    return this.#registerStep({ namespace: STRONG_NAMESPACES[0] as SimulatedNamespace, key: 'hot' });
  }

  /** Writes a register that only one node changes. It needs one round, because its next ballot was promised before. */
  async #ownStep(): Promise<void> {
    const writer = this.#member();
    const place = { namespace: STRONG_NAMESPACES[0] as SimulatedNamespace, key: `of-${writer.name}` };
    await this.write(writer, place);
    if (this.#random.chance(0.3)) await this.read(this.#member(), place);
  }

  async #registerStep(place: Place): Promise<void> {
    const kind = this.#random.share();
    const member = this.#member();
    if (kind < 0.2) await this.read(member, place);
    else if (kind < 0.35) await this.#relaxedRead(member, place);
    else if (kind < 0.55) await this.write(member, place);
    else if (kind < 0.65) await this.#change(member, place, { f: 'delete', input: null, body: undefined });
    else if (kind < 0.72) await this.#create(member, place);
    else await this.#compareAndSet(member, place);
  }

  /**
   * One operation on a register of Attiya, Bar-Noy and Dolev: a key of an eventual namespace that is used only at level `strong`.
   * A delete may let older values show again, so only a register without deletes is checked strictly.
   */
  async #levelStep(namespace: SimulatedNamespace, key: string, hasDeletes = true): Promise<void> {
    const place = { namespace, key };
    const kind = this.#random.share();
    const member = this.#member();
    if (kind < 0.6) await this.read(member, place);
    else if (kind < 0.85) await this.write(member, place);
    else if (kind < 0.95 && hasDeletes)
      await this.#change(member, place, { f: 'delete', input: null, body: undefined });
    else await this.#create(member, place);
  }

  /** Keys that are deleted most of the time. */
  async #deletingStep(): Promise<void> {
    const place = { namespace: this.#random.pick(STRONG_NAMESPACES), key: `${DELETED}${this.#random.below(20)}` };
    const kind = this.#random.share();
    const member = this.#member();
    if (kind < 0.3) await this.read(member, place);
    else if (kind < 0.4) await this.#create(member, place);
    else if (kind < 0.55) await this.write(member, place);
    else await this.#change(member, place, { f: 'delete', input: null, body: undefined });
  }

  /** Each node takes and releases a lock of its own. They do it a different number of times, so the versions of the locks differ. */
  async takeLocks(): Promise<void> {
    for (const [at, member] of this.#cluster.inUse.slice(0, 3).entries()) {
      const place = { namespace: STRONG_NAMESPACES[0] as SimulatedNamespace, key: `${DELETED}-lock-${at}` };
      for (let times = 0; times <= at; times++) {
        await this.#create(member, place);
        await this.#change(member, place, { f: 'delete', input: null, body: undefined });
      }
    }
  }

  async #expiringStep(): Promise<void> {
    const place = { namespace: this.#random.pick(STRONG_NAMESPACES), key: 'ttl' };
    const kind = this.#random.share();
    if (kind < 0.4) {
      const ttlSeconds = 1 + this.#random.below(3);
      const body = this.newBody();
      await this.#change(this.#member(), place, { f: 'write', input: body, body, ttlSeconds });
    } else if (kind < 0.6) await this.read(this.#member(), place);
    else if (kind < 0.8) await this.#relaxedRead(this.#member(), place);
    else await this.#create(this.#member(), place);
  }

  newBody(): string {
    return `s${this.#requests.next()}`;
  }

  write(member: Member, place: Place): Promise<KeyWriteResult | undefined> {
    const body = this.newBody();
    return this.#change(member, place, { f: 'write', input: body, body });
  }

  async #create(member: Member, place: Place): Promise<void> {
    // An eventual namespace rejects a create at level `strong`.
    if (place.namespace.mode === 'eventual' && this.#requests.mustSucceed) return;
    const body = this.newBody();
    const isStrong = place.namespace.mode === 'strong' && this.#random.chance(0.5);
    await this.#change(member, place, { f: 'create', input: body, body, ...(isStrong ? { ifNoneMatch: '*' } : {}) });
  }

  async #compareAndSet(member: Member, place: Place): Promise<void> {
    const read = await this.read(member, place);
    if (!read) return;
    await this.#cluster.time.sleep(this.#random.between(0, 100));
    const writer = this.#random.chance(0.5) ? member : this.#member();
    if (read.body === null) {
      await this.#create(writer, place);
      return;
    }
    const condition = this.#random.chance(0.7) ? { ifMatch: `"${read.tag}"` } : { context: read.context };
    if (this.#random.chance(0.2)) {
      await this.#change(writer, place, { f: 'cas-delete', input: read.body, body: undefined, ...condition });
      return;
    }
    const body = this.newBody();
    await this.#change(writer, place, { f: 'cas', input: [read.body, body], body, ...condition });
  }

  /** A linearizable read: it must see all that was acknowledged before it began. */
  async read(
    member: Member,
    place: Place,
    session?: string,
  ): Promise<(Read & { readonly answer: KeyReadResult }) | undefined> {
    const { namespace, key } = place;
    const level: Level = namespace.mode === 'strong' && session !== undefined ? 'session' : 'strong';
    const startedAtMs = this.#cluster.time.nowMs;
    const pending = this.#begin('read', place, null, member);
    const outcome = await this.#requests.ask(member, async (node) =>
      node.service.keyValues.get(namespace.name, key, this.#requests.options(level, session)),
    );
    const seen = this.#onRead(outcome, pending, place, member, startedAtMs);
    return seen && outcome.kind === 'answered' ? { ...seen, answer: outcome.answer } : undefined;
  }

  /** Reads what the nearest replica knows to be chosen. */
  async #relaxedRead(member: Member, place: Place): Promise<void> {
    const { namespace, key } = place;
    const pending = this.#begin('relaxed-read', place, null, member);
    const startedAtMs = this.#cluster.time.nowMs;
    const outcome = await this.#requests.ask(member, async (node) =>
      node.service.keyValues.get(namespace.name, key, this.#requests.options('eventual')),
    );
    this.#onRead(outcome, pending, place, member, startedAtMs);
  }

  #begin(f: 'read' | 'relaxed-read', place: Place, value: unknown, member: Member): PendingOperation {
    return this.#history.begin({ f, key: nameOf(place), value, at: member.name });
  }

  #onRead(
    outcome: Outcome<KeyReadResult>,
    pending: PendingOperation,
    place: Place,
    member: Member,
    startedAtMs: number,
  ): Read | undefined {
    if (outcome.kind !== 'answered') {
      pending.failed('UNANSWERED');
      return undefined;
    }
    this.counts.reads += 1;
    const { values, head } = outcome.answer;
    const body = values[0] ? decoder.decode(values[0].body) : null;
    const isRegister = place.namespace.mode === 'strong';
    pending.ok(body, isRegister ? head.etag : undefined);
    if (isRegister) {
      this.#oracle.checkShown(
        this.#keyOf(place),
        versionOf(head.etag) ?? 0,
        body ?? undefined,
        `a read at ${member.name}`,
      );
      this.#clocks.checkVisible(nameOf(place), values[0]?.expiresAtMs ?? null, startedAtMs);
    }
    return { body, tag: head.etag, context: head.context };
  }

  #keyOf({ namespace, key }: Place): RecordKey {
    return this.#cluster.keyIn(namespace, key);
  }

  /**
   * Makes one change. If its outcome is unknown and it has an idempotency key, it is retried at other nodes, and counts as one
   * operation that takes effect at most once.
   */
  async #change(member: Member, place: Place, change: Change, session?: string): Promise<KeyWriteResult | undefined> {
    const { namespace } = place;
    const mayBeIdempotent = namespace.mode === 'strong' && !place.key.startsWith(DELETED);
    const isIdempotent = mayBeIdempotent && this.#random.chance(IDEMPOTENT_SHARE);
    const idempotencyKey = isIdempotent ? `i${this.#requests.next()}` : undefined;
    const first = this.#beginChange(place, change, member);
    for (let attempt = 1; ; attempt++) {
      const where = attempt === 1 ? member : this.#member();
      // A rejected retry tells what the key holds now. The first attempt may still take effect.
      const again = attempt === 1 ? undefined : this.#beginChange(place, { ...change, ttlSeconds: 0 }, where);
      const outcome = await this.#send(where, place, change, idempotencyKey, session);
      if (outcome.kind === 'answered' && isDone(change, outcome.answer)) {
        again?.failed('REPEATED');
        this.#onAcknowledged(first, place, change, outcome.answer, where);
        return outcome.answer;
      }
      const code =
        outcome.kind === 'answered' ? 'KEY_NOT_FOUND' : outcome.kind === 'refused' ? outcome.code : undefined;
      if (attempt === 1 && code !== undefined && isObservationCode(code)) {
        first.failed(code);
        return undefined;
      }
      again?.failed(code !== undefined && isObservationCode(code) ? code : 'REPEATED');
      const isOver = !isIdempotent || attempt === ATTEMPTS_MAX || this.isOver();
      if (isOver && attempt === 1 && code !== undefined) first.failed(code);
      else if (isOver) first.unknown();
      if (isOver) return undefined;
      this.counts.repeats += 1;
      await this.#cluster.time.sleep(this.#random.between(1, 600));
    }
  }

  #beginChange(place: Place, { f, input, ttlSeconds }: Change, member: Member): PendingOperation {
    const expires = (ttlSeconds ?? 0) > 0;
    if (place.namespace.mode === 'eventual' && (f === 'delete' || f === 'create'))
      return this.#history.beginBlind({ key: nameOf(place), value: input, at: member.name });
    const value = f === 'cas-delete' || f === 'cas' || f === 'write' || f === 'create' ? input : null;
    return this.#history.begin({ f, key: nameOf(place), value, at: member.name, expires });
  }

  #send(
    member: Member,
    { namespace, key }: Place,
    { f, body, ifMatch, ifNoneMatch, context, ttlSeconds }: Change,
    idempotencyKey: string | undefined,
    session: string | undefined,
  ): Promise<Outcome<KeyWriteResult>> {
    const hasConditions = ifMatch !== undefined || ifNoneMatch !== undefined || idempotencyKey !== undefined;
    const conditions = hasConditions ? { ifMatch, ifNoneMatch, idempotencyKey } : undefined;
    // Some have so little time that they stop between two rounds, and leave an unfinished proposal.
    const isHasty = this.#random.chance(this.isOver() ? 0 : HASTY_SHARE);
    const timeoutMs = isHasty ? this.#random.between(1, HASTY_MS_MAX) : undefined;
    const options = this.#requests.options('strong', session, conditions, timeoutMs);
    const value: PutValue = { body: encoder.encode(body ?? ''), contentType: 'text/plain', ttlSeconds };
    return this.#requests.ask(member, (node) => {
      if (body === undefined) return node.service.keyValues.delete(namespace.name, key, context, options);
      if (f === 'create' && ifNoneMatch === undefined)
        return node.service.keyValues.create(namespace.name, key, value, undefined, options);
      return node.service.keyValues.put(namespace.name, key, value, context, options);
    });
  }

  #onAcknowledged(
    pending: PendingOperation,
    place: Place,
    { f, body }: Change,
    reply: KeyWriteResult,
    member: Member,
  ): void {
    this.counts.acknowledged += 1;
    const isRegister = place.namespace.mode === 'strong';
    pending.ok(null, isRegister ? reply.head.etag : undefined);
    if (isRegister)
      this.#oracle.checkAcknowledged(
        this.#keyOf(place),
        versionOf(reply.head.etag) ?? 0,
        body,
        `a ${f} at ${member.name}`,
      );
  }

  /** Writes with a session token, which the register stores with the value. */
  sessionWrite(
    member: Member,
    place: Place,
    body: string,
    session: string | undefined,
  ): Promise<KeyWriteResult | undefined> {
    return this.#change(member, place, { f: 'write', input: body, body }, session);
  }
}

/** A delete has done nothing if there was no value. */
function isDone({ body }: Change, reply: KeyWriteResult): boolean {
  return body !== undefined || reply.existed;
}

function nameOf({ namespace, key }: Place): string {
  return `${namespace.name}/${key}`;
}
