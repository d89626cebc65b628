import { bytesText, countText } from '@meridian/client/reports/figures';
import { COLLECTION_ENTRIES_MAX } from '@meridian/core/record/edits/edit-rejections';
import type { RedisSourceConnection } from './redis-connection.ts';
import {
  type ImportRules,
  keyNameProblem,
  type ScannedKey,
  type ServerSource,
  type SourceItem,
  type SourcePage,
  type SourceValue,
} from './server-source.ts';

// Reads a Redis server as the source of an import. Strings, hashes and sets can be imported. For any other key,
// `unsupportedReason` says why it cannot be imported, worded to follow "Keys that", such as "are lists".

const SCAN_COUNT = '1000';
/** How much is read from the server at a time. */
const PART_BYTES = 16 * 1024 * 1024;
/** The assumed size of each hash or set entry, if the server does not report the key's size. */
const ENTRY_BYTES = 256;
/**
 * The size that the server reports includes its own overhead, so a key is certainly too large only if
 * it exceeds the limit by this factor.
 */
const OVERHEAD_MAX = 2;
const SIZE_COMMANDS: Readonly<Record<string, string>> = { string: 'STRLEN', hash: 'HLEN', set: 'SCARD' };
const TYPE_NAMES: Readonly<Record<string, string>> = { list: 'lists', zset: 'sorted sets', stream: 'streams' };
/** The start of a HyperLogLog string: a magic marker, its encoding (dense or sparse), and three unused bytes. */
const HYPERLOGLOG_STARTS = ['HYLL\x00\0\0\0', 'HYLL\x01\0\0\0'];
const HYPERLOGLOG_HEADER_BYTES = 16;
/** A bitmap looks like any other string, so only the call counts of these commands reveal that bitmaps exist. */
const BITMAP_COMMANDS = ['setbit', 'getbit', 'bitcount', 'bitpos', 'bitop', 'bitfield', 'bitfield_ro'];

interface MeasuredKey extends ScannedKey {
  readonly type: string;
  readonly bytes: number;
}

/** Reads one database of a Redis server with `SCAN`, so that the server keeps serving. */
export class RedisSource implements ServerSource {
  readonly name: string;
  readonly identity: string;
  /** Whether the server has evicted keys to free memory. */
  readonly hasEvicted: boolean;
  readonly #redis: RedisSourceConnection;
  readonly #rules: ImportRules;
  readonly #info: ReadonlyMap<string, string>;
  /** The size of the largest string that `scan` found. It determines how many strings one `MGET` may request. */
  #stringBytesMax = 0;
  #supportsMemoryUsage = true;
  #supportsGetRange = true;
  /** Without `INFO`, cluster mode is detected only when a command is rejected. */
  #isCluster: boolean;
  #mayHaveFieldTtls: boolean;

  private constructor(redis: RedisSourceConnection, rules: ImportRules, info: string) {
    this.#redis = redis;
    this.#rules = rules;
    this.#info = new Map(Array.from(info.matchAll(/^(\w+):(.*?)\r?$/gm), ([, name = '', value = '']) => [name, value]));
    this.#isCluster = this.#info.get('cluster_enabled') === '1';
    // Redis 7.4 and Valkey 9 count the hashes that have field TTLs.
    const counts = this.#info.get(`db${redis.database}`);
    this.#mayHaveFieldTtls = counts === undefined || /(?:subexpiry|volatile_items)=[1-9]/.test(counts);
    this.name = redis.name;
    this.identity = `${redis.name} ${this.#info.get('run_id')}`;
    this.hasEvicted = Number(this.#info.get('evicted_keys')) > 0;
  }

  static async open(redis: RedisSourceConnection, rules: ImportRules): Promise<RedisSource> {
    // Some users lack permission for INFO. The import then works without the notices that are derived from it.
    const replies = [redis.send('INFO'), redis.send('INFO', 'commandstats')];
    const sections = await Promise.all(replies.map((reply) => reply.catch(() => '')));
    const source = new RedisSource(redis, rules, sections.join('\n'));
    // Without READONLY, a cluster replica would redirect every read. Other servers do not need it, and may reject it.
    const needsReadOnly = source.#isCluster && source.#info.get('role') === 'slave';
    if (needsReadOnly) await redis.send('READONLY');
    else if (source.#info.size === 0) await redis.send('READONLY').catch(() => undefined);
    return source;
  }

  notices(): readonly string[] {
    const info = this.#info;
    const policy = info.get('maxmemory_policy') ?? 'noeviction';
    const evicts = this.hasEvicted || (Number(info.get('maxmemory')) > 0 && policy !== 'noeviction');
    const otherDatabases = [...info.keys()].filter(
      (name) => /^db\d+$/.test(name) && name !== `db${this.#redis.database}`,
    );
    return [
      evicts &&
        `The server evicts keys when it is full (${policy}, ${countText(Number(info.get('evicted_keys') ?? 0))} so far). Meridian never evicts keys, so give them a TTL, both in your application and before this import.`,
      BITMAP_COMMANDS.some((command) => info.has(`cmdstat_${command}`)) &&
        'Clients of this server use bitmaps. These are copied as plain strings, and Meridian has no commands such as SETBIT or BITCOUNT.',
      !this.#supportsGetRange &&
        'The server rejects GETRANGE, so HyperLogLogs cannot be found. They are copied as plain strings, which Meridian cannot count.',
      otherDatabases.length > 0 &&
        `The server also has keys in ${otherDatabases.join(', ')}. Import each into a namespace of its own, from a URL such as redis://HOST:PORT/${otherDatabases[0]?.slice(2)}.`,
      info.get('master_link_status') === 'down' &&
        'This server is a replica that has lost its primary, so its data may be old. Import from the primary.',
      this.#isCluster &&
        'This server is part of a cluster, and has only some of its keys. Repeat the command for each primary.',
    ].filter((note) => note !== false);
  }

  async *scan(): AsyncIterable<readonly ScannedKey[]> {
    for await (const [names] of this.#scanPages(undefined))
      yield (await this.#measure(names)).filter(({ type }) => type !== 'none');
  }

  async *read(from: string | undefined): AsyncIterable<SourcePage> {
    for await (const [names, nextCursor] of this.#scanPages(from))
      yield { parts: this.#readInParts(names.filter((name) => !keyNameProblem(name, this.#rules))), nextCursor };
  }

  async hasKeys(names: readonly Buffer[]): Promise<readonly (boolean | undefined)[]> {
    // In a cluster, a key that belongs to another server gets an error reply.
    const queryExists = (name: Buffer) =>
      this.#redis.send<number>('EXISTS', name).catch(fallbackOnError(/: MOVED /, undefined));
    return (await Promise.all(names.map(queryExists))).map((count) => (count === undefined ? undefined : count > 0));
  }

  close(): void {
    this.#redis.close();
  }

  async *#scanPages(
    from: string | undefined,
  ): AsyncIterable<readonly [names: readonly Buffer[], next: string | undefined]> {
    for (let cursor: string | undefined = from ?? '0'; cursor !== undefined;) {
      const [next, names]: [Buffer, Buffer[]] = await this.#redis.send('SCAN', cursor, 'COUNT', SCAN_COUNT);
      cursor = String(next) === '0' ? undefined : String(next);
      yield [names, cursor];
    }
  }

  /** Finds each key's type and size, and whether it can be imported. A key that is gone has the type `none`. */
  #measure(names: readonly Buffer[]): Promise<readonly MeasuredKey[]> {
    const { valueBytesMax } = this.#rules;
    const measure = async (name: Buffer): Promise<MeasuredKey> => {
      const type = String(await this.#redis.send('TYPE', name));
      const command = SIZE_COMMANDS[type];
      if (!command)
        return { name, type, bytes: 0, unsupportedReason: `are ${TYPE_NAMES[type] ?? `of the type ${type}`}` };
      const size = await this.#redis.send<number>(command, name).catch(fallbackOnError(WRONG_TYPE_ERROR, 0));
      const isString = type === 'string';
      const bytes = isString ? size : ((await this.#memoryUsage(name)) ?? size * ENTRY_BYTES);
      if (isString) this.#stringBytesMax = Math.max(this.#stringBytesMax, bytes);
      const isLarge = bytes > (isString ? 1 : OVERHEAD_MAX) * valueBytesMax;
      const sizeObstacle =
        !isString && size > COLLECTION_ENTRIES_MAX
          ? `have more than ${countText(COLLECTION_ENTRIES_MAX)} entries`
          : isLarge
            ? `are larger than ${bytesText(valueBytesMax)}`
            : undefined;
      const obstacle = keyNameProblem(name, this.#rules) ?? sizeObstacle;
      if (isString && obstacle === undefined && (await this.#isHyperLogLog(name, size)))
        return { name, type, bytes, unsupportedReason: 'are HyperLogLogs' };
      const hasFieldTtls = type === 'hash' && obstacle === undefined && (await this.#hasFieldTtls(name));
      return { name, type, bytes, unsupportedReason: hasFieldTtls ? 'have fields with a TTL of their own' : obstacle };
    };
    return Promise.all(names.map(measure));
  }

  async #isHyperLogLog(name: Buffer, bytes: number): Promise<boolean> {
    if (bytes < HYPERLOGLOG_HEADER_BYTES || !this.#supportsGetRange) return false;
    const header = await this.#redis
      .send<Buffer>('GETRANGE', name, '0', String(HYPERLOGLOG_HEADER_BYTES - 1))
      .catch(fallbackOnError(WRONG_TYPE_ERROR, null))
      .catch(fallbackOnError(/: (?:NOPERM|ERR unknown command)/, undefined));
    this.#supportsGetRange &&= header !== undefined;
    return header ? beginsAsHyperLogLog(header) : false;
  }

  async #hasFieldTtls(name: Buffer): Promise<boolean> {
    if (!this.#mayHaveFieldTtls) return false;
    const fields = await this.#redis.send<Buffer[]>('HKEYS', name).catch(fallbackOnError(WRONG_TYPE_ERROR, []));
    if (fields.length === 0) return false;
    const fieldTtlsMs = await this.#redis
      .send<number[]>('HPTTL', name, 'FIELDS', String(fields.length), ...fields)
      .catch(fallbackOnError(WRONG_TYPE_ERROR, []))
      .catch(fallbackOnError(/: ERR unknown command/, undefined));
    this.#mayHaveFieldTtls &&= fieldTtlsMs !== undefined;
    return fieldTtlsMs?.some((ms) => ms >= 0) ?? false;
  }

  async #memoryUsage(name: Buffer): Promise<number | null> {
    if (!this.#supportsMemoryUsage) return null;
    return this.#redis.send<number | null>('MEMORY', 'USAGE', name).catch(() => {
      this.#supportsMemoryUsage = false;
      return null;
    });
  }

  /**
   * Reads the keys of one `SCAN` page, in parts of about `PART_BYTES`. If no string on the server is large, one `MGET`
   * reads them without a size check, and returns nil for other types. The remaining keys are measured, and then read
   * individually. So are all keys in a cluster, which rejects an `MGET` across slots.
   */
  async *#readInParts(names: readonly Buffer[]): AsyncIterable<readonly SourceItem[]> {
    let unreadNames = names;
    const bytesMax = Math.min(PART_BYTES / names.length, this.#rules.valueBytesMax);
    const canUseMget = names.length > 0 && this.#stringBytesMax <= bytesMax && !this.#isCluster;
    const values = canUseMget
      ? await this.#redis.send<(Buffer | null)[]>('MGET', ...names).catch(fallbackOnError(/: CROSSSLOT /, undefined))
      : undefined;
    this.#isCluster ||= canUseMget && !values;
    if (values) {
      const ordinaryStrings = values.map((value) => (value && beginsAsHyperLogLog(value) ? null : value));
      unreadNames = names.filter((_name, at) => ordinaryStrings[at] === null);
      const items = names.flatMap((name, at) =>
        ordinaryStrings[at] ? this.#itemWithExpiry(name, { type: 'string', bytes: ordinaryStrings[at] }) : [],
      );
      yield (await Promise.all(items)).flat();
    }
    const importableKeys = (await this.#measure(unreadNames)).filter(
      ({ unsupportedReason }) => unsupportedReason === undefined,
    );
    for (let from = 0; from < importableKeys.length;) {
      let to = from;
      for (let bytes = 0; to < importableKeys.length && bytes < PART_BYTES; to++)
        bytes += importableKeys[to]?.bytes ?? 0;
      yield (await Promise.all(importableKeys.slice(from, to).map((key) => this.#readOne(key)))).flat();
      from = to;
    }
  }

  /** Reads a whole key with one command. Returns no item if the key is gone, or has changed its type. */
  async #readOne({ name, type }: MeasuredKey): Promise<readonly SourceItem[]> {
    const command = type === 'string' ? 'GET' : type === 'hash' ? 'HGETALL' : 'SMEMBERS';
    const reply = await this.#redis
      .send<Buffer | Buffer[] | null>(command, name)
      .catch(fallbackOnError(WRONG_TYPE_ERROR, null));
    if (!Array.isArray(reply)) return reply ? this.#itemWithExpiry(name, { type: 'string', bytes: reply }) : [];
    if (reply.length === 0) return [];
    if (type === 'set') return this.#itemWithExpiry(name, { type, members: reply });
    const entries = reply.flatMap((field, at) => (at % 2 === 0 ? [[field, reply[at + 1] as Buffer] as const] : []));
    return this.#itemWithExpiry(name, { type: 'hash', entries });
  }

  /** Reads the key's TTL to complete its item. Returns an empty list if the key is gone. */
  async #itemWithExpiry(name: Buffer, content: SourceValue): Promise<readonly SourceItem[]> {
    const leftMs = await this.#redis.send<number>('PTTL', name);
    return leftMs === PTTL_KEY_MISSING ? [] : [{ name, content, expiresAtMs: leftMs < 0 ? null : Date.now() + leftMs }];
  }
}

const PTTL_KEY_MISSING = -2;
/** The reply if a client replaced the key with one of another type after `TYPE` was read. */
const WRONG_TYPE_ERROR = /: WRONGTYPE /;

function beginsAsHyperLogLog(value: Buffer): boolean {
  return HYPERLOGLOG_STARTS.includes(value.toString('latin1', 0, 8));
}

function fallbackOnError<Value>(reply: RegExp, fallback: Value): (error: Error) => Value {
  return (error) => {
    if (reply.test(error.message)) return fallback;
    throw error;
  };
}
