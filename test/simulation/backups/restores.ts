import { PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import type { Edit } from '@meridian/core/record/edits/edit';
import type { KeyWriteResult } from '@meridian/server/node/service/key-values';
import type { WriteConditions } from '@meridian/server/node/service/request';
import type { Service } from '@meridian/server/node/service/service';
import type { WantedRestore } from '@meridian/server/restore/plan/restore-plan';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import { layoutFor } from '../cluster/layouts.ts';
import type { Member } from '../cluster/member.ts';
import { Requests } from '../cluster/requests.ts';
import { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import { ALL_NAMESPACES, EVENTUAL_NAMESPACES, STRONG_NAMESPACES } from '../cluster/targets.ts';
import { Trace } from '../cluster/trace.ts';
import { endRun } from '../ending/end-run.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { VirtualTime } from '../ports/virtual-time.ts';
import { inVirtualTime, restoreAt } from './simulated-restore.ts';

/** Time to notice a partition, to catch up after it, or to copy all stores. */
const SETTLE_MS = 6_000;
/** Longer than idempotency keys are remembered. */
const OUTAGE_MS = 3 * 3_600_000;
const ORDERS = 8;
/** Fencing tokens that are given out after the backup. They are more than the restores themselves use up. */
const LATE_TOKENS = 5;
const WAYS = ['namespace', 'replacing keys', 'missing keys'] as const;
/** Who counts in each key during the partition. The last one does not exist before. */
const COUNTED = { everybody: ['near', 'away'], nearby: ['near'], afar: ['away'] } as const;
const STRONG_KEYS = ['ada', 'bob', 'stock', 'ticket', 'page'];

/** A request with an idempotency key. It returns the version that it has made. */
type Order = (service: Service, namespace: string) => Promise<number | undefined>;

export interface RestoresResult {
  readonly failure: { readonly message: string } | undefined;
  /** How many keys a restore has left out while a region was away. */
  readonly postponed: number;
}

/**
 * Restores a backup, once or twice, while a region is away whose latest increments the backup has. The laws are those of an application:
 * a request that it repeats with its idempotency key is applied once and gets its first response, no increment counts twice or is dropped
 * without a warning, and no fencing token falls. Every fourth seed runs before the upgrade is finished.
 */
export async function runSeed(seed: number): Promise<RestoresResult> {
  const run = new RestoresRun(seed);
  const failure = await run.play().then(
    () => undefined,
    (error: unknown) => ({
      message: String(error instanceof InvariantBroken ? error.message : (error as Error).stack),
    }),
  );
  return { failure, postponed: run.postponed };
}

class RestoresRun {
  readonly #time = new VirtualTime();
  readonly #random: SeededRandom;
  readonly #cluster: SimulatedCluster;
  readonly #requests: Requests;
  readonly #way: (typeof WAYS)[number];
  readonly #sides: Readonly<Record<'near' | 'away', readonly Member[]>>;
  readonly #orders: { readonly namespace: string; readonly order: Order; readonly version: number | undefined }[] = [];
  /** The sum of the acknowledged increments, by namespace and key. */
  readonly #sums = new Map<string, number>();
  postponed = 0;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
    const trace = new Trace(0);
    this.#cluster = new SimulatedCluster(layoutFor(seed), this.#time, this.#random.fork(), trace);
    this.#requests = new Requests(this.#cluster, trace);
    const { members } = this.#cluster;
    if (seed % 4 === 0) for (const member of members) member.protocol = PROTOCOL_VERSION_MIN;
    // The layout depends on `seed % 3`, so the way must not.
    this.#way = this.#random.pick(WAYS);
    const isAway = ({ region }: Member): boolean => region === 'eu-central';
    this.#sides = { near: members.filter((member) => !isAway(member)), away: members.filter(isAway) };
  }

  async play(): Promise<void> {
    const run = <Result>(work: Promise<Result>): Promise<Result> => inVirtualTime(this.#cluster, work);
    await run(this.#begin());
    await run(this.#countDuringSplit());
    await run(this.#backUp());
    const backedUp = new Map(this.#sums);
    await run(this.#count(['away']));
    for (let times = 1 + this.#random.below(2); times > 0; times--) await this.#restoreCounters(true);
    this.#cluster.network.heal();
    await run(this.#expectSums(this.#way === 'namespace' ? backedUp : this.#sums));
    await this.#restoreCounters(false);
    await run(this.#expectSums(this.#way === 'missing keys' ? this.#sums : backedUp));
    await this.#restoreOrders();
    await run(endRun(this.#cluster, this.#random));
  }

  async #begin(): Promise<void> {
    const { members } = this.#cluster;
    for (const member of members) await this.#cluster.start(member);
    await this.#time.sleep(SETTLE_MS);
    for (const { name, ...settings } of ALL_NAMESPACES.slice(1))
      await this.#ask(({ namespaces }) => namespaces.put(name, settings, this.#requests.options('quorum')));
    await this.#time.sleep(SETTLE_MS / 4);
    for (const { name: namespace } of STRONG_NAMESPACES)
      for (let at = 0; at < ORDERS; at++) {
        const order = await this.#newOrder(namespace, at);
        this.#orders.push({ namespace, order, version: await this.#ask((service) => order(service, namespace)) });
        // The key that remembers the request is then a tombstone.
        await this.#ask(({ keyValues }) => keyValues.delete(namespace, 'ticket', undefined, this.#strongly()));
      }
    await this.#backUp();
  }

  async #newOrder(name: string, at: number): Promise<Order> {
    const idempotencyKey = `order-${at}`;
    const options = (more?: WriteConditions) => this.#strongly({ idempotencyKey, ...more });
    const value = { body: Buffer.from(String(at)), contentType: 'application/json' };
    const versionOf = ({ head }: Pick<KeyWriteResult, 'head'>) => head.version;
    if (at % 4 === 0) return ({ keyValues }, to) => keyValues.edit(to, 'stock', adding(-1), options()).then(versionOf);
    if (at % 4 === 1)
      return ({ keyValues }, to) => keyValues.put(to, 'ticket', value, undefined, options()).then(versionOf);
    const { head } = await this.#ask(({ keyValues }) =>
      keyValues.put(name, 'page', value, undefined, this.#strongly()),
    );
    const conditions = { ifMatch: `"${head.etag}"` };
    if (at % 4 === 2)
      return ({ keyValues }, to) => keyValues.edit(to, 'page', adding(100), options(conditions)).then(versionOf);
    const operations = [
      { key: 'ada', action: { kind: 'edit', edit: adding(-30) } },
      { key: 'bob', action: { kind: 'edit', edit: adding(30) } },
      ...(this.#random.chance(0.5) ? [{ key: 'page', action: 'check', conditions } as const] : []),
    ] as const;
    return async ({ transactions }, to) =>
      versionOf((await transactions.run(to, { operations }, options())).results[0]!);
  }

  async #countDuringSplit(): Promise<void> {
    await this.#count(['near']);
    await this.#time.sleep(SETTLE_MS / 4);
    const { network } = this.#cluster;
    for (const near of this.#sides.near)
      for (const away of this.#sides.away) {
        network.cut(near.name, away.name);
        network.cut(away.name, near.name);
      }
    await this.#time.sleep(SETTLE_MS);
    await this.#count(['near', 'away']);
  }

  /** Increments a number and a field for each of `COUNTED`. */
  async #count(sides: readonly ('near' | 'away')[]): Promise<void> {
    const counting = EVENTUAL_NAMESPACES.flatMap(({ name }) =>
      Object.entries(COUNTED).flatMap(([key, who]) =>
        who.filter((side) => sides.includes(side)).map((side) => this.#countIn(name, key, this.#sides[side])),
      ),
    );
    await Promise.all(counting);
  }

  async #countIn(namespace: string, name: string, members: readonly Member[]): Promise<void> {
    const by = 1 + this.#random.below(1_000);
    const field = { kind: 'increment-fields', steps: Buffer.from(JSON.stringify({ sum: by })) } as const;
    for (const [key, edit] of Object.entries({ [`${name}-number`]: adding(by), [`${name}-field`]: field })) {
      await this.#ask(
        ({ keyValues }) => keyValues.edit(namespace, key, edit, this.#requests.options('eventual')),
        members,
      );
      this.#sums.set(`${namespace}/${key}`, by + (this.#sums.get(`${namespace}/${key}`) ?? 0));
    }
  }

  async #backUp(): Promise<void> {
    for (const side of Object.values(this.#sides))
      await this.#ask(({ backups }) => backups.start({ target: 'simulated' }, this.#requests.options('quorum')), side);
    await this.#time.sleep(SETTLE_MS);
  }

  #wanted(namespace: string): WantedRestore {
    if (this.#way === 'namespace') return { kind: 'namespace', namespace };
    return { kind: 'keys', namespace, prefix: '', replace: this.#way === 'replacing keys' };
  }

  async #restoreCounters(isSplit: boolean): Promise<void> {
    for (const { name } of EVENTUAL_NAMESPACES) {
      const member = this.#random.pick(this.#sides.near);
      const { warnings, postponed } = await restoreAt(member, this.#cluster, this.#requests, this.#wanted(name));
      if (isSplit !== warnings.some(({ kind }) => kind === 'away'))
        throw new InvariantBroken(1, `the restore of ${name} does not say truly whether a region is away`);
      if (postponed > 0 && !isSplit) throw new InvariantBroken(11, `a healthy cluster leaves keys of ${name} out`);
      this.postponed += postponed;
    }
  }

  async #expectSums(sums: ReadonlyMap<string, number>): Promise<void> {
    await this.#time.sleep(SETTLE_MS);
    for (const [path, sum] of sums) {
      const [namespace, key] = path.split('/') as [string, string];
      const shown = await this.#read(namespace, key);
      if (shown.length === 0 || shown.some((text) => text !== (key.endsWith('field') ? `{"sum":${sum}}` : `${sum}`)))
        throw new InvariantBroken(1, `${path} is [${shown.join()}] after a restore of ${this.#way}, and not ${sum}`);
    }
  }

  /** The strong namespaces are restored, perhaps hours later, and the application repeats all its orders. */
  async #restoreOrders(): Promise<void> {
    const cluster = this.#cluster;
    if (this.#random.chance(0.5)) for (const member of cluster.members) cluster.jumpClock(member, OUTAGE_MS);
    await inVirtualTime(cluster, this.#time.sleep(SETTLE_MS));
    for (const { name, ...settings } of STRONG_NAMESPACES) {
      const values = await inVirtualTime(cluster, this.#strongValues(name));
      let token = 0;
      for (let left = LATE_TOKENS; left > 0; left--) token = await inVirtualTime(cluster, this.#takeToken(name));
      if (this.#way !== 'namespace') await inVirtualTime(cluster, this.#recreate(name, settings));
      for (let done = 0, times = 1 + this.#random.below(2); done < times; done++) {
        // The first restore leaves live keys, and only `--allow-missing` puts all keys of transactions among those.
        const isForced = done > 0 && this.#way !== 'namespace';
        const member = this.#random.pick(cluster.members);
        await restoreAt(member, cluster, this.#requests, this.#wanted(name), undefined, isForced);
      }
      await inVirtualTime(cluster, this.#repeatOrders(name, token, values));
    }
  }

  async #recreate(name: string, settings: Parameters<Service['namespaces']['put']>[1]): Promise<void> {
    await this.#ask(({ drops }) => drops.drop(name, this.#strongly()));
    await this.#ask(({ namespaces }) => namespaces.put(name, settings, this.#strongly()));
    await this.#time.sleep(SETTLE_MS / 4);
  }

  async #repeatOrders(name: string, token: number, before: string): Promise<void> {
    await this.#time.sleep(SETTLE_MS / 4);
    const next = await this.#takeToken(name);
    if (next <= token) throw new InvariantBroken(4, `a lock in ${name} has version ${next} after ${token}`);
    for (const [at, { order, version }] of this.#orders.filter(({ namespace }) => namespace === name).entries()) {
      const told = await this.#requests.ask(this.#random.pick(this.#cluster.members), ({ service }) =>
        order(service, name),
      );
      if (told.kind !== 'answered' || told.answer !== version)
        throw new InvariantBroken(
          3,
          `order ${at} in ${name} had made version ${version}, and gets ${JSON.stringify(told)}`,
        );
    }
    const after = await this.#strongValues(name);
    if (after !== before) throw new InvariantBroken(3, `${name} had ${before}, and has ${after} after the repeats`);
  }

  /** Changes a key that the backup has, but leaves its number as it is. */
  async #takeToken(name: string): Promise<number> {
    const { head } = await this.#ask(({ keyValues }) => keyValues.edit(name, 'ada', adding(0), this.#strongly()));
    return head.version ?? 0;
  }

  async #strongValues(name: string): Promise<string> {
    return JSON.stringify(await Promise.all(STRONG_KEYS.map((key) => this.#read(name, key))));
  }

  async #read(namespace: string, key: string): Promise<readonly string[]> {
    const { values } = await this.#ask(({ keyValues }) =>
      keyValues.get(namespace, key, this.#requests.options('quorum')),
    );
    return values.map(({ body }) => Buffer.from(body).toString());
  }

  #strongly(conditions?: WriteConditions) {
    return this.#requests.options('strong', undefined, conditions);
  }

  async #ask<Result>(
    call: (service: Service) => Result | Promise<Result>,
    members: readonly Member[] = this.#cluster.members,
  ): Promise<Result> {
    const told = await this.#requests.ask(this.#random.pick(members), async ({ service }) => call(service));
    if (told.kind !== 'answered') throw new InvariantBroken(11, `${String(call)} gets ${JSON.stringify(told)}`);
    return told.answer;
  }
}

function adding(by: number): Edit {
  return { kind: 'increment', by };
}
