import { parseSegmentName, type SegmentName } from '@meridian/core/protocol/backup-names';
import type { MeridianNode } from '@meridian/server/node/node';
import { BackupTargetError } from '@meridian/server/ports/backup-target';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import { layoutOf } from '../cluster/layouts.ts';
import type { Member } from '../cluster/member.ts';
import { Requests } from '../cluster/requests.ts';
import { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import { Trace } from '../cluster/trace.ts';
import { RECOVERY_MS, silenceIn, until, untilLagEnds } from '../cluster/waits.ts';
import { endRun } from '../ending/end-run.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { VirtualTime } from '../ports/virtual-time.ts';
import { Application } from './application.ts';
import { RestoreJudge } from './restore-judge.ts';
import { inVirtualTime, wallMsOf } from './simulated-restore.ts';

const TARGET = 'simulated';
const COPIED_MS = 90_000;
/** By then the tombstones of a healthy cluster are removed. */
const REMOVED_MS = 4_000;

/** A cluster with an application and a bucket, and the single things that its operator can do. `operator-events.ts` combines them. */
export class Operator {
  readonly random: SeededRandom;
  readonly cluster: SimulatedCluster;
  readonly requests: Requests;
  readonly application: Application;
  readonly judge: RestoreJudge;
  readonly story: string[] = [];
  /** The times of all complete copies that were not pruned. */
  moments: number[] = [];
  /** Whether the bucket fails to take a segment, or to say that it has. */
  bucketFails: (segment: SegmentName) => boolean = () => false;
  /** Whether all stores were copied since disks or the layout last changed. A restore then has to work with one store missing. */
  isRoutine = false;

  constructor(seed: number) {
    this.random = new SeededRandom(seed);
    const trace = new Trace(0);
    const layout = layoutOf([
      ['us-east', seed % 3 === 0 ? 2 : 1],
      ['eu-central', 1],
      ['ap-northeast', 1],
    ]);
    const cluster = new SimulatedCluster(layout, new VirtualTime(), this.random.fork(), trace);
    cluster.removeEveryMs = 500;
    cluster.tombstonesKeptMs = 1_500;
    cluster.packPeriods = { shortMs: 8_000, longMs: 32_000 };
    if (seed % 2 === 0) cluster.backupSchedules = [{ name: TARGET, everyMs: 2_000, keepMs: 3_600_000 }];
    cluster.backups.onWrite = (name, _bytes, store) => this.#onWrite(name, store);
    this.cluster = cluster;
    this.requests = new Requests(cluster, trace);
    this.application = new Application(cluster, this.requests, this.random.fork());
    this.judge = new RestoreJudge(cluster, this.application);
  }

  get nowMs(): number {
    return wallMsOf(this.cluster);
  }

  tell(line: string): void {
    this.story.push(`${Math.round(this.cluster.time.nowMs)} ${line}`);
  }

  run<Result>(work: Promise<Result>): Promise<Result> {
    return inVirtualTime(this.cluster, work);
  }

  wait(ms: number): Promise<void> {
    return this.run(this.cluster.time.sleep(ms));
  }

  /** Sends a request that has to succeed. */
  async must<Result>(call: (node: MeridianNode) => Promise<Result>): Promise<Result> {
    const told = await this.run(this.requests.ask(this.random.pick(this.cluster.alive), call));
    if (told.kind !== 'answered') throw new InvariantBroken(11, `${String(call)} gets ${JSON.stringify(told)}`);
    return told.answer;
  }

  /** The application writes, and mostly there is time to remove its tombstones. */
  async work(share = 0.4): Promise<void> {
    await this.run(this.application.work(share));
    await this.wait(this.random.chance(0.7) ? REMOVED_MS : this.random.between(0, 1_000));
  }

  stop(members: readonly Member[]): void {
    this.tell(`stop ${members.map(({ name }) => name).join(', ')}`);
    for (const member of members) this.cluster.crash(member);
  }

  async start(): Promise<void> {
    const { cluster } = this;
    cluster.network.heal();
    for (const member of cluster.members) if (!member.process) await this.run(cluster.start(member));
  }

  /** Starts all nodes, and waits until they are bootstrapped and connected. */
  async heal(): Promise<void> {
    await this.start();
    const silent = () => silenceIn(this.cluster).join(', ');
    await this.run(until(this.cluster.time, 'the nodes:', 2 * RECOVERY_MS, () => silent() === '', silent));
  }

  /** Waits until every replica has every write. */
  async settle(): Promise<void> {
    await this.heal();
    await this.run(untilLagEnds(this.cluster, 'the lag to end:'));
  }

  /** The last step of a run. */
  end(): Promise<void> {
    this.tell('the last checks begin');
    return this.run(endRun(this.cluster, this.random));
  }

  /** Makes a backup by hand while the application writes. Returns how many stores were not copied. */
  async backUp(share = 0.1): Promise<number> {
    const { members, alive } = this.cluster;
    const [askedAtMs, isHealthy] = [this.nowMs, silenceIn(this.cluster).length === 0];
    const [copied] = await this.run(Promise.all([this.#create(this.random.pick(alive)), this.application.work(share)]));
    this.tell(`a backup has copied ${copied} of ${members.length} stores`);
    if (copied === members.length && isHealthy) {
      this.judge.onWholeBackup(askedAtMs);
      this.isRoutine = true;
    }
    return members.length - copied;
  }

  async #create(member: Member): Promise<number> {
    const { time } = this.cluster;
    const options = () => this.requests.options('quorum');
    const started = await this.requests.ask(member, ({ service }) =>
      service.backups.start({ target: TARGET }, options()),
    );
    if (started.kind !== 'answered') return 0;
    const asked = new Set(started.answer.stores.map(({ store }) => store));
    for (const endMs = time.nowMs + COPIED_MS; time.nowMs < endMs; await time.sleep(200)) {
      const told = await this.requests.ask(member, ({ service }) => service.backups.status(options()));
      if (told.kind !== 'answered') return 0;
      const { stores } = told.answer;
      if (stores.every(({ state }) => state !== 'running'))
        return stores.filter(({ store, state, problem }) => asked.has(store) && state === 'done' && !problem).length;
    }
    throw new InvariantBroken(11, 'a backup does not end');
  }

  /** Makes a backup, and judges restores of the latest moment. */
  async backUpAndCheck(share?: number): Promise<void> {
    await this.check((await this.backUp(share)) <= 1 && this.isRoutine);
  }

  /** Judges a restore of everything, or of each namespace if that is rejected, and now and then one of a prefix. */
  async check(mustSucceed = false, atMs?: number): Promise<void> {
    const { judge, random } = this;
    this.tell(atMs === undefined ? 'restore' : `restore the moment ${this.nowMs - atMs} ms ago`);
    const names = this.application.namespaces.map(({ name }) => name);
    const isSure = mustSucceed && !judge.lacksSummaries;
    if (!(await judge.check({ kind: 'all' }, isSure, atMs)))
      for (const namespace of names) await judge.check({ kind: 'namespace', namespace }, isSure, atMs);
    if (random.chance(0.7)) return;
    const { namespace, key } = random.pick([...this.application.keys.values()]);
    await judge.check({ kind: 'keys', namespace: namespace.name, prefix: key, replace: true }, isSure, atMs);
  }

  async #onWrite(name: string, store: () => void): Promise<void> {
    const segment = parseSegmentName(name);
    const onStored = segment?.isEnd && !segment.pack ? this.judge.onEnd(segment) : undefined;
    await this.cluster.time.sleep(this.random.between(1, 30));
    const fails = segment !== undefined && this.bucketFails(segment);
    if (!fails || this.random.chance(0.5)) {
      store();
      onStored?.();
      if (segment && onStored) this.moments.push(segment.atMs);
    }
    if (fails) throw new BackupTargetError('UNREACHABLE', 'The simulated target does not answer.');
  }
}
