import { InvariantBroken } from '../../cluster/invariant-broken.ts';
import type { Member } from '../../cluster/member.ts';
import { EPOCH_MS } from '../../ports/virtual-time.ts';
import type { Verdict } from './eventual-judge.ts';
import { type Front, type Route, UNKNOWN } from './front.ts';
import { describeShown, SHOWN } from './key-history.ts';
import { defaultTtlMsOf, type MixedNamespace } from './namespaces.ts';
import {
  describeReply,
  isFailedCondition,
  isFailure,
  matches,
  type Operation,
  type Reply,
  replyOf,
} from './operation.ts';
import { Draft } from './oracle/draft.ts';
import type { Shown } from './oracle/values.ts';
import { shownOf } from './reads.ts';

const STORY_LINES = 20;

/** What a strong read has found, at some time between two others. */
interface Found {
  readonly value: Shown | undefined;
  readonly fromMs: number;
  readonly toMs: number;
}

/**
 * Judges one strong namespace by the sequential model. Its client sends one request at a time, and reads the keys after each. There must
 * be a time during the request at which the model gives the same reply, and one at which it leaves the same value.
 */
export class StrongJudge {
  readonly #front: Front;
  readonly #namespace: MixedNamespace;
  /** The keys in use. */
  readonly #values = new Map<string, Shown | undefined>();
  readonly #story: string[] = [];

  constructor(front: Front, namespace: MixedNamespace) {
    this.#front = front;
    this.#namespace = namespace;
  }

  use(keys: readonly string[]): void {
    this.#values.clear();
    for (const key of keys) this.#values.set(key, undefined);
  }

  async run(operation: Operation, route: Route, mayWrite: boolean): Promise<Verdict> {
    const keys = operation.keys.filter((key) => this.#values.has(key));
    const fromMs = this.#front.nowMs;
    const reply = await this.#front.send({ ...route, level: 'strong' }, operation.send);
    const toMs = this.#front.nowMs;
    this.#story.push(
      `${fromMs - EPOCH_MS} to ${toMs - EPOCH_MS} ${route.member.name}: ${operation.text}: ${describeReply(reply)}`,
    );
    // Only transactions have conditions here. They reply with the operation that has failed, which the model checks below.
    if (isFailedCondition(reply))
      throw this.#broken(`answers CONDITION_FAILED to "${operation.text}", which has no condition`);
    const mayBeHalfDone = keys.length > 1 && !operation.isOneStep && !operation.playApart;
    if (isFailure(reply))
      return { reply, isOpen: mayWrite && (JSON.stringify(reply).includes(UNKNOWN) || mayBeHalfDone) };
    if (this.#front.cluster.excusesByClock('strong-reply-unjudged')) return { reply, isOpen: false };
    // The model cannot follow such a request, so the client goes on with new keys.
    if (this.#front.cluster.excusesBySleep('strong-reply-unjudged', fromMs - EPOCH_MS)) return { reply, isOpen: true };

    const plays = () => this.#plays(operation, keys, reply, fromMs, toMs);
    if (!some(plays(), (play) => matches(play.reply, reply)))
      throw this.#broken(
        `answers ${describeReply(reply)} to "${operation.text}", and not ${describeReply(plays().next().value?.reply ?? null)}`,
      );
    if (!mayWrite && operation.isRedis) return { reply, isOpen: false };
    const found = await Promise.all(keys.map((key) => this.#read(route.member, key)));
    if (this.#front.cluster.excusesByClock('strong-value-unjudged')) return { reply, isOpen: false };
    if (this.#front.cluster.excusesBySleep('strong-value-unjudged', toMs - EPOCH_MS)) return { reply, isOpen: true };
    for (const [at, key] of keys.entries()) {
      const read = found[at];
      if (!read) return { reply, isOpen: true };
      if (some(plays(), (play) => isFound(play.draftOf(key).winner, read))) continue;
      const [got, wanted] = [read.value, plays().next().value?.draftOf(key).winner].map((one) =>
        describeShown(one ? [one] : []),
      );
      throw this.#broken(`has ${got} in ${key} after "${operation.text}", and not ${wanted}`);
    }
    for (const [at, key] of keys.entries()) this.#values.set(key, found[at]?.value);
    this.#story.push(`  then ${found.map((one) => describeShown(one?.value ? [one.value] : [])).join(' ')}`);
    return { reply, isOpen: false };
  }

  /** The operation in the model at each millisecond of the request, and, unless it is one step, with its first key served early and the others late, or reversed. */
  *#plays(operation: Operation, [first]: readonly string[], told: Reply, fromMs: number, toMs: number) {
    const play = (firstMs: number, othersMs: number, foundMs?: number) => {
      const drafts = new Map<string, Draft>();
      const draftOf = (key: string): Draft => {
        const [value, nowMs] = [this.#values.get(key), key === first ? firstMs : othersMs];
        const draft =
          drafts.get(key) ??
          new Draft(value && value.endMs > (foundMs ?? nowMs) ? [value] : [], nowMs, defaultTtlMsOf(this.#namespace));
        drafts.set(key, draft);
        return draft;
      };
      // Nobody else writes. But a watched value may end, and a key without one gets another version when its register is removed.
      const isGivenUp = told === null && operation.watched?.some((key) => !draftOf(key).winner);
      return { draftOf, reply: isGivenUp ? null : replyOf(() => operation.play(draftOf, told)) };
    };
    for (let atMs = fromMs; atMs <= toMs; atMs++) {
      // A TTL may count from another moment of the request than the one at which the key is found, or found to have ended.
      yield* [play(atMs, atMs), play(atMs, atMs, fromMs), play(atMs, atMs, toMs)];
      if (operation.keys.length > 1 && !operation.isOneStep) yield* [play(fromMs, atMs), play(toMs, atMs)];
    }
  }

  async #read(member: Member, key: string): Promise<Found | undefined> {
    const { name: namespace } = this.#namespace;
    const fromMs = this.#front.nowMs;
    let value: Shown | undefined;
    const reply = await this.#front.send({ member, namespace, level: 'strong' }, async ({ service, options }) => {
      const [seen] = (await service.keyValues.get(namespace, key, options)).values;
      value = seen && shownOf(seen);
      return null;
    });
    return isFailure(reply) ? undefined : { value, fromMs, toMs: this.#front.nowMs };
  }

  #broken(detail: string): InvariantBroken {
    return new InvariantBroken(
      SHOWN,
      `the strong namespace ${this.#namespace.name} ${detail}`,
      this.#story.slice(-STORY_LINES),
    );
  }
}

function some<Item>(items: Iterable<Item>, accepts: (item: Item) => boolean): boolean {
  for (const item of items) if (accepts(item)) return true;
  return false;
}

function isFound(wanted: Shown | undefined, { value, fromMs, toMs }: Found): boolean {
  if (!value) return !wanted || wanted.endMs <= toMs;
  return wanted !== undefined && wanted.endMs > fromMs && describeShown([wanted]) === describeShown([value]);
}
