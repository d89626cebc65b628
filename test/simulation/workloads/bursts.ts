import { isErrorCode, MeridianError } from '@meridian/core/base/errors';
import type { MeridianNode } from '@meridian/server/node/node';
import type { KeyReadResult, UpdaterDecision } from '@meridian/server/node/service/key-values';
import type { RequestOptions } from '@meridian/server/node/service/request';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import type { Member } from '../cluster/member.ts';
import { Requests } from '../cluster/requests.ts';
import { everywhere, type SimulatedNamespace } from '../cluster/targets.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';
import type { Run, Workload } from '../runner/parts.ts';
import type { FrontEnds, Reply } from './mixed/operation.ts';
import { connectToRedis } from './mixed/redis-front-end.ts';

const NAMESPACE = 'bursts';
const CLIENTS = 3;
const BURST_MAX = 12;
/** Then the clients go on with a new key, so that values stay small. */
const CALLS_OF_A_KEY = 80;

interface Call {
  readonly node: MeridianNode;
  readonly redis: () => FrontEnds['redis'];
  readonly key: string;
  /** What it may append. */
  readonly word: string;
  readonly options: RequestOptions;
}

/** What a client has learned: whether its word was appended, and what the key had right after its call. */
interface Told {
  readonly hasAppended: boolean;
  readonly text?: string;
}

const textOf = ({ values }: KeyReadResult): string => Buffer.from(values[0]?.body ?? []).toString();

/** @throws MeridianError with the code of an error reply */
function checked(reply: Reply): Reply {
  if (typeof reply !== 'string' || !reply.startsWith('-')) return reply;
  const code = reply.slice(1);
  throw isErrorCode(code) ? new MeridianError(code, 'The Redis port has rejected it.') : new Error(reply);
}

function updating(decide: (text: string, word: string) => UpdaterDecision<Told>) {
  return ({ node, key, word, options }: Call): Promise<Told> =>
    node.service.keyValues.update(NAMESPACE, key, { decide: (found) => decide(textOf(found), word) }, options);
}

async function appendInMulti(redis: FrontEnds['redis'], { key, word }: Call): Promise<Told> {
  const reply = checked(await redis(['MULTI'], ['APPEND', key, word], ['GET', key], ['EXEC']));
  return Array.isArray(reply) ? { hasAppended: true, text: String(reply[1]) } : { hasAppended: false };
}

class Failure extends Error {}

const WAYS: Readonly<Record<string, (call: Call) => Promise<Told>>> = {
  update: updating((text, word) => ({
    result: { hasAppended: true, text: text + word },
    mutation: { kind: 'put', value: { body: Buffer.from(text + word), contentType: 'text/plain' } },
  })),
  'an update that only reads': updating((text) => ({ result: { hasAppended: false, text } })),
  'an update that throws': (call) =>
    updating((text) => {
      throw new Failure(text);
    })(call).catch((thrown: unknown) =>
      thrown instanceof Failure ? { hasAppended: false, text: thrown.message } : Promise.reject(thrown),
    ),
  MULTI: (call) => appendInMulti(call.redis(), call),
  EVAL: async ({ redis, key, word }) => {
    const script = "redis.call('APPEND', KEYS[1], ARGV[1]) return redis.call('GET', KEYS[1])";
    return { hasAppended: true, text: String(checked(await redis()(['EVAL', script, '1', key, word]))) };
  },
  // It would drop the words of others if `EXEC` missed a change.
  WATCH: async ({ redis: connect, key, word }) => {
    const redis = connect();
    checked(await redis(['WATCH', key]));
    const text = String(checked(await redis(['GET', key])) ?? '') + word;
    const reply = checked(await redis(['MULTI'], ['SET', key, text], ['EXEC']));
    return reply === null ? { hasAppended: false } : { hasAppended: true, text };
  },
  GET: async ({ redis, key }) => ({ hasAppended: false, text: String(checked(await redis()(['GET', key])) ?? '') }),
};

/** A script on a key and its copy, which it names in the order of `keysOf`. If the two differ, its text is one that the key never had. */
function appendingToBoth(keysOf: (key: string, copy: string) => readonly string[]) {
  const script = `local key, copy, word = unpack(ARGV)
    redis.call('APPEND', key, word) redis.call('APPEND', copy, word)
    return redis.call('GET', key) == redis.call('GET', copy) and redis.call('GET', key) or 'torn'`;
  return async ({ redis, key, word }: Call): Promise<Told> => {
    const keys = keysOf(key, copyOf(key));
    const reply = await redis()(['EVAL', script, String(keys.length), ...keys, key, copyOf(key), word]);
    return { hasAppended: true, text: String(checked(reply)) };
  };
}

const copyOf = (key: string): string => `${key} copy`;

/** The ways for a key whose copy must always have the same text. */
const WAYS_WITH_COPY: typeof WAYS = {
  EVAL: appendingToBoth((key, copy) => [key, copy]),
  'EVAL in reverse': appendingToBoth((key, copy) => [copy, key]),
  'EVAL with a third key': appendingToBoth((key, copy) => ['third', copy, key]),
  MULTI: async ({ redis, key, word }) => {
    const appends = [copyOf(key), key].map((one) => ['APPEND', one, word]);
    const reply = checked(await redis()(['MULTI'], ...appends, ['GET', copyOf(key)], ['EXEC']));
    return { hasAppended: true, text: String((reply as readonly Reply[])[2]) };
  },
  WATCH: async ({ redis: connect, key, word }) => {
    const redis = connect();
    checked(await redis(['WATCH', copyOf(key)]));
    const text = String(checked(await redis(['GET', copyOf(key)])) ?? '') + word;
    const reply = checked(await redis(['MULTI'], ['APPEND', key, word], ['SET', copyOf(key), text], ['EXEC']));
    return reply === null ? { hasAppended: false } : { hasAppended: true, text };
  },
  'an update that only reads': ({ node, key, options }) => {
    const decide = async ([found]: readonly KeyReadResult[]) => ({
      result: { hasAppended: false, text: textOf(found as KeyReadResult) },
      writes: [],
    });
    return node.service.severalKeys.update(NAMESPACE, { read: [copyOf(key), key] }, { decide }, options);
  },
};

interface Ended extends Told {
  readonly word: string;
  /** The length of the longest text that any client had seen when the call began. */
  readonly knownLength: number;
}

interface Log {
  readonly key: string;
  readonly ways: typeof WAYS;
  readonly ended: Ended[];
  readonly story: string[];
  sent: number;
  knownLength: number;
}

/**
 * Bursts of scripts arrive at one node, and at several at once. They append words to one strong key, and return its text. So the final
 * text is the order of all writes: it has each acknowledged word once and no rejected one, it begins with each text that was returned,
 * and no call returns less than was known when it began. Every other key has a copy, so that its scripts use several keys.
 */
export class BurstWorkload implements Workload {
  readonly namespaces: readonly SimulatedNamespace[];
  readonly #run: Run;
  readonly #random: SeededRandom;
  readonly #requests: Requests;
  readonly #logs: Log[] = [];

  constructor(run: Run, random: SeededRandom) {
    [this.#run, this.#random] = [run, random];
    this.#requests = new Requests(run.cluster, run.trace);
    this.namespaces = [{ name: NAMESPACE, placement: everywhere(run), conflict: 'siblings', mode: 'strong' }];
  }

  async work(): Promise<void> {
    await Promise.all(Array.from({ length: CLIENTS }, () => this.#sendBursts(this.#random.fork())));
  }

  async #sendBursts(random: SeededRandom): Promise<void> {
    const { cluster, isOver } = this.#run;
    for (; !isOver(); await cluster.time.sleep(random.between(1, 1_500))) {
      const [log, member, spreadMs] = [this.#nextLog(), random.pick(cluster.inUse), random.pick([0, 20, 300])];
      const burst = Array.from({ length: 2 + random.below(BURST_MAX - 1) }, () =>
        cluster.time.sleep(random.between(0, spreadMs)).then(() => this.#send(log, member, random)),
      );
      await Promise.all(burst);
    }
  }

  async #send(log: Log, member: Member, random: SeededRandom): Promise<void> {
    const { time } = this.#run.cluster;
    const [name, way] = random.pick(Object.entries(log.ways));
    const [word, options] = [`<${this.#requests.next()}>`, this.#requests.options('strong')];
    const { key, knownLength } = log;
    const sent = `${Math.round(time.nowMs)} ${member.name} ${name} ${word}`;
    log.sent += 1;
    const told = await this.#requests.ask(member, (node) =>
      way({ node, redis: () => connectToRedis(node, random, NAMESPACE, options), key, word, options }),
    );
    log.story.push(`${sent}: ${JSON.stringify(told)} at ${Math.round(time.nowMs)}`);
    if (told.kind === 'unknown') return;
    const response: Told = told.kind === 'answered' ? told.answer : { hasAppended: false };
    log.ended.push({ ...response, word, knownLength });
    log.knownLength = Math.max(log.knownLength, response.text?.length ?? 0);
  }

  #nextLog(): Log {
    const last = this.#logs.at(-1);
    if (last && last.sent < CALLS_OF_A_KEY) return last;
    const ways = this.#logs.length % 2 === 0 ? WAYS : WAYS_WITH_COPY;
    const log = { key: `k${this.#logs.length}`, ways, ended: [], story: [], sent: 0, knownLength: 0 };
    this.#logs.push(log);
    return log;
  }

  async verify(): Promise<void> {
    this.#requests.mustSucceed = true;
    await Promise.all(this.#logs.map((log) => this.#check(log)));
  }

  async #check({ key, ended, story }: Log): Promise<void> {
    const member = this.#random.pick(this.#run.cluster.inUse);
    const read = await this.#requests.ask(member, async ({ service }) =>
      service.keyValues.get(NAMESPACE, key, this.#requests.options('strong')),
    );
    if (read.kind !== 'answered') throw new InvariantBroken(11, `${member.name} cannot read ${key} of ${NAMESPACE}`);
    const final = textOf(read.answer);
    const broken = (what: string) => new InvariantBroken(3, `${key} of ${NAMESPACE} ends as ${final}, ${what}`, story);
    const words = final.match(/<\d+>/g) ?? [];
    if (new Set(words).size < words.length) throw broken('so a script was applied twice');
    for (const { word, hasAppended, text, knownLength } of ended) {
      if (final.includes(word) !== hasAppended)
        throw broken(`but ${word} was ${hasAppended ? 'acknowledged' : 'rejected'}`);
      if (text === undefined) continue;
      if (!final.startsWith(text)) throw broken(`but the call ${word} has returned ${text}`);
      if (text.length - (hasAppended ? word.length : 0) < knownLength)
        throw broken(`and the call ${word} has missed a write that was known before it began`);
    }
  }

  counts(): Readonly<Record<string, number>> {
    const ended = this.#logs.flatMap((log) => log.ended);
    return {
      acknowledged: ended.filter(({ hasAppended }) => hasAppended).length,
      reads: ended.filter(({ text }) => text !== undefined).length,
    };
  }
}
