import type { Level } from '@meridian/server/node/service/request';
import type { Member } from '../../cluster/member.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';
import type { EventualJudge, Verdict } from './eventual-judge.ts';
import type { Front, Route } from './front.ts';
import { checkLedger, exportAndImport } from './ledger-and-import.ts';
import type { MixedNamespace } from './namespaces.ts';
import { type Choice, isFailure, type Operation } from './operation.ts';
import { get } from './service-operations.ts';
import { StrongJudge } from './strong-judge.ts';
import { EVERYTHING, OPERATIONS, STRONG_STEPS, THEMES, type Theme } from './themes.ts';

const LEVELS: readonly Level[] = [
  'eventual',
  'eventual',
  'eventual',
  'eventual',
  'eventual',
  'session',
  'quorum',
  'quorum',
  'strong',
];
const READING = new Set([
  'get',
  'list',
  'GET',
  'TTL',
  'EXISTS',
  'HGET',
  'SMEMBERS',
  'MGET',
  'SUNION',
  'KEYS',
  'get-several',
  'EVAL_RO',
]);
/** Of these, only one may win, and nothing may be lost, if two nodes of one database get them at once. */
const TWINS = ['GETDEL', 'SPOP', 'HSETNX', 'APPEND', 'RENAMENX', 'SMOVE', 'MSETNX'];

/**
 * The only client of one namespace. It works on a pair of keys for a while, one request at a time and at any node, so the requests of a key
 * are concurrent only through lag and partitions.
 */
export class MixedClient {
  readonly namespace: MixedNamespace;
  readonly allKeys: string[] = [];
  readonly counts = { acknowledged: 0, reads: 0 };
  readonly #front: Front;
  readonly #judge: EventualJudge;
  readonly #strong: StrongJudge | undefined;
  readonly #random: SeededRandom;
  readonly #only: Theme | undefined;
  #theme: Theme = EVERYTHING;
  #pairs = 0;
  #prefix = '';
  #stepsLeft = 0;
  #session: string | undefined;
  #unique = 0;

  /** With `only`, it makes no other operations, and reads only if that has some that read. */
  constructor(namespace: MixedNamespace, front: Front, judge: EventualJudge, random: SeededRandom, only?: Theme) {
    this.namespace = namespace;
    this.#front = front;
    this.#judge = judge;
    this.#strong = namespace.mode === 'strong' ? new StrongJudge(front, namespace) : undefined;
    this.#random = random;
    this.#only = only;
  }

  async run(isOver: () => boolean): Promise<void> {
    const random = this.#random;
    while (!isOver()) {
      // Longer than the few milliseconds by which a write of several steps runs ahead of the clock.
      await this.#front.cluster.time.sleep(random.chance(0.02) ? random.between(500, 4_500) : random.between(10, 70));
      if (this.#stepsLeft-- <= 0) this.#takeNewKeys();
      if (this.#front.awake.length > 0) await this.#step(random.pick(this.#only ?? this.#someTheme()));
    }
  }

  #someTheme(): Theme {
    if (this.#strong && this.#random.chance(0.35)) return STRONG_STEPS;
    return this.#random.chance(0.06) ? EVERYTHING : this.#theme;
  }

  #takeNewKeys(): void {
    this.#prefix = `k${this.#pairs++}-`;
    if (this.#strong) this.allKeys.push(`third-${this.#pairs}`);
    this.allKeys.push(`${this.#prefix}a`, `${this.#prefix}b`);
    this.#strong?.use(this.allKeys.slice(-3));
    this.#theme = this.#random.pick(THEMES);
    this.#stepsLeft = this.#strong ? 15 : this.#random.pick([20, 60, 150]);
    this.#session = undefined;
  }

  #routeTo(member: Member, level: Level = this.#random.pick(LEVELS)): Route {
    return { member, namespace: this.namespace.name, level, session: level === 'session' ? this.#session : undefined };
  }

  #choice(): Choice {
    const [key = '', other = ''] = this.#random.chance(0.8) ? this.allKeys.slice(-2) : this.allKeys.slice(-2).reverse();
    const { namespace, allKeys } = this;
    const contexts = this.#strong ? [] : this.#judge.historyOf(namespace, key).contexts;
    const unique = () => ++this.#unique;
    return {
      random: this.#random,
      namespace,
      key,
      other,
      third: `third-${this.#pairs}`,
      allKeys: [...allKeys],
      prefix: this.#prefix,
      nowMs: this.#front.nowMs,
      contexts,
      unique,
    };
  }

  async #step(name: string): Promise<void> {
    const random = this.#random;
    const [choice, route] = [this.#choice(), this.#routeTo(random.pick(this.#front.awake))];
    const make = OPERATIONS[name];
    if (make) await this.send(make(choice), route, !READING.has(name));
    else if (!this.#strong) await this.#runErrand(name, choice, route);
    if (this.#strong || this.#only) return;
    if (random.chance(0.6)) await this.send(get(choice), this.#routeTo(route.member, 'eventual'), false);
    // Keys that are no longer written still change, as partitions heal and TTLs end.
    const key = random.chance(0.7) ? choice.key : random.pick(this.allKeys.slice(-6));
    const reader = random.pick(this.#front.awake);
    if (reader && random.chance(0.4))
      await this.send(get({ ...choice, key }), this.#routeTo(reader, 'eventual'), false);
  }

  async #runErrand(name: string, choice: Choice, route: Route): Promise<void> {
    const [front, random] = [this.#front, this.#random];
    if (name === 'import') await exportAndImport(front, route, this.#routeTo(random.pick(front.awake)));
    if (name === 'ledger' && this.namespace.conflict === 'lww') {
      const restore = await checkLedger(
        front,
        this.#judge,
        this.#judge.historyOf(this.namespace, choice.key),
        route,
        random,
      );
      if (restore) await this.send(restore, { ...route, level: 'eventual' }, true);
    }
    if (name !== 'twins') return;
    const sharing = front.awake.filter((one) => front.awake.some((other) => other !== one && other.disk === one.disk));
    const fitting = TWINS.filter((twin) => (this.#only ?? this.#theme).includes(twin));
    const operation = OPERATIONS[random.pick(fitting)]?.(choice);
    if (operation) await Promise.all(sharing.map((member) => this.send(operation, this.#routeTo(member), true)));
  }

  async send(operation: Operation, given: Route, mayWrite: boolean): Promise<Verdict> {
    const route = { ...given, hasNoTimeout: operation.isListing };
    const verdict = await (this.#strong?.run(operation, route, mayWrite) ??
      this.#judge.run(this.namespace, operation, route, mayWrite));
    if (!isFailure(verdict.reply)) this.counts[mayWrite ? 'acknowledged' : 'reads'] += 1;
    if (verdict.isOpen) this.#stepsLeft = 0;
    const { session } = verdict;
    if (session && route.level === 'session')
      await this.#front.send(route, async ({ service }) => {
        this.#session = service.tokens.joinSessions([{ session }, { session: this.#session ?? '' }]);
        return null;
      });
    return verdict;
  }
}
