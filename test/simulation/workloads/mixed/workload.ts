// Two features that are each correct can lose data when they are combined. So this workload mixes all calls of the service and all Redis
// commands on the same few keys, in all kinds of namespaces. It has no large values, no records of earlier releases, and no HTTP.
//
// The oracle reimplements merging. From the product it copies only which incarnation of the key a put belongs to, whether the put could
// tell which conflicts it had won, and which fields it flags as disputed. Each response is checked against the writes that its version
// vector covers, and a strong namespace against a sequential model. Every `CONDITION_FAILED` must be justified.
//
// To shorten the history of a failure, run only some operations: `OPERATIONS=merge,touch,get make sim KIND=mixed SEEDS=50`. A new call goes
// into `service-operations.ts`, or into `redis-operations.ts` and `redis-model.ts`, and into a theme of `themes.ts`.

import type { Member } from '../../cluster/member.ts';
import { until } from '../../cluster/waits.ts';
import { countUses } from '../../exemptions.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';
import type { Run, Workload } from '../../runner/parts.ts';
import { checkBackup, takeBackup } from './backup-check.ts';
import { EventualJudge } from './eventual-judge.ts';
import { EXEMPTIONS } from './exemptions.ts';
import { Front } from './front.ts';
import { MixedClient } from './mixed-client.ts';
import { type MixedNamespace, someNamespaces } from './namespaces.ts';
import { checkNothingIsLost, difference, readEverywhere } from './quiet-checks.ts';
import { EVERYTHING } from './themes.ts';

/** Enough to compare the records of a replaced store. */
const SETTLED_MS = 60_000;

/** Every operation of every front end meets all the others. Where clocks are wrong or stores retired, the replicas only have to agree. */
export class MixedWorkload implements Workload {
  readonly namespaces: readonly MixedNamespace[];
  readonly #run: Run;
  readonly #front: Front;
  readonly #judge: EventualJudge;
  readonly #clients: readonly MixedClient[];

  constructor(run: Run, random: SeededRandom) {
    // `OPERATIONS=merge,touch,get` shortens the history of a failure.
    const only = process.env.OPERATIONS?.split(',');
    const unknown = only?.find((name) => !EVERYTHING.includes(name));
    if (unknown !== undefined)
      throw new Error(`OPERATIONS has "${unknown}". The operations are ${EVERYTHING.join(', ')}.`);
    this.#run = run;
    this.namespaces = someNamespaces(random);
    this.#front = new Front(run.cluster, random.fork(), run.trace);
    this.#judge = new EventualJudge(this.#front, run.fail);
    this.#judge.hasRetirements = run.has('retirements');
    this.#judge.hasLayoutChanges = run.has('layout-changes') || run.has('namespace-moves');
    this.#clients = this.namespaces.map((one) => new MixedClient(one, this.#front, this.#judge, random.fork(), only));
    run.cluster.watchers.push({ onUpdate: (member, keys) => this.#judge.watch(member, keys) });
  }

  onWipe(member: Member): void {
    this.#judge.onWipe(member);
  }

  async work(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.run(this.#run.isOver)));
  }

  async verify(): Promise<void> {
    const [front, judge] = [this.#front, this.#judge];
    const firstDifference = () => difference(judge, front.nowMs);
    await until(this.#run.cluster.time, 'records to agree', SETTLED_MS, () => !firstDifference()).catch(
      (error: unknown) => {
        throw firstDifference() ?? error;
      },
    );
    checkNothingIsLost(judge, front.nowMs);
    front.mustSucceed = true;
    await Promise.all(this.#clients.map((client) => readEverywhere(front, judge, client)));
    await takeBackup(front);
  }

  afterwards(): Promise<void> {
    return checkBackup(this.#front, this.#judge);
  }

  /** Also has each call and command that was made, as `made get`. */
  counts(): Readonly<Record<string, number>> {
    const total = (count: 'acknowledged' | 'reads') =>
      this.#clients.reduce((sum, { counts }) => sum + counts[count], 0);
    const histories = [...this.#judge.histories.values()];
    return {
      acknowledged: total('acknowledged'),
      reads: total('reads'),
      removed: this.#judge.removals,
      keys: histories.length,
      keysJudged: histories.filter(({ isJudged }) => isJudged).length,
      ...countUses(
        'mixed',
        EXEMPTIONS,
        histories.map(({ exemptions }) => exemptions),
      ),
      ...Object.fromEntries([...this.#front.made].map((name) => [`made ${name}`, 1])),
    };
  }
}
