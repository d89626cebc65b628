import { MeridianError } from '@meridian/core/base/errors';
import { isAccept } from '@meridian/server/node/strong/registers/register-messages.testing';
import { type Member, ownDisk } from '../../cluster/member.ts';
import { ALL_NAMESPACES, type SimulatedNamespace } from '../../cluster/targets.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';
import type { Run, Workload } from '../../runner/parts.ts';
import { AcknowledgedWrites } from './acknowledged-writes.ts';
import { checkWaitingRead } from './waiting-reads.ts';
import { watchBroken } from './watcher-copy.ts';
import { Watchers } from './watchers.ts';

const KEYS = Array.from({ length: 40 }, (_none, at) => `${at < 30 ? 'a' : 'b'}/${at}`);
const SCOPES = [
  { text: 'a/', isPrefix: true },
  { text: 'a/', isPrefix: true },
  { text: '', isPrefix: true },
  { text: 'b/', isPrefix: true },
  { text: 'a/1', isPrefix: false },
];
/** Two stores of one region hold each key. */
const DOUBLE: SimulatedNamespace = {
  name: 'double',
  placement: { 'us-east': 2, 'eu-central': 1 },
  conflict: 'siblings',
  mode: 'eventual',
};
const WATCHERS = 6;
/** Enough for the first watermark of a strong namespace, which also waits until the proposals of the nodes' start are settled. */
const WARM_UP_MS = 24_000;
/** Until this time after the faults, a lost write can still spread, or a value expire. */
const QUIET_MS = 12_000;
const FLAGS_LATE_MS = 20_000;
const OPTIONS = { requestId: 'writer', level: 'eventual', isDefaultLevel: true, timeoutMs: 2_000 } as const;

/** Many watchers move between nodes, and each cursor is checked against the rows of all stores. Without faults, none may be reset. */
export class WatchWorkload implements Workload {
  readonly namespaces: readonly [SimulatedNamespace];
  readonly #run: Run;
  readonly #random: SeededRandom;
  readonly #watchers: Watchers;
  readonly #acknowledged = new AcknowledgedWrites();
  readonly #delaysFlags: boolean;
  readonly #isCalm: boolean;
  /** Whether `#delayFlags` loses a proposal and its notice on a connection that stays open and carries later pings. */
  readonly #losesSilently: boolean;
  #written = 0;

  constructor(run: Run, random: SeededRandom) {
    [this.#run, this.#random] = [run, random];
    this.#delaysFlags = run.has('watch-watermarks');
    this.#isCalm = run.isCalm && !this.#delaysFlags;
    this.#losesSilently = this.#delaysFlags && random.chance(0.5);
    const { placement, ...settings } = random.pick(this.#fittingNamespaces());
    this.namespaces = [{ ...settings, name: 'watched', placement: structuredClone(placement) }];
    run.cluster.keepDeletedMs = run.isCalm ? 30_000 : random.pick([0, 3_000, 30_000]);
    this.#watchers = new Watchers(run.cluster, random.fork(), run.fail);
  }

  #fittingNamespaces(): readonly SimulatedNamespace[] {
    const run = this.#run;
    if (run.has('namespace-moves')) return ALL_NAMESPACES.filter(({ placement }) => placement !== 'all');
    if (this.#delaysFlags || run.has('missed-registers')) return ALL_NAMESPACES.filter(({ name }) => name === 'exact');
    if (!run.has('two-stores') || run.has('layout-changes')) return ALL_NAMESPACES;
    return run.has('long-splits') ? [DOUBLE] : [...ALL_NAMESPACES, DOUBLE];
  }

  async prepare(): Promise<void> {
    const { members, time } = this.#run.cluster;
    await Promise.all(KEYS.map((key) => this.#write(members[0]!, key)));
    await time.sleep(WARM_UP_MS);
  }

  async work(): Promise<void> {
    const { isCalm } = this.#run;
    this.#watchers.start(WATCHERS, this.namespaces, SCOPES);
    for (const watcher of this.#watchers.all) {
      if (this.#isCalm) watcher.sleepMsMax = 5_000;
      watcher.checksWatermarks = isCalm;
      if (isCalm) watcher.acknowledged = this.#acknowledged;
    }
    if (this.#delaysFlags) await this.#delayFlags();
    else await Promise.all([this.#keepWriting(), this.#isCalm && this.#keepWaiting()]);
  }

  async verify(): Promise<void> {
    const watchers = this.#watchers;
    if (!this.#isCalm) await this.#run.cluster.time.sleep(QUIET_MS);
    await watchers.finish();
    // A watcher that leaves before it is ready has no watermark.
    if (this.#isCalm && watchers.count(/^reset: (?!start|no-cut)/) > 0)
      throw watchBroken('a watcher that has kept up was reset');
    if (this.#isCalm && watchers.count(/^ready without/) > 0)
      throw watchBroken('a cursor in a healthy cluster has no watermark');
  }

  counts(): Readonly<Record<string, number>> {
    return { acknowledged: this.#written, ...this.#watchers.counts() };
  }

  async #keepWaiting(): Promise<void> {
    const write = (member: Member, key: string) => this.#write(member, key);
    while (!this.#run.isOver()) await checkWaitingRead(this.#run.cluster, this.#random, this.namespaces[0].name, write);
  }

  /**
   * Attacks the time within which streams carry a chosen value. One store misses a write, and the store that should send it cannot write
   * that it is chosen. The third has the value in its index meanwhile.
   */
  async #delayFlags(): Promise<void> {
    const { members, network, time } = this.#run.cluster;
    const proposer = this.#random.pick(members);
    const missing = this.#random.pick(members.filter((member) => member !== proposer));
    await time.sleep(10_000);
    this.#run.tell(`${missing.name} misses a write of ${proposer.name}, whose disk then fails`);
    if (this.#losesSilently)
      network.isLost = (_from, to, message) => to === missing.name && (isAccept(message) || message.kind === 'chosen');
    else network.cut(proposer.name, missing.name);
    await this.#write(proposer, 'a/1');
    ownDisk(proposer).failureShare = this.#random.chance(0.8) ? 1 : 0;
    if (!this.#losesSilently) {
      network.breakConnection(proposer.name, missing.name);
      network.fix(proposer.name, missing.name);
    }
    await time.sleep(FLAGS_LATE_MS);
    ownDisk(proposer).failureShare = 0;
    network.isLost = () => false;
  }

  async #keepWriting(): Promise<void> {
    const [{ cluster, isOver, fail }, random] = [this.#run, this.#random.fork()];
    const [pauseMs, deletes, ttls] = [
      random.pick([60, 400, 1_200]),
      random.pick([0.1, 0.3]),
      random.pick([0, 0.1, 0.3]),
    ];
    // With few changes of key, a row moves in the index again and again.
    const spread = random.pick([1, 0.3]);
    for (let key = random.pick(KEYS); !isOver(); await cluster.time.sleep(random.between(0, pauseMs))) {
      if (random.chance(spread)) key = random.pick(KEYS);
      const ttlSeconds = random.chance(ttls) ? 1 + random.below(8) : null;
      this.#write(random.pick(cluster.inUse), key, random.chance(deletes), ttlSeconds).catch(fail);
    }
  }

  async #write({ process }: Member, key: string, isDelete = false, ttlSeconds: number | null = null): Promise<void> {
    if (!process || process.clock.isPaused) return;
    const [{ keyValues }, [{ name }], { time }] = [process.node.service, this.namespaces, this.#run.cluster];
    const value = { body: Buffer.from(`${key} at ${time.nowMs}`), contentType: 'text/plain', ttlSeconds };
    const onResponse = this.#acknowledged.onSent(key, isDelete || ttlSeconds !== null);
    try {
      const { head } = await (isDelete
        ? keyValues.delete(name, key, undefined, OPTIONS)
        : keyValues.put(name, key, value, undefined, OPTIONS));
      onResponse(time.nowMs, head.context);
      this.#written += 1;
    } catch (error) {
      if (!(error instanceof MeridianError)) throw error;
    }
  }
}

/** Watches what the other workloads write. Only some of their namespaces, because a watched one writes its chosen flags sooner. */
export class WatchAllWorkload implements Workload {
  readonly namespaces = [];
  readonly #run: Run;
  readonly #watchers: Watchers;

  constructor(run: Run, random: SeededRandom) {
    this.#run = run;
    this.#watchers = new Watchers(run.cluster, random, run.fail);
  }

  async work(): Promise<void> {
    this.#watchers.start(
      2,
      this.#run.workloads.flatMap(({ namespaces }) => namespaces),
    );
  }

  async verify(): Promise<void> {
    await this.#run.cluster.time.sleep(QUIET_MS);
  }

  /** The other workloads write while they are verified, so this check comes after that. */
  conclude(): Promise<void> {
    return this.#watchers.finish();
  }

  counts(): Readonly<Record<string, number>> {
    return this.#watchers.counts();
  }
}
