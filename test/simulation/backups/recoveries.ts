import { isDeepStrictEqual } from 'node:util';
import { carries } from '@meridian/core/protocol/messages.testing';
import { pruneBackup } from '@meridian/server/restore/manage/prune-backup';
import type { WantedRestore } from '@meridian/server/restore/plan/restore-plan';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import type { Outcome } from '../kinds.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { advisedBy, ask, type Command, checkNothingBetter, follow, type Planned } from './advised-operator.ts';
import { Operator } from './operator.ts';
import { callsOf, SILENT, sourceOf } from './simulated-restore.ts';

/*
 * Disks are lost under a shop, and an operator restores it, minutes or weeks later. The laws go by what the shop and the operator know:
 *
 * 1. A restore that succeeds has each transfer wholly or not at all. One among live keys says that it may cut them.
 * 2. Once the cluster is healthy and backed up, the latest moment restores without a flag, whatever was lost.
 * 3. What an error or a warning advises works, and gives right data (`advised-operator.ts`).
 * 4. A restore says so if it leaves out a transfer that the backup has, even if its accounts were written again, and names a time
 *    that has it. After a loss that lost nothing, it does not.
 */

const [MINUTE_MS, DAY_MS] = [60_000, 24 * 3_600_000];
const VISIT_MS = 4_000;
const PAIRS = 4;
const CARTS = ['open:0', 'open:1', 'paid:0', 'paid:1'];

export interface Plot {
  /** One of two stores that share the only replica of `bank`, or all stores but one, which may have missed the last transfers. */
  readonly loses: 'only-replica' | 'majority' | 'majority-ahead';
  /** Whether a backup is taken between the last transfers and the loss. */
  readonly isCopiedLast: boolean;
  /** How long it takes the operator to get to the runbook. */
  readonly slowMs: number;
  /** Whether the shop writes again before the restore. */
  readonly goesOn: boolean;
  /** Whether it then writes every account, and does not wait for a backup. */
  readonly rewritesAll?: boolean;
  /** The time from the recovery to the restore. */
  readonly laterMs: number;
  readonly isContinuous?: boolean;
  /** How long the shop writes only to another namespace after the recovery. The backup packs its segments meanwhile. */
  readonly busyMs?: number;
  /** Whether all but the latest copies are pruned before the restore. */
  readonly isPruned?: boolean;
  /** Without tombstones, a lost key looks like a deleted one. */
  readonly removesTombstones?: boolean;
  /** Why the backup has no snapshot from before the loss: the accounts were opened without transactions, or no snapshot has worked. */
  readonly lacksCut?: 'first-transfers' | 'failed-cuts' | undefined;
}

type Keys = Readonly<Record<string, string>>;

export async function runSeed(seed: number): Promise<Outcome> {
  const random = new SeededRandom(seed);
  const plot: Plot = {
    loses: random.pick(['only-replica', 'majority', 'majority-ahead'] as const),
    isCopiedLast: random.chance(0.5),
    slowMs: random.pick([0, 5 * MINUTE_MS]),
    goesOn: random.chance(0.5),
    laterMs: random.pick([0, 8 * DAY_MS, 22 * DAY_MS]),
    isContinuous: random.chance(0.5),
    isPruned: random.chance(0.25),
    removesTombstones: random.chance(0.5),
    rewritesAll: random.chance(0.5),
    lacksCut: random.chance(0.3) ? random.pick(['first-transfers', 'failed-cuts'] as const) : undefined,
  };
  return playRecovery(plot, seed);
}

export async function playRecovery(plot: Plot, seed = 1): Promise<Outcome> {
  try {
    await play(plot, seed);
    return {};
  } catch (error) {
    if (!(error instanceof InvariantBroken)) throw error;
    return { failure: { message: error.message, story: [JSON.stringify(plot)] } };
  }
}

async function play(plot: Plot, seed: number): Promise<void> {
  // The operator of a multiple of three has two stores in us-east.
  const operator = new Operator(3 * seed + (plot.loses === 'only-replica' ? 0 : 1));
  const shop = new Shop(operator, plot);
  await shop.open();
  await shop.loseDisks();
  await shop.goOn();
  await shop.judge();
  await operator.end();
}

class Shop {
  readonly #operator: Operator;
  readonly #plot: Plot;
  /** When a backup of all stores had ended before the loss, and when the operator got to the runbook. */
  readonly #times = { backedUpMs: 0, notedMs: 0 };
  /** The accounts just before the loss. */
  #beforeLoss: Keys = {};
  /** The accounts with which the shop went on, if it did. */
  #afterLoss: Keys | undefined;

  constructor(operator: Operator, plot: Plot) {
    this.#operator = operator;
    this.#plot = plot;
    if (!plot.goesOn && !plot.removesTombstones) operator.cluster.tombstonesKeptMs = 60 * MINUTE_MS;
    operator.cluster.backupSchedules = plot.isContinuous
      ? [{ name: 'simulated', everyMs: 2_000, keepMs: 35 * DAY_MS }]
      : [];
  }

  async open(): Promise<void> {
    const operator = this.#operator;
    await operator.heal();
    const placement = this.#plot.loses === 'only-replica' ? { 'us-east': 1 } : 'all';
    for (const [name, settings] of [
      ['bank', { mode: 'strong', placement }],
      ['exact', { mode: 'strong' }],
    ] as const)
      await operator.must(({ service }) => service.namespaces.put(name, settings, this.#options()));
    for (const key of CARTS) for (const namespace of ['default', 'exact']) await this.#put(namespace, key);
    const { lacksCut } = this.#plot;
    if (lacksCut) operator.cluster.network.isLost = (_from, _to, message) => carries(message, 'cut');
    await (lacksCut === 'first-transfers' ? this.#openAccounts() : this.#transfer());
    await operator.settle();
    await operator.backUp(0);
    this.#times.backedUpMs = operator.nowMs;
  }

  async loseDisks(): Promise<void> {
    const [operator, { loses, isCopiedLast, slowMs, goesOn, rewritesAll }] = [this.#operator, this.#plot];
    const { cluster, random } = operator;
    const [first, ...others] = random.shuffled(
      cluster.members.filter(({ region }) => loses !== 'only-replica' || region === 'us-east'),
    );
    if (loses === 'majority-ahead') operator.stop([first!]);
    await operator.wait(2_000);
    this.#beforeLoss = await this.#transfer();
    if (loses === 'majority') await operator.settle();
    if (isCopiedLast) await operator.backUp(0);
    operator.stop(others);
    if (slowMs > 0) {
      this.#skip(slowMs);
      for (const member of cluster.members) if (!others.includes(member)) await operator.run(cluster.start(member));
      await operator.wait(2_000);
      await this.#put('default', 'visits', 'eventual');
      await operator.backUp(0);
    }
    this.#times.notedMs = operator.nowMs;
    cluster.network.isLost = () => false;
    for (const member of others) cluster.replaceDisk(member);
    await operator.heal();
    await operator.wait(1_500);
    await operator.must(({ service }) => service.layout.acceptLoss(this.#options()));
    await operator.settle();
    if (!(goesOn && rewritesAll) && (await operator.backUp(0)) > 0)
      throw new InvariantBroken(11, 'a healthy cluster cannot be backed up');
  }

  async goOn(): Promise<void> {
    const [operator, { goesOn, rewritesAll, laterMs, busyMs = 0 }] = [this.#operator, this.#plot];
    if (goesOn) {
      this.#afterLoss = await this.#read('bank');
      await this.#transfer(rewritesAll ? PAIRS : 1);
      for (const key of CARTS.filter((one) => one.startsWith('paid')))
        for (const namespace of ['default', 'exact'])
          await operator.must(({ service }) =>
            service.keyValues.delete(namespace, key, undefined, this.#options('quorum')),
          );
      await operator.settle();
      await operator.backUp(0);
      await operator.wait(5_000);
    }
    for (let leftMs = busyMs; leftMs > 0; leftMs -= VISIT_MS) {
      await this.#put('default', 'visits', 'eventual');
      await operator.wait(VISIT_MS);
    }
    for (let leftMs = laterMs; leftMs > 0; leftMs -= 8 * DAY_MS) {
      this.#skip(8 * DAY_MS);
      await operator.settle();
      await operator.backUp(0);
    }
  }

  async judge(): Promise<void> {
    const [{ cluster, nowMs }, { backedUpMs, notedMs }] = [this.#operator, this.#times];
    const whole = (namespace: string): WantedRestore => ({ kind: 'namespace', namespace });
    if (this.#plot.isPruned) await pruneBackup(cluster.backups, nowMs, async () => {}, SILENT);
    for (const namespace of ['bank', 'default', 'exact']) await this.#restore(whole(namespace));
    if (this.#plot.lacksCut === 'first-transfers' && !this.#plot.isPruned) await this.#restoreBeforeTransfers();
    // The rest needs the snapshot of the first backup.
    if (this.#plot.isPruned || this.#plot.lacksCut) return;
    for (const atMs of [notedMs, backedUpMs - DAY_MS]) await this.#restore(whole('bank'), atMs);
    for (const prefix of ['', 'to:'])
      await this.#restore({ kind: 'keys', namespace: 'bank', prefix, replace: false }, backedUpMs);
  }

  /** Keys from before the first transfer would stand beside those of later ones. */
  async #restoreBeforeTransfers(): Promise<void> {
    const { cluster, requests } = this.#operator;
    const { plan, warnings } = await ask({
      source: sourceOf(cluster, this.#times.backedUpMs),
      wanted: { kind: 'keys', namespace: 'bank', prefix: '', replace: false },
      cluster: { ...callsOf(cluster.members[0]!, cluster, requests), hasKeys: async () => true },
    });
    await plan?.rows.close();
    if (plan && !warnings.includes('may-split')) throw new InvariantBroken(16, 'no word on later transactions');
  }

  async #restore(wanted: WantedRestore, atMs?: number): Promise<void> {
    const { cluster, requests } = this.#operator;
    const calls = { ...callsOf(cluster.members[0]!, cluster, requests), hasKeys: async () => true };
    const command = { source: sourceOf(cluster, atMs), wanted, ...(wanted.kind === 'keys' && { cluster: calls }) };
    const response = await ask(command);
    if (response.plan) await this.#check(command, response);
    else if (atMs === undefined) throw new InvariantBroken(11, `the latest moment is refused: ${response.error}`);
    else if (wanted.kind === 'keys') throw new InvariantBroken(11, `missing keys cannot be added: ${response.error}`);
    else await checkNothingBetter(response.error, command, [this.#times.backedUpMs]);
    const text = response.plan ? response.notes : response.error;
    if (text.includes('no transaction-consistent snapshot') && response.warnings.includes('disks-lost'))
      throw new InvariantBroken(11, `lost writes are both taken and left out in "${text}"`);
    const owesTime = atMs === undefined && this.#afterLoss && response.warnings.includes('left-out');
    if (owesTime && advisedBy(text, command).length === 0) throw new InvariantBroken(11, `no time in "${text}"`);
    for (const advised of advisedBy(text, command)) {
      // A later moment may have the mistake that the operator wants to undo.
      if (atMs !== undefined && atMs >= this.#times.backedUpMs && (advised.source.atMs ?? 0) > atMs)
        throw new InvariantBroken(11, `an earlier time works, but the advice is "${text}"`);
      const restored = await this.#check(advised, await follow(advised, text));
      if (owesTime && this.#plot.isCopiedLast && !isDeepStrictEqual(restored, this.#beforeLoss))
        throw new InvariantBroken(1, `the advice of "${text}" gives ${JSON.stringify(restored)}`);
    }
  }

  async #check({ wanted, source }: Command, { plan, warnings }: Planned): Promise<Keys> {
    const { from } = plan.namespaces[0]!;
    const restored: Record<string, string> = {};
    for await (const { key, values } of plan.rows.keys(from))
      if (/^[a-z]+:\d$/.test(key)) restored[key] = String(Buffer.from(values[0]?.body ?? []));
    await plan.rows.close();
    const live = await this.#read(from.name);
    const text = `${JSON.stringify(wanted)} gives ${JSON.stringify(restored)} beside ${JSON.stringify(live)}`;
    const { goesOn, isPruned } = this.#plot;
    if (from.name !== 'bank') {
      if (!isDeepStrictEqual(restored, live)) throw new InvariantBroken(6, text);
      if (warnings.includes('left-out')) throw new InvariantBroken(11, `nothing was lost, but it warns: ${text}`);
    } else if ('prefix' in wanted) {
      if (!warnings.includes('may-split')) throw new InvariantBroken(16, `no word on transactions: ${text}`);
    } else if (!isWhole(restored)) {
      // The cluster itself may have half a transfer. A restore may give that only if nothing else is left or wanted, and has to say so.
      const isTold =
        (goesOn || isPruned || source.withoutStores || this.#hasOnlyUncutCopies) && warnings.includes('went-on');
      if (!isTold || !isDeepStrictEqual(restored, live)) throw new InvariantBroken(16, `half a transfer: ${text}`);
    } else if (Object.keys(restored).length < 2 * PAIRS && !warnings.includes('went-on'))
      throw new InvariantBroken(1, `accounts are missing: ${text}`);
    if (from.name !== 'bank' || source.atMs !== undefined || source.withoutStores) return restored;
    if (goesOn && !isDeepStrictEqual(restored, live)) throw new InvariantBroken(6, `two histories: ${text}`);
    if (this.#lacksCopied(restored, live) && !warnings.includes('left-out'))
      throw new InvariantBroken(1, `transfers are left out in silence: ${text}`);
    if (isDeepStrictEqual(this.#afterLoss, this.#beforeLoss) && warnings.includes('left-out'))
      throw new InvariantBroken(11, `nothing was lost, but it warns: ${text}`);
    return restored;
  }

  /** Whether the last copies of the lost disks have transfers, which no snapshot has. */
  get #hasOnlyUncutCopies(): boolean {
    const { lacksCut, isCopiedLast, isContinuous = false } = this.#plot;
    return lacksCut !== undefined && (lacksCut === 'failed-cuts' || isCopiedLast || isContinuous);
  }

  /** A later transfer includes an earlier one only if the shop went on with that. */
  #lacksCopied(restored: Keys, live: Keys): boolean {
    const { isCopiedLast, isPruned } = this.#plot;
    return Object.entries(this.#beforeLoss).some(([key, value]) => {
      const isCopied = live[key] === value || (isCopiedLast && !isPruned);
      return isCopied && restored[key] !== value && this.#afterLoss?.[key] !== value;
    });
  }

  async #read(namespace: string): Promise<Keys> {
    const accounts = Array.from({ length: PAIRS }, (_, pair) => [`from:${pair}`, `to:${pair}`]).flat();
    const keys: Record<string, string> = {};
    for (const key of namespace === 'bank' ? accounts : CARTS) {
      const { values } = await this.#operator.must(async ({ service }) =>
        service.keyValues.get(namespace, key, this.#options('quorum')),
      );
      if (values[0]) keys[key] = String(Buffer.from(values[0].body));
    }
    return keys;
  }

  async #openAccounts(): Promise<void> {
    for (let pair = 0; pair < PAIRS; pair++) {
      const value = this.#value();
      for (const key of [`from:${pair}`, `to:${pair}`])
        await this.#operator.must(({ service }) =>
          service.keyValues.put('bank', key, value, undefined, this.#options()),
        );
    }
  }

  /** Each transfer gives both keys of a pair the same new value. */
  async #transfer(pairs = PAIRS): Promise<Keys> {
    const written: Record<string, string> = {};
    for (let pair = 0; pair < pairs; pair++) {
      const action = { kind: 'put', value: this.#value() } as const;
      const operations = [`from:${pair}`, `to:${pair}`].map((key) => ({ key, action }));
      await this.#operator.must(({ service }) => service.transactions.run('bank', { operations }, this.#options()));
      for (const { key } of operations) written[key] = String(action.value.body);
    }
    return written;
  }

  async #put(namespace: string, key: string, level: 'quorum' | 'eventual' = 'quorum'): Promise<void> {
    await this.#operator.must(async ({ service }) =>
      service.keyValues.put(namespace, key, this.#value(), undefined, this.#options(level)),
    );
  }

  /** Stops all nodes, and lets time pass that would take too long to simulate. */
  #skip(ms: number): void {
    const { cluster } = this.#operator;
    this.#operator.stop(cluster.alive);
    for (const member of cluster.members) member.clockOffsetMs += ms;
  }

  #value() {
    return { body: Buffer.from(`v${this.#operator.requests.next()}`), contentType: 'text/plain', ttlSeconds: null };
  }

  #options(level: 'strong' | 'quorum' | 'eventual' = 'strong') {
    return this.#operator.requests.options(level);
  }
}

function isWhole(keys: Keys): boolean {
  return Array.from({ length: PAIRS }, (_, pair) => keys[`from:${pair}`] === keys[`to:${pair}`]).every(Boolean);
}
