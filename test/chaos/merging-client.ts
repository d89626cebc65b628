import { setTimeout as sleep } from 'node:timers/promises';
import type { MergedKey } from '../histories/merged.ts';
import type { Completion, Recorder } from '../histories/recorder.ts';
import type { SeededRandom } from '../simulation/ports/seeded-random.ts';
import { RespClient, type RespReply } from '../support/redis/resp-client.ts';
import { send } from './request.ts';
import { keyUrl, type Workload } from './workload.ts';

/** Shorter than most faults, so that counts end while regions are apart. */
const LIMIT_SECONDS = 2;
const LIMITERS = 3;
const RETRY_MS = 200;
/** Longer than every pause. A command that its client has given up could be applied after the `EXPIRE` that is meant to follow it. */
const REPLY_MS_MAX = 60_000;
/** The field of a hash that counts. */
const COUNT = 'count';

type Kind = 'cart' | 'hash' | 'set';
type Change =
  { readonly f: 'add' | 'remove'; readonly value: string } | { readonly f: 'increment'; readonly value: number };

/**
 * Changes carts over HTTP, and hashes, sets and rate limiters through the Redis port, in the eventual namespace. It stays with one node, so
 * that each removal has seen what it removes.
 */
export class MergingClient {
  readonly #recorder: Recorder;
  readonly #workload: Workload;
  readonly #random: SeededRandom;
  readonly #node: string;
  /** What this client has added, and not yet tried to remove. */
  readonly #added: { readonly kind: Kind; readonly key: string; readonly name: string }[] = [];

  constructor(recorder: Recorder, workload: Workload, random: SeededRandom, node: string) {
    this.#recorder = recorder;
    this.#workload = workload;
    this.#random = random;
    this.#node = node;
  }

  async run(): Promise<void> {
    const random = this.#random;
    while (!this.#workload.isOver()) {
      const kind = random.pick(['cart', 'hash', 'set', 'limiter'] as const);
      const key = `${kind}-${this.#workload.epoch()}`;
      if (kind === 'limiter') await this.#limit(`${key}-${random.below(LIMITERS)}`);
      else if (random.chance(0.25)) await this.#removeOne();
      else if (kind !== 'set' && random.chance(0.5))
        await this.#change(kind, key, { f: 'increment', value: 1 + random.below(3) });
      else {
        const name = random.id(12);
        if (await this.#change(kind, key, { f: 'add', value: name })) this.#added.push({ kind, key, name });
      }
      await this.#workload.pace(random);
    }
  }

  async #removeOne(): Promise<void> {
    const [one] = this.#added.splice(this.#random.below(this.#added.length), 1);
    if (one) await this.#change(one.kind, one.key, { f: 'remove', value: one.name });
  }

  /** Returns whether the change was acknowledged. */
  async #change(kind: Kind, key: string, change: Change): Promise<boolean> {
    const complete = this.#recorder.invoke(this.#recorder.newProcess(), { ...change, key, at: this.#node });
    const completion =
      kind === 'cart' ? await this.#patch(key, change) : completionOf(await this.#redis(commandOf(kind, key, change)));
    complete(completion);
    return completion.type === 'ok';
  }

  async #patch(key: string, { f, value }: Change): Promise<Completion> {
    const body = {
      add: { merge: { notes: { [value]: true } }, create: true },
      remove: { merge: { notes: { [value]: null } } },
      increment: { increment: { items: { tea: value } } },
    }[f];
    const url = keyUrl(this.#workload, this.#node, this.#workload.access.eventual, key, 'eventual');
    const result = await send({ method: 'PATCH', url, body }, this.#workload.requestMs);
    return result.type === 'ok' ? { type: 'ok' } : { type: result.type, error: result.error };
  }

  /** The usual rate limiter: only the client that may have begun a count gives it a TTL. It tries that until it succeeds. */
  async #limit(key: string): Promise<void> {
    const complete = this.#recorder.invoke(this.#recorder.newProcess(), { f: 'limit', key, at: this.#node });
    let reply = await this.#redis(['INCR', key]);
    if (typeof reply === 'number' && reply > 1) return complete({ type: 'ok' });
    for (;;) {
      reply = await this.#redis(['EXPIRE', key, String(LIMIT_SECONDS)]);
      if (typeof reply === 'number' || this.#workload.isOver()) return complete(completionOf(reply));
      await sleep(RETRY_MS);
    }
  }

  #redis(command: readonly string[]): Promise<RespReply> {
    return askRedis(this.#workload, this.#node, command);
  }
}

function commandOf(kind: 'hash' | 'set', key: string, { f, value }: Change): readonly string[] {
  if (f === 'increment') return ['HINCRBY', key, COUNT, String(value)];
  if (f === 'remove') return [kind === 'hash' ? 'HDEL' : 'SREM', key, value];
  return kind === 'hash' ? ['HSET', key, value, 'here'] : ['SADD', key, value];
}

/** All commands that change a key reply with a number. After any error, the write counts as one that may have happened. */
function completionOf(reply: RespReply): Completion {
  if (typeof reply === 'number') return { type: 'ok' };
  const code = typeof reply === 'string' ? /^-(?:TRYAGAIN )?([A-Z_]+)/.exec(reply)?.[1] : undefined;
  return { type: 'info', error: code ?? 'NO_ANSWER' };
}

async function askRedis({ world, access }: Workload, node: string, command: readonly string[]): Promise<RespReply> {
  const client = new RespClient(world.redisPort(node));
  client.socket.setTimeout(REPLY_MS_MAX, () => client.socket.destroy());
  const [, reply = 'closed'] = await client.pipeline(['AUTH', access.eventual, 'any'], command);
  client.socket.destroy();
  return reply;
}

/** Reads a key of these clients from the store of one node. `undefined` if that fails, or if a cart has a conflict. */
export async function readMerged(workload: Workload, node: string, key: string): Promise<MergedKey | undefined> {
  if (key.startsWith('cart')) return readCart(workload, node, key);
  if (key.startsWith('limiter')) {
    const reply = await askRedis(workload, node, ['GET', key]);
    return Number.isNaN(Number(reply)) ? undefined : { names: [], count: Number(reply) };
  }
  const reply = await askRedis(workload, node, [key.startsWith('set') ? 'SMEMBERS' : 'HGETALL', key]);
  if (!Array.isArray(reply)) return undefined;
  const words = reply as readonly string[];
  if (key.startsWith('set')) return { names: words.toSorted(), count: 0 };
  const names = words.filter((name, at) => at % 2 === 0 && name !== COUNT).sort();
  return { names, count: words.includes(COUNT) ? Number(words[words.indexOf(COUNT) + 1]) : 0 };
}

async function readCart(workload: Workload, node: string, key: string): Promise<MergedKey | undefined> {
  const result = await send({ method: 'GET', url: keyUrl(workload, node, workload.access.eventual, key, 'eventual') });
  if (result.type !== 'ok') return result.error === 'KEY_NOT_FOUND' ? { names: [], count: 0 } : undefined;
  const { notes = {}, items } = (result.body?.value ?? {}) as { notes?: object; items?: { tea: number } };
  return result.body?.conflict ? undefined : { names: Object.keys(notes).sort(), count: items?.tea ?? 0 };
}
