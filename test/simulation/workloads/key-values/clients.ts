import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import { majoritySize } from '@meridian/core/cluster/placement/by-distance';
import { partitionOf } from '@meridian/core/cluster/placement/partition';
import { dotText } from '@meridian/core/record/causality/dot';
import { covers, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { xxh3Hashes } from '@meridian/server/adapters/system/xxh3-hashes';
import type { MeridianNode } from '@meridian/server/node/node';
import type { KeyReadResult, KeyWriteResult } from '@meridian/server/node/service/key-values';
import type { Level, RequestOptions } from '@meridian/server/node/service/request';
import type { Member } from '../../cluster/member.ts';
import { contextIn, Requests } from '../../cluster/requests.ts';
import type { SimulatedCluster } from '../../cluster/simulated-cluster.ts';
import { EVENTUAL_NAMESPACES, type SimulatedNamespace, STRONG_NAMESPACES } from '../../cluster/targets.ts';
import type { Trace } from '../../cluster/trace.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';
import type { Run } from '../../runner/parts.ts';
import { Clocks } from './clocks.ts';
import type { Oracle } from './oracle.ts';
import { type MustSee, SessionChecks } from './session-checks.ts';
import { StrongClients } from './strong-clients.ts';
import { StrongHistory } from './strong-history.ts';

const KEYS = 5;
const BULK_KEYS = 60;
/** Keys that are deleted or expire, and are then left alone for long enough that they are removed. */
const SHORT_LIVED_KEYS = 8;
const TOUCHES_MAX = 24;
/** Longer than any run. */
const LONG_TTL_MS = 1_800_000;
const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Clients of a simulated cluster. They write, read and use sessions, and check each result against the earlier ones. */
export class Clients {
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #oracle: Oracle;
  readonly #trace: Trace;
  readonly #sessionsOfBodies = new Map<string, MustSee>();
  readonly counts = { acknowledged: 0, reads: 0 };
  readonly history: StrongHistory;
  readonly strong: StrongClients;
  readonly #requests: Requests;
  readonly #clocks: Clocks;
  readonly #isOver: () => boolean;

  constructor({ cluster, trace, isOver }: Run, random: SeededRandom, oracle: Oracle) {
    this.#isOver = isOver;
    this.#cluster = cluster;
    this.#random = random;
    this.#oracle = oracle;
    this.#trace = trace;
    this.#requests = new Requests(cluster, trace);
    this.#clocks = new Clocks(cluster);
    this.history = new StrongHistory(() => cluster.time.nowMs);
    this.strong = new StrongClients(
      cluster,
      random.fork(),
      this.#requests,
      oracle.registers,
      this.history,
      this.#clocks,
    );
    this.strong.isOver = isOver;
  }

  /** From now on, a request that fails breaks invariant 11. */
  expectSuccess(): void {
    this.#requests.mustSucceed = true;
  }

  /** Takes one step after the other, with short pauses, until the run is over. */
  async repeat(step: () => Promise<void>): Promise<void> {
    while (!this.#isOver()) {
      await this.#cluster.time.sleep(this.#random.between(1, 120));
      await step();
    }
  }

  #member(): Member | undefined {
    const alive = this.#cluster.inUse.filter(({ process }) => process !== undefined);
    return alive.length === 0 ? undefined : this.#random.pick(alive);
  }

  options(level: Level, session?: string): RequestOptions {
    return this.#requests.options(level, session);
  }

  /** The result. `undefined` if the node rejected the request, or did not respond. */
  async #ask<Result>(member: Member, request: (node: MeridianNode) => Promise<Result>): Promise<Result | undefined> {
    const told = await this.#requests.ask(member, request);
    return told.kind === 'answered' ? told.answer : undefined;
  }

  #vectorOf(key: RecordKey, context: string): VersionVector {
    return contextIn(key, context).vector;
  }

  /** Returns the name of the write. */
  #onAcknowledged(namespace: SimulatedNamespace, key: RecordKey, level: Level, response: KeyWriteResult): string {
    const { vector, extraDot } = contextIn(key, response.head.context);
    const store: StoreId = response.head.receipt.store;
    const name = dotText(extraDot ?? { store, sequence: vector.get(store) as Sequence });
    this.counts.acknowledged += 1;
    this.#trace.add(`${this.#cluster.time.nowMs} acknowledged ${name} ${level}`);
    this.#oracle.acknowledge(name);
    const holders = this.holders(namespace, key);
    const byLayout = this.#cluster.holdersByLayout(namespace.placement, partitionOf(xxh3Hashes.text, key, 'tag'));
    const least = Math.min(...byLayout.map(({ length }) => majoritySize(length)));
    this.#oracle.checkDurable(name, holders, level === 'quorum' ? least : 1);
    return name;
  }

  holders(namespace: SimulatedNamespace, key: RecordKey): readonly Member[] {
    return this.#cluster.holders(namespace.placement, partitionOf(xxh3Hashes.text, key, 'tag'));
  }

  async plainStep(): Promise<void> {
    const member = this.#member();
    if (!member) return;
    const namespace = this.#random.pick(EVENTUAL_NAMESPACES);
    const key = `k${this.#random.below(KEYS)}`;
    const level = this.#random.pick(['eventual', 'eventual', 'quorum'] as const);
    const kind = this.#random.share();
    if (kind < 0.35) await this.write(member, namespace, key, level);
    else if (kind < 0.7) await this.#readModifyWrite(member, namespace, key, level);
    else if (kind < 0.8) await this.remove(member, namespace, key, level);
    else if (kind < 0.9) await this.#writeExpiring(member, namespace);
    else await this.read(member, namespace, key, level);
  }

  /** Writes a key, deletes it or lets it expire, and waits until it may have been removed. */
  async shortLivedStep(): Promise<void> {
    const member = this.#member();
    if (!member) return;
    const namespace = this.#random.pick(EVENTUAL_NAMESPACES);
    const key = `short${this.#random.below(SHORT_LIVED_KEYS)}`;
    const level = this.#random.pick(['eventual', 'eventual', 'quorum'] as const);
    const kind = this.#random.share();
    if (kind < 0.3) await this.#writeExpiring(member, namespace, key);
    else if (kind < 0.5) await this.#readModifyWrite(member, namespace, key, level);
    else await this.write(member, namespace, key, level);
    if (this.#random.chance(0.5)) await this.#cluster.time.sleep(this.#random.between(0, 600));
    const other = this.#member();
    if (other && this.#random.chance(0.8)) await this.remove(other, namespace, key, level);
    await this.#cluster.time.sleep(this.#random.between(0, 1_500));
  }

  /**
   * Keeps a value alive, as an application does with a session that is in use. All touches go to one node, which may be cut off for longer
   * than the value lives elsewhere. Some of the keys are also written and deleted by other clients.
   */
  async prolongingStep(): Promise<void> {
    const writer = this.#member();
    const user = this.#member();
    if (!writer || !user) return;
    const namespace = this.#random.pick(EVENTUAL_NAMESPACES);
    const key = `${this.#random.pick(['short', 'used', 'used'])}${this.#random.below(SHORT_LIVED_KEYS)}`;
    const level = this.#random.pick(['eventual', 'eventual', 'eventual', 'quorum'] as const);
    if (this.#random.chance(0.8)) await this.#put(writer, namespace, key, this.#newBody(), level, { ttlSeconds: 1 });
    for (let left = this.#random.below(TOUCHES_MAX); left >= 0 && !this.#isOver(); left--) {
      await this.#cluster.time.sleep(this.#random.between(200, 700));
      const ttlMs = left === 0 && this.#random.chance(0.5) ? LONG_TTL_MS : 1_000;
      const told = await this.#requests.ask(user, (node) =>
        node.service.keyValues.edit(namespace.name, key, { kind: 'touch', ttlMs }, this.options(level)),
      );
      if (told.kind === 'answered')
        this.#onAcknowledged(namespace, this.#cluster.keyIn(namespace, key), level, told.answer);
      else if (told.kind === 'refused' && told.code === 'KEY_NOT_FOUND') return;
    }
  }

  /** One operation of any kind, in a cluster without faults. */
  async calmStep(): Promise<void> {
    await (this.#random.chance(0.3) ? this.plainStep() : this.strong.step());
  }

  /** Writes many keys at once, which makes a backlog for replication. */
  async bulkStep(): Promise<void> {
    const member = this.#member();
    if (!member) return;
    const writes = Array.from({ length: this.#random.below(12) }, () =>
      this.write(
        member,
        EVENTUAL_NAMESPACES[0] as SimulatedNamespace,
        this.#bulkKey(this.#random.below(BULK_KEYS)),
        'eventual',
        'x'.repeat(200),
      ),
    );
    await Promise.all(writes);
  }

  /** Keys have hash tags only where the namespace places them by these. So the checks can place all keys by their tags. */
  #bulkKey(at: number): string {
    return this.#cluster.keepsOldDefaults ? `bulk${at}` : `bulk{${at >> 2}}${at}`;
  }

  #newBody(padding = ''): string {
    return `v${this.#requests.next()}${padding}`;
  }

  /** Returns the region that acknowledged the write, if one did. */
  async write(
    member: Member,
    namespace: SimulatedNamespace,
    key: string,
    level: Level,
    padding = '',
  ): Promise<string | undefined> {
    const body = this.#newBody(padding);
    const written = await this.#put(member, namespace, key, body, level);
    return written?.answer.head.receipt.region;
  }

  async #put(
    member: Member,
    namespace: SimulatedNamespace,
    key: string,
    body: string,
    level: Level,
    given: { context?: string; session?: string; ttlSeconds?: number | null } = {},
  ) {
    const value = { body: encoder.encode(body), contentType: 'text/plain', ttlSeconds: given.ttlSeconds };
    // These clients make siblings on purpose, which the oracle counts. The mixed workload judges a context as a condition.
    const options = { ...this.options(level, given.session), rejectsOverlap: false } as const;
    const response = await this.#ask(member, (node) =>
      node.service.keyValues.put(namespace.name, key, value, given.context, options),
    );
    if (!response) return undefined;
    return {
      answer: response,
      name: this.#onAcknowledged(namespace, this.#cluster.keyIn(namespace, key), level, response),
    };
  }

  async read(
    member: Member,
    namespace: SimulatedNamespace,
    key: string,
    level: Level,
    session?: string,
  ): Promise<KeyReadResult | undefined> {
    const startedAtMs = this.#cluster.time.nowMs;
    const response = await this.#ask(member, async (node) =>
      node.service.keyValues.get(namespace.name, key, this.options(level, session)),
    );
    if (!response) return undefined;
    this.counts.reads += 1;
    for (const { expiresAtMs } of response.values)
      this.#clocks.checkVisible(`${namespace.name}/${key}`, expiresAtMs, startedAtMs);
    // A value that a client saw must survive any crash. Otherwise its dot could be issued again for another value.
    for (const { body } of response.values)
      this.#oracle.checkSeen(
        this.#cluster.keyIn(namespace, key),
        decoder.decode(body),
        this.holders(namespace, this.#cluster.keyIn(namespace, key)),
      );
    return response;
  }

  async #writeExpiring(
    member: Member,
    namespace: SimulatedNamespace,
    key = `ttl${this.#random.below(2)}`,
  ): Promise<void> {
    const ttlSeconds = 1 + this.#random.below(3);
    const body = this.#newBody();
    if (!(await this.#put(member, namespace, key, body, 'eventual', { ttlSeconds }))) return;
    await this.#cluster.time.sleep(ttlSeconds * 1000 + this.#random.between(0, 2_000));
    const reader = this.#member();
    if (reader) await this.read(reader, namespace, key, 'eventual');
  }

  async remove(member: Member, namespace: SimulatedNamespace, key: string, level: Level): Promise<void> {
    const response = await this.#ask(member, (node) =>
      node.service.keyValues.delete(namespace.name, key, undefined, this.options(level)),
    );
    if (response?.existed) this.#onAcknowledged(namespace, this.#cluster.keyIn(namespace, key), level, response);
  }

  async #readModifyWrite(member: Member, namespace: SimulatedNamespace, key: string, level: Level): Promise<void> {
    const read = await this.read(member, namespace, key, level);
    if (!read) return;
    await this.#cluster.time.sleep(this.#random.between(0, 400));
    const writer = this.#random.chance(0.5) ? member : this.#member();
    if (!writer) return;
    const body = this.#newBody();
    const seen = this.#announce(this.#cluster.keyIn(namespace, key), body, read);
    const done = await this.#put(writer, namespace, key, body, level, { context: read.head.context, ttlSeconds: null });
    if (done && this.#random.chance(0.5)) await this.#writeAgain(namespace, key, level, done, seen);
  }

  /** Writes with the context that the write before returned. It covers that write, and all that it had seen. */
  async #writeAgain(
    namespace: SimulatedNamespace,
    key: string,
    level: Level,
    { answer: response, name }: { readonly answer: KeyWriteResult; readonly name: string },
    seen: readonly string[],
  ): Promise<void> {
    const writer = this.#member();
    if (!writer) return;
    const body = this.#newBody();
    const { vector, extraDot } = contextIn(this.#cluster.keyIn(namespace, key), response.head.context);
    // Where the last writer wins, the context covers only writes that the replica knew.
    const told = this.#oracle
      .writesOf(this.#cluster.keyIn(namespace, key))
      .filter((write) => covers(vector, write.dot));
    const kept = seen.filter((one) => told.some((write) => write.name === one));
    this.#oracle.announce(this.#cluster.keyIn(namespace, key), body, extraDot ? kept : [...kept, name], extraDot);
    await this.#put(writer, namespace, key, body, level, { context: response.head.context, ttlSeconds: null });
  }

  /** A context covers the values that were shown, and also tombstones, expired values and values that lost to the last writer. */
  #announce(key: RecordKey, body: string, read: KeyReadResult): readonly string[] {
    const vector = this.#vectorOf(key, read.head.context);
    const shown = new Set(read.values.map((value) => decoder.decode(value.body)));
    const isLww = key.startsWith('last.');
    const seen = this.#oracle
      .writesOf(key)
      .filter(
        (write) => shown.has(write.body) || (covers(vector, write.dot) && (isLww || this.#oracle.mayBeHidden(write))),
      )
      .map(({ name }) => name);
    this.#oracle.announce(key, body, seen);
    return seen;
  }

  /** A session that sends each request to a random node. */
  sessionClient(at: number): () => Promise<void> {
    const session = new SessionChecks(`s${at}`, this.#oracle);
    return async () => {
      const member = this.#member();
      if (!member) return;
      if (this.#random.chance(0.2)) {
        await this.#sessionAtRegister(session, member);
        return;
      }
      const namespace = this.#random.pick(EVENTUAL_NAMESPACES);
      const key = `k${this.#random.below(KEYS)}`;
      if (this.#random.chance(0.45)) await this.#sessionWrite(session, member, namespace, key);
      else await this.#sessionRead(session, member, namespace, key);
    };
  }

  async #sessionWrite(
    session: SessionChecks,
    member: Member,
    namespace: SimulatedNamespace,
    key: string,
  ): Promise<void> {
    const body = this.#newBody();
    this.#sessionsOfBodies.set(body, session.snapshot());
    const done = await this.#put(
      member,
      namespace,
      key,
      body,
      'session',
      session.token === undefined ? {} : { session: session.token },
    );
    if (!done) {
      session.rejected();
      return;
    }
    session.token = done.answer.head.session;
    session.wrote(
      this.#cluster.keyIn(namespace, key),
      this.#vectorOf(this.#cluster.keyIn(namespace, key), done.answer.head.context),
    );
  }

  async #sessionRead(
    session: SessionChecks,
    member: Member,
    namespace: SimulatedNamespace,
    key: string,
  ): Promise<void> {
    const response = await this.read(member, namespace, key, 'session', session.token);
    if (!response) {
      session.rejected();
      return;
    }
    const bodies = response.values.map(({ body }) => decoder.decode(body));
    const writers = bodies.map((body) => this.#sessionsOfBodies.get(body)).filter((seen) => seen !== undefined);
    session.token = response.head.session;
    const vector = this.#vectorOf(this.#cluster.keyIn(namespace, key), response.head.context);
    // A key without a record has no vector. It was removed, or never written.
    if (vector.size === 0)
      this.#oracle.checkRemoved(
        this.#cluster.keyIn(namespace, key),
        session.wanted(this.#cluster.keyIn(namespace, key)),
        member.name,
      );
    else session.read(this.#cluster.keyIn(namespace, key), { vector, bodies, writers }, member.name);
  }

  /** A register stores what its writer's session had seen, and the reader's session must see it too. */
  async #sessionAtRegister(session: SessionChecks, member: Member): Promise<void> {
    const place = { namespace: this.#random.pick(STRONG_NAMESPACES), key: `session${this.#random.below(2)}` };
    if (this.#random.chance(0.5)) {
      const body = this.strong.newBody();
      this.#sessionsOfBodies.set(body, session.snapshot());
      const response = await this.strong.sessionWrite(member, place, body, session.token);
      if (response) session.token = response.head.session;
      return;
    }
    const read = await this.strong.read(member, place, session.token);
    if (!read) return;
    session.token = read.answer.head.session;
    const writer = read.body === null ? undefined : this.#sessionsOfBodies.get(read.body);
    if (writer) session.readRegister(writer);
  }
}
