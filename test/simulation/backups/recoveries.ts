import { isDeepStrictEqual } from 'node:util';
import type { RestorePlan, Wanted } from '@meridian/server/restore/plan-restore';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import type { Outcome } from '../kinds.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { advisedBy, ask, type Command, checkNothingBetter, follow } from './advised-operator.ts';
import { Operator } from './operator.ts';
import { callsOf, sourceOf } from './simulated-restore.ts';

/*
 * Disks are lost under a shop, and an operator restores it, minutes or weeks later. The laws go by what the shop and the operator know:
 *
 * 1. A restore that succeeds has each transfer wholly or not at all. One of fewer keys says that it may cut them.
 * 2. If no write was lost, the latest moment restores without a flag.
 * 3. What an error advises works, and gives right data (`advised-operator.ts`).
 */

const [MINUTE_MS, DAY_MS] = [60_000, 24 * 3_600_000];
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
  /** The time from the recovery to the restore. */
  readonly laterMs: number;
  readonly isContinuous?: boolean;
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
  const shop = new Shop(new Operator(3 * seed + (plot.loses === 'only-replica' ? 0 : 1)), plot);
  await shop.open();
  await shop.loseDisks();
  await shop.goOn();
  await shop.judge();
}

class Shop {
  readonly #operator: Operator;
  readonly #plot: Plot;
  /** When a backup of all stores had ended before the loss, and when the operator got to the runbook. */
  readonly #times = { backedUpMs: 0, notedMs: 0 };

  constructor(operator: Operator, plot: Plot) {
    this.#operator = operator;
    this.#plot = plot;
    // A removed tombstone would put the lost keys in doubt, and so hide what a restore makes of them.
    if (!plot.goesOn) operator.cluster.tombstonesKeptMs = 60 * MINUTE_MS;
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
    await this.#transfer();
    await operator.settle();
    await operator.backUp(0);
    this.#times.backedUpMs = operator.nowMs;
  }

  async loseDisks(): Promise<void> {
    const [operator, { loses, isCopiedLast, slowMs }] = [this.#operator, this.#plot];
    const { cluster, random } = operator;
    const [first, ...others] = random.shuffled(
      cluster.members.filter(({ region }) => loses !== 'only-replica' || region === 'us-east'),
    );
    if (loses === 'majority-ahead') operator.stop([first!]);
    await operator.wait(2_000);
    await this.#transfer();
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
    for (const member of others) cluster.replaceDisk(member);
    await operator.heal();
    await operator.wait(1_500);
    await operator.must(({ service }) => service.layout.acceptLoss(this.#options()));
    await operator.settle();
    await operator.backUp(0);
  }

  async goOn(): Promise<void> {
    const [operator, { goesOn, laterMs }] = [this.#operator, this.#plot];
    if (goesOn) {
      await this.#transfer(1);
      for (const key of CARTS.filter((one) => one.startsWith('paid')))
        for (const namespace of ['default', 'exact'])
          await operator.must(({ service }) =>
            service.keyValues.delete(namespace, key, undefined, this.#options('quorum')),
          );
      await operator.settle();
      await operator.backUp(0);
      await operator.wait(5_000);
    }
    for (let leftMs = laterMs; leftMs > 0; leftMs -= 8 * DAY_MS) {
      this.#skip(8 * DAY_MS);
      await operator.settle();
      await operator.backUp(0);
    }
  }

  async judge(): Promise<void> {
    const { loses, isCopiedLast, goesOn } = this.#plot;
    const whole = (namespace: string): Wanted => ({ kind: 'namespace', namespace });
    // Nobody can tell whether transfers were lost after the last backup. That matters no more once the shop has gone on without them.
    await this.#restore(whole('bank'), loses === 'majority' && (isCopiedLast || goesOn));
    await this.#restore(whole('bank'), false, this.#times.notedMs);
    for (const prefix of ['', 'to:'])
      await this.#restore({ kind: 'keys', namespace: 'bank', prefix, replace: false }, false, this.#times.backedUpMs);
    for (const namespace of ['default', 'exact']) await this.#restore(whole(namespace), true);
  }

  async #restore(wanted: Wanted, mustSucceed: boolean, atMs?: number): Promise<void> {
    const { cluster, requests } = this.#operator;
    const calls = { ...callsOf(cluster.members[0]!, cluster, requests), hasKeys: async () => true };
    const command = { source: sourceOf(cluster, atMs), wanted, ...(wanted.kind === 'keys' && { cluster: calls }) };
    const { plan, error, warnings } = await ask(command);
    if (plan) return this.#check(command, plan, warnings);
    if (mustSucceed) throw new InvariantBroken(11, `nothing was lost, but the latest moment is refused: ${error}`);
    await checkNothingBetter(error, command, [this.#times.backedUpMs]);
    for (const advised of advisedBy(error, command)) {
      const answer = await follow(advised, error);
      await this.#check(advised, answer.plan, answer.warnings);
    }
  }

  async #check({ wanted, source }: Command, plan: RestorePlan, warnings: readonly string[]): Promise<void> {
    const { from } = plan.namespaces[0]!;
    const restored: Record<string, string> = {};
    for await (const { key, values } of plan.rows.keys(from))
      if (/^[a-z]+:\d$/.test(key)) restored[key] = String(Buffer.from(values[0]?.body ?? []));
    await plan.rows.close();
    const live = await this.#read(from.name);
    const text = `${JSON.stringify(wanted)} gives ${JSON.stringify(restored)} beside ${JSON.stringify(live)}`;
    if (from.name !== 'bank') {
      if (!isDeepStrictEqual(restored, live)) throw new InvariantBroken(6, text);
    } else if ('prefix' in wanted && wanted.prefix !== '') {
      if (!warnings.includes('may-split')) throw new InvariantBroken(16, `no word on transactions: ${text}`);
    } else if (!isWhole(wanted.kind === 'keys' ? { ...restored, ...live } : restored)) {
      // A shop may go on with half a transfer. A restore of that has to be asked for, or has to say so.
      const isTold = source.withoutStores !== undefined || (this.#plot.goesOn && warnings.includes('went-on'));
      if (!isTold || !isDeepStrictEqual(restored, live)) throw new InvariantBroken(16, `half a transfer: ${text}`);
    } else if (Object.keys(restored).length < 2 * PAIRS && !source.withoutStores && !warnings.includes('went-on'))
      throw new InvariantBroken(1, `accounts are missing: ${text}`);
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

  /** Each transfer gives both keys of a pair the same new value. */
  async #transfer(pairs = PAIRS): Promise<void> {
    for (let pair = 0; pair < pairs; pair++) {
      const action = { kind: 'put', value: this.#value() } as const;
      const operations = [`from:${pair}`, `to:${pair}`].map((key) => ({ key, action }));
      await this.#operator.must(({ service }) => service.transactions.run('bank', { operations }, this.#options()));
    }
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
