import { isPlacedWithin } from '@meridian/core/cluster/placement/residency';
import { encodeMessage } from '@meridian/core/protocol/wire';
import { messageCodec } from '@meridian/server/adapters/tcp/message-codec';
import type { NamespaceChange } from '@meridian/server/node/service/namespaces';
import type { Service } from '@meridian/server/node/service/service';
import { RestoreRejected } from '@meridian/server/restore/contract/restore-errors';
import { planRestore } from '@meridian/server/restore/plan/plan-restore';
import type { WantedRestore } from '@meridian/server/restore/plan/restore-plan';
import { restore } from '@meridian/server/restore/write/restore';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import type { Member } from '../cluster/member.ts';
import { untilChanged } from '../cluster/waits.ts';
import type { Outcome } from '../kinds.ts';
import { SimulatedTarget } from '../ports/simulated-target.ts';
import { Operator } from './operator.ts';
import { withLayoutChange } from './operator-events.ts';
import { callsOf, SILENT, sourceOf, timeOf } from './simulated-restore.ts';

const LAW = 32;
const NAME = 'tenants';
/** The residency always has `HOME`, sometimes `NEARBY`, and never `ABROAD`. */
const [HOME, NEARBY, ABROAD] = ['eu-central', 'ap-northeast', 'us-east'];
const MARK = 'resident-data';
const EVERY_MS = 2_000;
/** By then every store has finished a full copy. */
const COPIED_MS = 12_000;
const STEPS = 12;

/**
 * An operator changes the residency of a namespace, moves it, and restores it, while nodes and links fail and stores
 * come and go. Its clients are at home. The law: no disk, backup, log or message in an excluded region has a key or value that was written while
 * it was excluded, and a restore from any target gives all keys or is rejected.
 */
export async function runSeed(seed: number): Promise<Outcome> {
  const run = new ResidencyRun(seed);
  const failure = await run.play().then(
    () => undefined,
    (error: Error) => ({
      message: error instanceof InvariantBroken ? error.message : `${error.stack}`,
      story: run.operator.story,
    }),
  );
  return { failure, counts: run.counts };
}

class ResidencyRun {
  readonly operator: Operator;
  readonly counts = { restored: 0, rejected: 0 };
  /** By region. The target of unknown location counts as abroad. */
  readonly #targets = new Map([undefined, HOME, NEARBY, ABROAD].map((region) => [region, new SimulatedTarget()]));
  /** When each key was written. */
  readonly #written = new Map<string, number>();
  /** Rises with each change of the residency, and is part of the keys and values. */
  #era = 0;
  #isNearbyAllowed = false;
  #leak: string | undefined;

  constructor(seed: number) {
    this.operator = new Operator(seed);
    const { cluster } = this.operator;
    const regions = [...this.#targets.keys()];
    cluster.backupSchedules = regions.map((region) => ({
      name: `${region}`,
      region,
      everyMs: EVERY_MS,
      keepMs: 3_600_000,
    }));
    cluster.openBackupTarget = async ({ target }) =>
      this.#targets.get(regions.find((one) => `${one}` === target))!.open();
    const { inspect } = cluster.network;
    cluster.network.inspect = (from, to, message) => {
      inspect(from, to, message);
      this.#search(this.#memberCalled(to)?.region, `a message from ${from} to ${to}`, () => [
        messageCodec.pack(encodeMessage(message)),
      ]);
    };
  }

  async play(): Promise<void> {
    const { operator } = this;
    const { random } = operator;
    await operator.heal();
    await this.#untilMoved();
    const mode = random.pick(['eventual', 'strong'] as const);
    await operator.must(({ service }) => service.namespaces.put(NAME, { mode, residency: [HOME] }, this.#options()));
    for (let step = 0; step < STEPS; step++) {
      await this.#write();
      await random.pick([
        () => this.#toggle(),
        () => this.#toggle(),
        () => this.#tryToLeave(),
        () => this.#race(),
        () => this.#outage(),
        () => this.#restoreLive(),
        () => this.#replaceStore(),
      ])();
      await this.#write();
      await operator.wait(random.pick([0, 700, EVERY_MS]));
      await this.#judgeBackups(false);
      this.#searchAll();
    }
    await operator.wait(COPIED_MS);
    await this.#judgeBackups(true);
    this.#searchAll();
    await this.#judgeErasure();
    await operator.end();
  }

  #options() {
    return this.operator.requests.options('quorum');
  }

  #memberCalled(name: string): Member | undefined {
    return this.operator.cluster.members.find((member) => member.name === name);
  }

  #memberIn(region: string): Member {
    return this.operator.cluster.members.find((member) => member.region === region)!;
  }

  /** Returns whether the call succeeded. */
  async #ask(region: string, call: (service: Service) => Promise<unknown>): Promise<boolean> {
    const told = await this.operator.requests.ask(this.#memberIn(region), ({ service }) => call(service));
    return told.kind === 'answered';
  }

  #change(region: string, change: NamespaceChange): Promise<boolean> {
    this.operator.tell(`${region} asks for ${JSON.stringify(change)}`);
    return this.#ask(region, ({ namespaces }) => namespaces.put(NAME, change, this.#options()));
  }

  async #write(): Promise<void> {
    const { operator } = this;
    for (let left = 3; left > 0; left--) {
      const key = `${MARK}-${this.#era}-${operator.requests.next()}`;
      const value = { body: Buffer.from(key), contentType: 'text/plain', ttlSeconds: null };
      const isStrong = this.#namespace.mode === 'strong';
      const write = ({ keyValues, transactions }: Service): Promise<unknown> =>
        isStrong && left === 1
          ? transactions.run(NAME, { operations: [{ key, action: { kind: 'put', value } }] }, this.#options())
          : keyValues.put(NAME, key, value, undefined, this.#options());
      if (await operator.run(this.#ask(HOME, write))) this.#written.set(key, operator.nowMs);
    }
  }

  get #namespace() {
    return this.#memberIn(HOME)
      .process!.node.service.namespaces.all()
      .find(({ name }) => name === NAME)!;
  }

  async #untilMoved(): Promise<void> {
    const { cluster } = this.operator;
    await this.operator.wait(1_000);
    const isStable = ({ process }: Member): boolean =>
      process?.node.layoutProgress.phase === 'stable' && process.node.layoutProgress.unfinishedStores.length === 0;
    await this.operator.run(untilChanged(cluster, () => cluster.members.every(isStable)));
  }

  /** Runs requests that may change whether `NEARBY` is allowed, and goes on with what the cluster then says. */
  async #changeEra(requests: () => Promise<unknown>): Promise<void> {
    this.#isNearbyAllowed = true;
    await this.operator.run(requests());
    await this.#untilMoved();
    const { placement, residency } = this.#namespace;
    if (!isPlacedWithin(placement, residency))
      throw new InvariantBroken(LAW, `the placement ${JSON.stringify(placement)} is outside ${residency?.join()}`);
    this.#era += 1;
    this.#isNearbyAllowed = residency?.includes(NEARBY) ?? true;
  }

  #toggle(): Promise<void> {
    const { random } = this.operator;
    const narrow = { residency: [HOME], placement: { [HOME]: 1 } };
    const wide = { residency: [HOME, NEARBY], ...(random.chance(0.5) && { placement: { [HOME]: 1, [NEARBY]: 1 } }) };
    const change = this.#isNearbyAllowed ? narrow : wide;
    return this.#changeEra(async () => {
      await this.#change(random.pick([HOME, ABROAD]), change);
      if (change === narrow && random.chance(0.5))
        await this.#ask(ABROAD, ({ layout }) => layout.steer('cancel', this.#options()));
    });
  }

  /** One operator moves the namespace into a region that another excludes at the same time. */
  async #race(): Promise<void> {
    const { cluster, random } = this.operator;
    await this.#changeEra(() => this.#change(HOME, { residency: [HOME, NEARBY], placement: { [HOME]: 1 } }));
    const later = async (region: string, change: NamespaceChange): Promise<boolean> => {
      await cluster.time.sleep(random.between(0, 400));
      return this.#change(region, change);
    };
    await this.#changeEra(() =>
      Promise.all([later(HOME, { residency: [HOME] }), later(ABROAD, { placement: { [HOME]: 1, [NEARBY]: 1 } })]),
    );
  }

  async #tryToLeave(): Promise<void> {
    const placement = this.operator.random.pick(['all', { [ABROAD]: 1 }, { [HOME]: 1, [ABROAD]: 1 }] as const);
    await this.operator.run(this.#change(ABROAD, { placement }));
    await this.#untilMoved();
  }

  async #outage(): Promise<void> {
    const { operator } = this;
    const { cluster, random } = operator;
    const [home, other] = [this.#memberIn(HOME), this.#memberIn(random.pick([NEARBY, ABROAD]))];
    if (random.chance(0.5)) operator.stop([other]);
    else cluster.network.cut(home.name, other.name);
    await this.#write();
    await operator.wait(random.pick([500, 6_000]));
    if (random.chance(0.5)) operator.stop([home]);
    await operator.settle();
  }

  async #replaceStore(): Promise<void> {
    await withLayoutChange(this.operator, async () => {
      await this.#write();
      this.#searchAll();
    });
  }

  /** Replaces the namespace by its backup, through any node. */
  async #restoreLive(): Promise<void> {
    const { operator } = this;
    const { cluster, random, requests } = operator;
    await operator.wait(COPIED_MS);
    const context = {
      cluster: callsOf(this.#memberIn(random.pick([HOME, HOME, ABROAD])), cluster, requests),
      observer: SILENT,
    };
    const plan = await this.#plan(HOME, { kind: 'namespace', namespace: NAME }, context);
    if (!plan) return;
    operator.tell('restore');
    await restore(plan, {
      ...context,
      time: timeOf(cluster),
      confirm: async () => {},
      onRestored: async () => {},
    }).finally(() => plan.rows.close());
    this.counts.restored += 1;
    await operator.wait(COPIED_MS);
  }

  #plan(region: string | undefined, wanted: WantedRestore, context: Parameters<typeof planRestore>[2]) {
    const source = { ...sourceOf(this.operator.cluster), backup: this.#targets.get(region)! };
    return planRestore(source, wanted, context).catch((error: unknown) => {
      if (!(error instanceof RestoreRejected)) throw error;
      this.operator.tell(`a restore from ${region} is rejected: ${JSON.stringify(error.rejection)}`);
      this.counts.rejected += 1;
      return undefined;
    });
  }

  async #judgeBackups(isSettled: boolean): Promise<void> {
    for (const region of this.#targets.keys()) {
      const plan = await this.#plan(
        region,
        { kind: 'namespace', namespace: NAME },
        { cluster: undefined, observer: SILENT },
      );
      if (!plan) {
        if (isSettled && (region === HOME || (region === NEARBY && this.#isNearbyAllowed)))
          throw new InvariantBroken(LAW, `the target in ${region} has no backup of the namespace`);
        continue;
      }
      const keys = await Array.fromAsync(plan.rows.records(plan.namespaces[0]!.from), ({ key }) => key);
      await plan.rows.close();
      const [lost] = [...this.#written].find(([key, atMs]) => atMs < plan.atMs && !keys.includes(key)) ?? [];
      if (lost) throw new InvariantBroken(LAW, `a restore from the target in ${region} lacks ${lost}`);
    }
  }

  /** Once a target is excluded, the latest copy of each store there has nothing, so that pruning can erase the rest. */
  async #judgeErasure(): Promise<void> {
    if (this.#isNearbyAllowed) return;
    const chains = Map.groupBy(this.#targets.get(NEARBY)!.objects, ([name]) => name.slice(0, name.lastIndexOf('/')));
    const ofHome = [...chains.keys()].filter((chain) => chain.startsWith(`stores/${this.#memberIn(HOME).storeName}`));
    const latest = ofHome.toSorted((one, other) => chainNumberOf(one) - chainNumberOf(other)).at(-1)!;
    const current = `${
      this.#memberIn(HOME)
        .process!.node.service.namespaces.all()
        .find(({ name }) => name === NAME)!.id
    }\0${MARK}`;
    if (chains.get(latest)!.some(([, bytes]) => Buffer.from(bytes).includes(current)))
      throw new InvariantBroken(LAW, `the copy ${latest} in ${NEARBY} goes on with older data of the namespace`);
  }

  #search(region: string | undefined, place: string, contents: () => Iterable<Uint8Array | string>): void {
    if (region === HOME || (region === NEARBY && this.#isNearbyAllowed)) return;
    const mark = region === NEARBY ? `${MARK}-${this.#era}-` : MARK;
    for (const content of contents()) if (Buffer.from(content).includes(mark)) this.#leak ??= `${place} has ${mark}`;
  }

  #searchAll(): void {
    const { cluster } = this.operator;
    for (const [region, { objects }] of this.#targets)
      this.#search(region, `the target in ${region}`, () => objects.values());
    for (const { name, region, disk } of cluster.members) {
      this.#search(region, `the disk of ${name}`, () =>
        [...disk.durableRows()].map(([key, row]) => Buffer.concat([Buffer.from(key), row])),
      );
      this.#search(region, `the log of ${name}`, () => cluster.log.filter((line) => line.split(' ')[1] === name));
    }
    if (this.#leak) throw new InvariantBroken(LAW, `${this.#leak}, outside the residency`);
  }
}

function chainNumberOf(directory: string): number {
  return Number.parseInt(directory.slice(directory.lastIndexOf('/') + 1), 10);
}
