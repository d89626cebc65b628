import { inspect } from 'node:util';
import { MeridianError } from '@meridian/core/wire/errors';
import { CHOSEN } from '@meridian/core/wire/messages';
import type { Service } from '@meridian/server/node/service/service';
import { isAccept } from '../../../packages/server/src/node/registers/register-messages.testing.ts';
import { Faults, type FrequentFault } from '../faults.ts';
import { InvariantBroken } from '../invariant-broken.ts';
import { LayoutChanges } from '../layout-changes.ts';
import { layoutOf } from '../layouts.ts';
import { type Member, ownDisk } from '../member.ts';
import type { RunResult } from '../run-result.ts';
import { SeededRandom } from '../seeded-random.ts';
import { SimulatedCluster } from '../simulated-cluster.ts';
import { ALL_NAMESPACES, type SimulatedNamespace } from '../targets.ts';
import { Trace } from '../trace.ts';
import { VirtualTime } from '../virtual-time.ts';
import { until, untilLagEnds } from '../waits.ts';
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
/** Enough for the first cut of a strong namespace, which also waits until the proposals of the nodes' start are settled. */
const WARM_UP_MS = 24_000;
const FAULTS_MS = 40_000;
const SETTLED_MS = 60_000;
const OPTIONS = { requestId: 'writer', level: 'eventual', isDefaultLevel: true, timeoutMs: 2_000 } as const;

/** What the last digit of a seed stands for. In `calm` only the watchers move, and none may be reset. */
const VARIANTS = [
  'calm',
  'usual',
  'late-flags',
  'disks',
  'layouts',
  'swaps',
  'long-splits',
  'missed-registers',
  'layouts',
  'retirements',
] as const;

export interface WatchResult extends RunResult {
  readonly moves: number;
  readonly resets: number;
}

export function runSeed(seed: number): Promise<WatchResult> {
  return new WatchRun(seed).play();
}

class WatchRun {
  readonly #seed: number;
  readonly #variant: (typeof VARIANTS)[number];
  readonly #time = new VirtualTime();
  readonly #trace = new Trace(0);
  readonly #random: SeededRandom;
  readonly #cluster: SimulatedCluster;
  readonly #namespace: SimulatedNamespace;
  readonly #watchers: Watchers;
  readonly #story: string[] = [];
  readonly #acknowledged = new AcknowledgedWrites();
  #written = 0;
  #isOver = false;
  #broken: unknown;

  constructor(seed: number) {
    const [random, variant] = [new SeededRandom(seed), VARIANTS[seed % VARIANTS.length]!];
    const isStaged = variant === 'late-flags';
    const hasTwoStores = variant === 'layouts' || (!isStaged && random.chance(0.5));
    const layout = layoutOf([
      ['us-east', hasTwoStores ? 2 : 1],
      !isStaged && random.chance(0.25) ? ['eu-central', 2, 'shared'] : ['eu-central', 1],
      ['ap-northeast', 1],
    ]);
    const namespaces = hasTwoStores && variant !== 'layouts' ? [...ALL_NAMESPACES, DOUBLE] : ALL_NAMESPACES;
    const needsRegisters = isStaged || variant === 'missed-registers';
    const wanted = needsRegisters ? 'exact' : variant === 'long-splits' ? DOUBLE.name : undefined;
    this.#namespace = namespaces.find(({ name }) => name === wanted) ?? random.pick(namespaces);
    [this.#seed, this.#variant, this.#random] = [seed, variant, random];
    const cluster = new SimulatedCluster(layout, this.#time, random.fork(), this.#trace, {});
    cluster.removeEveryMs = 500;
    cluster.tombstonesKeptMs = 1_000;
    cluster.keepDeletedMs = variant === 'calm' || isStaged ? 30_000 : random.pick([0, 3_000, 30_000]);
    cluster.streamLimits = { batchRowsMax: 16, batchBytesMax: 8_000, windowBytes: 32_000 };
    cluster.onBrokenInvariant = (line) => this.#onBroken(new Error(line));
    // Clocks within a second of each other count as right.
    for (const member of cluster.members) member.clockOffsetMs = Math.round(random.between(-450, 450));
    this.#cluster = cluster;
    this.#watchers = new Watchers(cluster, random.fork(), this.#onBroken);
  }

  readonly #onBroken = (error: unknown): void => {
    this.#broken ??= error;
  };

  readonly #tell = (line: string): void => {
    this.#story.push(`${Math.round(this.#time.nowMs)} ${line}`);
    this.#trace.add(line);
  };

  async play(): Promise<WatchResult> {
    let isDone = false;
    this.#script().then(() => (isDone = true), this.#onBroken);
    await this.#time.run(() => isDone || this.#broken !== undefined).catch(this.#onBroken);
    const error = this.#broken;
    const failure = error instanceof InvariantBroken ? error : { invariant: 0, message: inspect(error) };
    const story = [`${this.#variant}, in ${this.#namespace.name}`, ...this.#story, ...this.#cluster.log.slice(-30)];
    return {
      seed: this.#seed,
      hash: this.#trace.hash,
      events: this.#time.eventsFired,
      messages: this.#cluster.network.delivered,
      acknowledged: this.#written,
      reads: this.#watchers.count(/^(?:put|delete)$/),
      removed: this.#cluster.alive.reduce((sum, { process }) => sum + process!.node.figures().removal.removed, 0),
      changes: undefined,
      virtualMs: this.#time.nowMs,
      failure: error === undefined ? undefined : { invariant: failure.invariant, message: failure.message, story },
      moves: this.#watchers.count(/^moved$/),
      resets: this.#watchers.count(/^reset: (?!start)/),
    };
  }

  async #script(): Promise<void> {
    const [cluster, time, watchers] = [this.#cluster, this.#time, this.#watchers];
    for (const member of cluster.members) await cluster.start(member);
    await until(time, 'all stores to be filled', 10_000, () =>
      cluster.members.every(({ process }) => process?.node.figures().isFilled),
    );
    await this.#create(cluster.members[0]!.process!.node.service);
    await Promise.all(KEYS.map((key) => this.#write(cluster.members[0]!, key, false, null)));
    await time.sleep(WARM_UP_MS);
    watchers.start(WATCHERS, [this.#namespace], SCOPES);
    if (this.#variant === 'calm') for (const watcher of watchers.all) watcher.sleepMsMax = 5_000;
    for (const watcher of watchers.all) watcher.checksCuts = ['calm', 'late-flags'].includes(this.#variant);
    if (this.#variant === 'calm' || (this.#variant === 'late-flags' && !this.#losesSilently))
      for (const watcher of watchers.all) watcher.acknowledged = this.#acknowledged;
    this.#keepWriting().catch(this.#onBroken);
    await this.#injectFaults();
    this.#isOver = true;
    await untilLagEnds(cluster, 'lag to end');
    // Until then, a lost write can still spread, or a value expire.
    await time.sleep(this.#variant === 'calm' ? 0 : 12_000);
    await watchers.finish();
    // A watcher that leaves before it is ready has no cut.
    if (this.#variant === 'calm' && watchers.count(/^reset: (?!start|no-cut)/) > 0)
      throw watchBroken('a watcher that has kept up was reset');
    if (this.#variant === 'calm' && watchers.count(/^ready without/) > 0)
      throw watchBroken('a cursor in a healthy cluster has no cut');
  }

  async #injectFaults(): Promise<void> {
    const [cluster, random, variant] = [this.#cluster, this.#random, this.#variant];
    if (variant === 'calm') return this.#keepWaiting();
    if (variant === 'late-flags') return this.#delayFlags();
    if (variant === 'swaps') return this.#swapNamespace();
    const nothing = async () => undefined;
    const frequent: FrequentFault = variant === 'usual' || variant === 'layouts' ? undefined : variant;
    const faults = new Faults(cluster, random.fork(), this.#tell, () => undefined, frequent);
    Object.assign(faults, {
      restMs: variant === 'layouts' ? 15_000 : 8_000,
      mayDamage: variant !== 'layouts',
      mayJumpClocks: variant === 'usual',
    });
    const noKeys = () => ({ run: nothing, writeAt: nothing, useBusyAt: nothing });
    const layouts =
      variant === 'layouts'
        ? new LayoutChanges(cluster, random.fork(), noKeys, this.#tell, () => undefined)
        : undefined;
    if (!layouts || random.chance(0.3)) faults.run().catch(this.#onBroken);
    layouts?.run().catch(this.#onBroken);
    await this.#time.sleep(FAULTS_MS);
    await faults.stop();
    layouts?.stop();
    this.#tell('all faults have ended');
    await until(this.#time, 'the layout to be changed', SETTLED_MS, () => layouts?.isDone !== false);
  }

  async #keepWaiting(): Promise<void> {
    const write = (member: Member, key: string) => this.#write(member, key, false, null);
    for (const endMs = this.#time.nowMs + FAULTS_MS; this.#time.nowMs < endMs; )
      await checkWaitingRead(this.#cluster, this.#random, this.#namespace.name, write);
  }

  /**
   * Whether `late-flags` loses a proposal and its notice on a connection that stays open and carries later pings. TCP cannot do that. Cuts
   * hold even so, but freshness is not judged then: a node takes a ping as proof that it has got the notices that were sent before.
   */
  get #losesSilently(): boolean {
    return this.#seed % 20 < 10;
  }

  /**
   * Attacks the time within which streams carry a chosen value. One store misses a write, and the store that should send it cannot write
   * that it is chosen. The third has the value in its index meanwhile.
   */
  async #delayFlags(): Promise<void> {
    const { members, network } = this.#cluster;
    const proposer = this.#random.pick(members);
    const missing = this.#random.pick(members.filter((member) => member !== proposer));
    this.#isOver = true;
    await this.#time.sleep(10_000);
    this.#tell(`${missing.name} misses a write of ${proposer.name}, whose disk then fails`);
    if (this.#losesSilently)
      network.isLost = (_from, to, message) => to === missing.name && (isAccept(message) || message[0] === CHOSEN);
    else network.cut(proposer.name, missing.name);
    await this.#write(proposer, 'a/1', false, null);
    ownDisk(proposer).failureShare = this.#random.chance(0.8) ? 1 : 0;
    if (!this.#losesSilently) {
      network.breakConnection(proposer.name, missing.name);
      network.mend(proposer.name, missing.name);
    }
    await this.#time.sleep(FAULTS_MS / 2);
    ownDisk(proposer).failureShare = 0;
    network.isLost = () => false;
  }

  /** As a restore does, puts another namespace in the place of the watched one. */
  async #swapNamespace(): Promise<void> {
    const { name } = this.#namespace;
    const { service } = this.#cluster.members[0]!.process!.node;
    await this.#time.sleep(this.#random.between(3_000, FAULTS_MS / 2));
    if (name === 'default') await service.namespaces.put(name, { conflict: 'lww' }, OPTIONS);
    else {
      await service.drops.drop(name, OPTIONS);
      await this.#create(service);
    }
    await this.#time.sleep(this.#random.between(3_000, FAULTS_MS / 2));
    if (name !== 'default' && this.#random.chance(0.5)) await service.drops.replace(name, undefined, OPTIONS);
  }

  #create({ namespaces }: Service): Promise<unknown> {
    const { name, ...settings } = this.#namespace;
    return namespaces.put(name, settings, { ...OPTIONS, timeoutMs: 10_000 });
  }

  async #keepWriting(): Promise<void> {
    const random = this.#random.fork();
    const [pauseMs, deletes, lifetimes] = [
      random.pick([60, 400, 1_200]),
      random.pick([0.1, 0.3]),
      random.pick([0, 0.1, 0.3]),
    ];
    // With few changes of key, a row moves in the index again and again.
    const spread = random.pick([1, 0.3]);
    for (let key = random.pick(KEYS); !this.#isOver; await this.#time.sleep(random.between(0, pauseMs))) {
      if (random.chance(spread)) key = random.pick(KEYS);
      const ttlSeconds = random.chance(lifetimes) ? 1 + random.below(8) : null;
      this.#write(random.pick(this.#cluster.inUse), key, random.chance(deletes), ttlSeconds).catch(this.#onBroken);
    }
  }

  async #write({ process }: Member, key: string, isDelete: boolean, ttlSeconds: number | null): Promise<void> {
    if (!process || process.clock.isPaused) return;
    const { keyValues } = process.node.service;
    const value = { body: Buffer.from(`${key} at ${this.#time.nowMs}`), contentType: 'text/plain', ttlSeconds };
    const onAnswer = this.#acknowledged.onSent(key, isDelete || ttlSeconds !== null);
    try {
      const { head } = await (isDelete
        ? keyValues.delete(this.#namespace.name, key, undefined, OPTIONS)
        : keyValues.put(this.#namespace.name, key, value, undefined, OPTIONS));
      onAnswer(this.#time.nowMs, head.context);
      this.#written += 1;
    } catch (error) {
      if (!(error instanceof MeridianError)) throw error;
    }
  }
}
