import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import {
  type Cache,
  CacheFailedError,
  type CacheFill,
  type CacheLookup,
  type CacheOutcome,
  type CacheWrite,
} from '../../ports/cache.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Random } from '../../ports/random.ts';
import { decodeLookup, encodeEntry, encodeLease } from './entry-codec.ts';
import { RedisConnection, type RedisServers } from './redis-connection.ts';
import { type CacheScript, COMMITTED_WRITE_MARKER, LOOKUP, PUT } from './scripts.ts';

/** The format version of the values. It is part of each key, so that nodes of two versions do not read each other's entries. */
const FORMAT_VERSION = '2';
/** A reader that takes longer than this between its lookup and its fill does not fill the cache. */
const LEASE_MS = 10_000;
const TOKEN_LENGTH = 10;
/**
 * The result letters of the `PUT` script. K: the entry was stored. Y: the cached entry is at least as new. A: there was
 * no entry or lease to replace. D: the cached entry was removed.
 */
const OUTCOMES: Readonly<Record<string, CacheOutcome>> = { K: 'kept', Y: 'younger', A: 'absent', D: 'dropped' };

export interface RedisCacheOptions extends RedisServers {
  /** How long an entry lives. */
  readonly ttlMs: number;
  /** The prefix of each Redis key. */
  readonly prefix: string;
  readonly clock: Clock;
  readonly random: Random;
}

type Argument = string | Buffer;

interface Put {
  /** The Redis key. */
  readonly place: string;
  /**
   * `COMMITTED_WRITE_MARKER` for a committed write. For a reader's fill, its lease, or an empty string if it had none.
   */
  readonly how: string;
  readonly value: Buffer;
}

/**
 * Implements the `Cache` port with Redis 6.2 or newer. Each key is read and changed separately, so a Redis Cluster works too.
 * A lookup that misses stores a *lease* at the key: a token that lets the reader *fill* the key with what it then reads
 * from the store. A write in between ends the lease, so a slow reader cannot cache a stale record.
 */
export class RedisCache implements Cache {
  readonly #connection: RedisConnection;
  readonly #isCluster: boolean;
  readonly #ttlMs: number;
  readonly #prefix: string;
  /** Makes this process's lease tokens unique. */
  readonly #tokenBase: string;
  #tokensIssued = 0;

  /** Connects in the background, so that a node can start without its cache. */
  constructor(options: RedisCacheOptions) {
    this.#connection = new RedisConnection(options, options.clock);
    this.#isCluster = options.isCluster;
    this.#ttlMs = options.ttlMs;
    this.#prefix = options.prefix;
    this.#tokenBase = options.random.id(TOKEN_LENGTH);
  }

  async lookup(store: StoreId, knownSequence: Sequence, keys: readonly RecordKey[]): Promise<readonly CacheLookup[]> {
    const lease = encodeLease(knownSequence, `${this.#tokenBase}.${(this.#tokensIssued++).toString(36)}`);
    const redisKeys = keys.map((key) => this.#redisKeyOf(store, key));
    const values = await this.#runForKeys(LOOKUP, redisKeys, () => [String(LEASE_MS), lease]);
    if (values.every((value) => value instanceof CacheFailedError) && values[0]) throw values[0];
    return keys.map((key, at) => {
      const value = values[at];
      return value instanceof Buffer ? decodeLookup(key, value) : {};
    });
  }

  async fill(store: StoreId, fills: readonly CacheFill[]): Promise<readonly CacheOutcome[]> {
    return this.#put(
      fills.map(({ key, entry, lease }) => ({
        place: this.#redisKeyOf(store, key),
        how: lease ?? '',
        value: encodeEntry(store, key, entry),
      })),
    );
  }

  async write(store: StoreId, writes: readonly CacheWrite[]): Promise<readonly CacheOutcome[]> {
    const puts: Put[] = [];
    const keysToDelete: string[] = [];
    for (const { key, entry } of writes) {
      const redisKey = this.#redisKeyOf(store, key);
      if (entry) puts.push({ place: redisKey, how: COMMITTED_WRITE_MARKER, value: encodeEntry(store, key, entry) });
      else keysToDelete.push(redisKey);
    }
    const [putOutcomes] = await Promise.all([this.#put(puts), this.#deleteKeys(keysToDelete)]);
    const outcomes = putOutcomes.values();
    return writes.map(({ entry }) => (entry ? (outcomes.next().value ?? 'absent') : 'dropped'));
  }

  async probe(): Promise<void> {
    this.#connection.replaceIfStalled();
    // A new key forces each probe to write, which a Redis replica rejects. It also spreads the probes over the servers of a cluster.
    const redisKey = `${this.#prefix}${FORMAT_VERSION}:probe:${this.#tokenBase}.${this.#tokensIssued++}`;
    await this.#run(LOOKUP, [redisKey], [String(LEASE_MS), 'probe']);
  }

  async close(): Promise<void> {
    this.#connection.close();
  }

  async #put(puts: readonly Put[]): Promise<readonly CacheOutcome[]> {
    if (puts.length === 0) return [];
    const redisKeys = puts.map(({ place: redisKey }) => redisKey);
    const ttl = String(this.#ttlMs);
    const letters = await this.#runForKeys(PUT, redisKeys, (from, to) => {
      const putsOfCommand = from === 0 && to === puts.length ? puts : puts.slice(from, to);
      // The values go in one buffer, because the client would otherwise write each value to the socket separately.
      const values = Buffer.concat(putsOfCommand.map(({ value }) => value));
      return [ttl, values, ...putsOfCommand.flatMap(({ how, value }) => [how, String(value.length)])];
    });
    return letters.map((letter) => {
      if (letter instanceof CacheFailedError) throw letter;
      return OUTCOMES[String(letter)] ?? 'absent';
    });
  }

  async #deleteKeys(redisKeys: readonly string[]): Promise<void> {
    if (redisKeys.length === 0) return;
    if (this.#isCluster)
      await Promise.all(redisKeys.map((redisKey) => this.#connection.send(redisKey, ['UNLINK', redisKey])));
    else await this.#connection.send(redisKeys[0], ['UNLINK', ...redisKeys]);
  }

  /** Returns one reply or error per Redis key. Keys on different servers of a cluster cannot share a command. */
  async #runForKeys(
    script: CacheScript,
    redisKeys: readonly string[],
    parametersOf: (from: number, to: number) => readonly Argument[],
  ): Promise<readonly unknown[]> {
    if (!this.#isCluster) return await this.#run(script, redisKeys, parametersOf(0, redisKeys.length));
    const replies = redisKeys.map(
      async (redisKey, at) => (await this.#run(script, [redisKey], parametersOf(at, at + 1)))[0],
    );
    const settled = await Promise.allSettled(replies);
    return settled.map((one) => (one.status === 'fulfilled' ? one.value : one.reason));
  }

  async #run(
    script: CacheScript,
    redisKeys: readonly string[],
    parameters: readonly Argument[],
  ): Promise<readonly unknown[]> {
    const rest = [String(redisKeys.length), ...redisKeys, ...parameters];
    let reply: unknown;
    try {
      reply = await this.#connection.send(redisKeys[0], ['EVALSHA', script.sha, ...rest]);
    } catch (error) {
      if (!(error instanceof CacheFailedError) || error.message !== 'NOSCRIPT') throw error;
      reply = await this.#connection.send(redisKeys[0], ['EVAL', script.source, ...rest]);
    }
    if (!Array.isArray(reply) || reply.length !== redisKeys.length)
      throw new CacheFailedError(
        'Redis did not return one result per key; check that the cache URL leads to a Redis-compatible server',
      );
    return reply;
  }

  #redisKeyOf(store: StoreId, key: RecordKey): string {
    return `${this.#prefix}${FORMAT_VERSION}:${store}:${key}`;
  }
}
