import { groupByChain, listBackup } from '@meridian/server/node/backup/listing';
import type { Service } from '@meridian/server/node/service/service';
import { BackupTargetError } from '@meridian/server/ports/backup-target';
import { findRestorePointAt, unpackPacksSpanning } from '@meridian/server/restore/points/restore-point';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import { layoutFor } from '../cluster/layouts.ts';
import type { Member } from '../cluster/member.ts';
import { Requests } from '../cluster/requests.ts';
import { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import { ALL_NAMESPACES } from '../cluster/targets.ts';
import { Trace } from '../cluster/trace.ts';
import { untilLagEnds } from '../cluster/waits.ts';
import { endRun } from '../ending/end-run.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { VirtualTime } from '../ports/virtual-time.ts';
import { inVirtualTime, restoreSimulated, wallMsOf } from './simulated-restore.ts';

const DAY_MS = 86_400_000;
const KEEP_MS = 35 * DAY_MS;
/** A copy goes on for a week. The rest is for leaps and wrong clocks. */
const COPY_MS_MAX = 20 * DAY_MS;
const OBJECTS_KEPT_MS = KEEP_MS + COPY_MS_MAX;
const VISITS = 40;
/** Time to connect, to agree on the time, to catch up, and to copy. */
const SETTLE_MS = 4_000;
const RESTORES = 3;
const KEYS = ['a', 'b', 'c', 'd'];
const NAMESPACES = ALL_NAMESPACES.filter(({ placement }) => placement === 'all');
const STRONG = NAMESPACES.filter(({ mode }) => mode === 'strong');
/** A key of each strong namespace that is only used to take a fencing token. */
const LOCK = 'lock';

/** What reads returned, by namespace and key. The winner is first. */
type Responses = ReadonlyMap<string, string>;

export interface MonthsResult {
  readonly failure: { readonly message: string } | undefined;
  readonly days: number;
  /** How many keys had concurrent values in the moments that were restored. */
  readonly conflicts: number;
}

/**
 * Backs a cluster up for months. All clocks leap ahead by days between two visits. At a visit, clients write on both sides of a partition,
 * a node restarts, its clock may be wrong by days, and the target fails. In the end old objects must be gone, and restores of moments
 * within `keep` must give what reads had returned. No version of a strong key may fall, also when a restore is undone.
 */
export async function runSeed(seed: number): Promise<MonthsResult> {
  const run = new MonthsRun(seed);
  const failure = await run.play().then(
    () => undefined,
    (error: unknown) => ({
      message: String(error instanceof InvariantBroken ? error.message : (error as Error).stack),
    }),
  );
  return { failure, days: Math.floor(run.leaptMs / DAY_MS), conflicts: run.conflicts };
}

class MonthsRun {
  readonly #time = new VirtualTime();
  readonly #random: SeededRandom;
  readonly #cluster: SimulatedCluster;
  readonly #requests: Requests;
  readonly #moments: { readonly atMs: number; readonly answers: Responses }[] = [];
  readonly #fencingTokens = new Map<string, number>();
  /** When strong writes got no response, by key and value. One replica may hold such a write, and a restore may then complete it. */
  readonly #undecided = new Map<string, number>();
  #isTargetWell = true;
  leaptMs = 0;
  conflicts = 0;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
    const trace = new Trace(0);
    this.#cluster = new SimulatedCluster(layoutFor(seed), this.#time, this.#random.fork(), trace);
    this.#cluster.backupSchedules = [{ name: 'simulated', everyMs: 400, keepMs: KEEP_MS }];
    this.#cluster.packPeriods = { shortMs: 2_000, longMs: DAY_MS };
    this.#cluster.backups.onWrite = async (_name, _bytes, store) => {
      await this.#time.sleep(this.#random.between(1, 60));
      if (this.#isTargetWell || this.#random.chance(0.5)) store();
      if (!this.#isTargetWell) throw new BackupTargetError('UNREACHABLE', 'The simulated target does not answer.');
    };
    this.#requests = new Requests(this.#cluster, trace);
  }

  async play(): Promise<void> {
    const cluster = this.#cluster;
    await inVirtualTime(cluster, this.#live());
    const nowMs = wallMsOf(cluster);
    const { segments } = await listBackup(cluster.backups);
    // A copy with an object from a clock that was ahead stays until that date is past.
    const old = groupByChain(segments).find((copy) => copy.every(({ atMs }) => atMs < nowMs - OBJECTS_KEPT_MS));
    if (old) throw new InvariantBroken(10, `the backup still has ${old[0]?.object.name} at ${nowMs}`);
    const spanOf = (times: readonly number[]): number => Math.max(...times) - Math.min(...times);
    const long = groupByChain(segments).find(
      (copy) =>
        spanOf(copy.map(({ atMs }) => atMs).filter((atMs) => atMs <= nowMs && atMs > nowMs - KEEP_MS)) > COPY_MS_MAX,
    );
    if (long) throw new InvariantBroken(10, `the copy of ${long[0]?.object.name} is never begun afresh`);
    const kept = this.#moments.filter(({ atMs }) => atMs > nowMs - KEEP_MS);
    const firstMs = kept[0]!.atMs;
    if (
      findRestorePointAt(await unpackPacksSpanning(cluster.backups, segments, firstMs), firstMs).length <
      cluster.onePerStore().length
    )
      throw new InvariantBroken(1, `the backup has lost a store as it was at ${firstMs}`);
    for (let restores = 0; restores < RESTORES; restores++) {
      const { atMs, answers: responses } = restores === 0 ? kept[0]! : this.#random.pick(kept);
      await restoreSimulated(
        cluster,
        this.#requests,
        NAMESPACES.map(({ name }) => name),
        atMs,
      );
      await inVirtualTime(cluster, this.#compareWith(responses, atMs));
    }
    await inVirtualTime(cluster, this.#undo());
    await inVirtualTime(cluster, endRun(cluster, this.#random));
  }

  async #live(): Promise<void> {
    const { members } = this.#cluster;
    for (const member of members) await this.#cluster.start(member);
    while (!members.every(({ process }) => process?.node.isBootstrapped)) await this.#time.sleep(50);
    for (const { name, ...settings } of NAMESPACES.slice(1))
      await this.#ask((service) => service.namespaces.put(name, settings, this.#requests.options('quorum')));
    for (let visit = 0; visit < VISITS; visit++) await this.#visit();
  }

  async #visit(): Promise<void> {
    const { members, network } = this.#cluster;
    this.leaptMs += this.#random.between(DAY_MS / 2, 4 * DAY_MS);
    const odd = this.#random.pick(members);
    const wrongMs = this.#random.pick([0, 0, 3, -3, 100]) * DAY_MS;
    for (const member of members) this.#cluster.jumpClock(member, this.leaptMs + (member === odd ? wrongMs : 0));
    await this.#time.sleep(SETTLE_MS);
    this.#isTargetWell = this.#random.chance(0.7);
    for (const other of members) if (other.region !== odd.region) network.cut(odd.name, other.name);
    await Promise.all(members.map((member) => this.#change(member)));
    if (this.#random.chance(0.4)) {
      this.#cluster.crash(odd);
      await this.#cluster.start(odd);
      await this.#time.sleep(this.#random.between(0, 2_000));
    }
    network.heal();
    this.#isTargetWell = true;
    await this.#time.sleep(SETTLE_MS);
    // A quorum may miss an eventual write until the stream that has lost it is requested again.
    await untilLagEnds(this.#cluster, 'the writes of the split to arrive');
    await this.#takeLocks();
    const responses = await this.#responses();
    this.#cluster.jumpClock(odd, this.leaptMs);
    await this.#time.sleep(SETTLE_MS / 2);
    this.#moments.push({ atMs: wallMsOf(this.#cluster), answers: responses });
  }

  /** Changes a key of each namespace. Any outcome is right. */
  async #change(member: Member): Promise<void> {
    const changes = NAMESPACES.map(async ({ name, mode }) => {
      const [key, kind] = [this.#random.pick(KEYS), this.#random.share()];
      const options = { ...this.#requests.options('eventual'), timeoutMs: 500 };
      const [text, ttlSeconds] = [`v${this.#requests.next()}`, kind < 0.4 ? 365 * 86_400 : null];
      const value = { body: Buffer.from(text), contentType: 'text/plain', ttlSeconds };
      const told = await this.#requests.ask(member, ({ service: { keyValues } }) =>
        kind < 0.2
          ? keyValues.delete(name, key, undefined, options)
          : keyValues.put(name, key, value, undefined, options),
      );
      const write = `${name}/${key} ${kind < 0.2 ? '' : text}`;
      if (mode === 'strong' && told.kind !== 'answered' && !this.#undecided.has(write))
        this.#undecided.set(write, wallMsOf(this.#cluster));
    });
    await Promise.all(changes);
  }

  async #takeLocks(): Promise<void> {
    for (const { name } of STRONG) {
      const value = { body: Buffer.from('held'), contentType: 'text/plain' };
      const { head } = await this.#ask(({ keyValues }) =>
        keyValues.put(name, LOCK, value, undefined, this.#requests.options('strong')),
      );
      const [before = 0, version = 0] = [this.#fencingTokens.get(name), head.version];
      if (version <= before) throw new InvariantBroken(4, `a lock in ${name} has version ${version} after ${before}`);
      this.#fencingTokens.set(name, version);
    }
  }

  async #responses(): Promise<Responses> {
    const reads = NAMESPACES.flatMap(({ name }) =>
      KEYS.map(async (key) => {
        const { values } = await this.#ask(({ keyValues }) =>
          keyValues.get(name, key, this.#requests.options('quorum')),
        );
        const [winner, ...others] = values.map(
          ({ body, expiresAtMs }) => `${Buffer.from(body).toString()} until ${expiresAtMs}`,
        );
        return [`${name}/${key}`, [winner, ...others.sort()].join()] as const;
      }),
    );
    return new Map(await Promise.all(reads));
  }

  async #compareWith(before: Responses, atMs: number): Promise<void> {
    await this.#time.sleep(SETTLE_MS);
    for (const [key, response] of await this.#responses()) {
      const undecidedMs = this.#undecided.get(`${key} ${response.split(' ')[0]}`) ?? Number.POSITIVE_INFINITY;
      if (response !== before.get(key) && undecidedMs > atMs)
        throw new InvariantBroken(
          1,
          `${key} was [${before.get(key)}] at ${atMs}, and is [${response}] after a restore`,
        );
      if (response.includes(',')) this.conflicts += 1;
    }
    await this.#takeLocks();
  }

  /** Brings back the namespaces that the first restore has replaced. */
  async #undo(): Promise<void> {
    for (const { name } of STRONG)
      await this.#ask(({ drops }) => drops.replace(name, `${name}.1`, this.#requests.options('strong')));
    await this.#takeLocks();
  }

  async #ask<Result>(call: (service: Service) => Promise<Result> | Result): Promise<Result> {
    const told = await this.#requests.ask(this.#random.pick(this.#cluster.members), async ({ service }) =>
      call(service),
    );
    if (told.kind !== 'answered')
      throw new InvariantBroken(11, `a quiet cluster does not answer: ${JSON.stringify(told)}`);
    return told.answer;
  }
}
