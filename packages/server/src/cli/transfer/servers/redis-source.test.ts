import { describe, expect, it } from 'vitest';
import { stopTime } from '../../fixtures.testing.ts';
import { RedisSource } from './redis-source.ts';
import { itemsOf } from './sources.testing.ts';
import { surveySource } from './survey.ts';

/** What the commands on one key return. */
type Replies = Readonly<Record<string, unknown>>;

const bytes = (...texts: readonly string[]) => texts.map((text) => Buffer.from(text, 'latin1'));
const STRING = { TYPE: 'string', STRLEN: 1, GET: Buffer.from('v'), PTTL: -1 };
const HASH = { TYPE: 'hash', HLEN: 1, HKEYS: bytes('f'), HPTTL: [-1], HGETALL: bytes('f', 'v'), PTTL: -1 };
const SET = { TYPE: 'set', SCARD: 1, SMEMBERS: bytes('m'), PTTL: -1 };
const SKETCH = Buffer.from('HYLL\x01'.padEnd(18, '\0'));
const HYPERLOGLOG = { ...STRING, STRLEN: SKETCH.length, GET: SKETCH, GETRANGE: SKETCH };
const rejection = (code: string) => new Error(`Cannot read: ${code} no.`);

/** A source whose server has one key on each page. */
function sourceOf(
  keys: Readonly<Record<string, Replies>>,
  info = 'run_id:1',
  sent: string[] = [],
): Promise<RedisSource> {
  const names = Object.keys(keys);
  const replyTo = ([command = '', first = '', second = '']: readonly string[]): unknown => {
    sent.push(command);
    if (command === 'INFO') return info;
    if (command === 'SCAN') return [(Number(first) + 1) % names.length, bytes(names[Number(first)] ?? '')];
    if (command === 'MGET') return keys[first]?.MGET ?? [keys[first]?.GET ?? null];
    return keys[command === 'MEMORY' ? second : first]?.[command] ?? null;
  };
  const send = async <Reply>(...words: readonly (string | Buffer)[]) => {
    const reply = replyTo(words.map((word) => word.toString('latin1')));
    if (reply instanceof Error) throw reply;
    return reply as Reply;
  };
  return RedisSource.open(
    { name: 'redis', database: 0, send, close: () => undefined },
    { prefix: '', valueBytesMax: 1_024 },
  );
}

describe('a look at the keys of Redis', () => {
  it.each([
    ['the largest string', { ...STRING, STRLEN: 1_024 }, ''],
    ['a larger string', { ...STRING, STRLEN: 1_025 }, 'are larger than'],
    ['a hash that may fit', { ...HASH, MEMORY: 2_048 }, ''],
    ['a hash that cannot fit', { ...HASH, MEMORY: 2_049 }, 'are larger than'],
    ['a hash of unknown size', { ...HASH, HLEN: 9, MEMORY: rejection('NOPERM') }, 'are larger than'],
    ['the largest set', { ...SET, SCARD: 10_000, MEMORY: 1 }, ''],
    ['a larger set', { ...SET, SCARD: 10_001, MEMORY: 1 }, 'more than 10,000 entries'],
    ['a field that expires', { ...HASH, HPTTL: [0] }, 'a TTL of their own'],
    ['a hash of an old server', { ...HASH, HPTTL: rejection('ERR unknown command') }, ''],
    ['a HyperLogLog', HYPERLOGLOG, 'are HyperLogLogs'],
    ['a text that begins like one', { ...HYPERLOGLOG, GETRANGE: Buffer.from('HYLLUS, a spider') }, ''],
    ['a list', { TYPE: 'list' }, 'are lists'],
    ['a key that is gone', { TYPE: 'none' }, ''],
    ['\xff', STRING, 'not UTF-8'],
    ['..', STRING, 'reserved'],
  ])('says whether %s can move', async (name, replies, obstacle) => {
    const { obstacles } = await surveySource(await sourceOf({ [name]: replies }), () => undefined);
    expect(obstacles).toEqual(obstacle ? [expect.stringContaining(obstacle)] : []);
  });

  it('stops at its limit, and names only a few keys', async () => {
    const source = await sourceOf(Object.fromEntries(Array.from('abcde', (name) => [name, { TYPE: 'list' }])));
    const obstacles = ['Keys that are lists: 4 ("a", "b", "c", …)'];
    expect(await surveySource(source, () => undefined, 4)).toEqual({
      keys: 4,
      unmovable: 4,
      isComplete: false,
      obstacles,
    });
    expect(await surveySource(source, () => undefined, 5)).toMatchObject({ keys: 5, isComplete: true });
  });

  it.each([
    ['evicted_keys:1', 'evicts keys'],
    ['maxmemory:1\r\nmaxmemory_policy:allkeys-lru', 'evicts keys'],
    ['maxmemory:0\r\nmaxmemory_policy:allkeys-lru\r\nevicted_keys:0', ''],
    ['db0:keys=1\r\ndb3:keys=1', 'also has keys in db3.'],
    ['cmdstat_setbit:calls=1', 'use bitmaps'],
    ['master_link_status:down', 'its data may be old'],
    ['cluster_enabled:1', 'only some of its keys'],
  ])('says what %j means for an import', async (info, note) => {
    expect((await sourceOf({}, info)).notices()).toEqual(note ? [expect.stringContaining(note)] : []);
  });
});

describe('reading Redis', () => {
  it('gives whole keys with their times of expiry, from any place on', async () => {
    stopTime();
    const source = await sourceOf({ text: { ...STRING, PTTL: 500 }, hash: HASH, set: SET });
    expect(await itemsOf(source)).toMatchObject({
      text: { content: { type: 'string', bytes: STRING.GET }, expiresAtMs: Date.now() + 500 },
      hash: { content: { type: 'hash', entries: [bytes('f', 'v')] }, expiresAtMs: null },
      set: { content: { type: 'set', members: bytes('m') }, expiresAtMs: null },
    });
    expect(Object.keys(await itemsOf(source, '2'))).toEqual(['set']);
  });

  it.each([
    ['a key that expires meanwhile', { ...STRING, PTTL: -2 }],
    ['a set that is deleted meanwhile', { ...SET, SMEMBERS: [] }],
    ['a key that changes its type', { ...HASH, HGETALL: rejection('WRONGTYPE') }],
    ['a HyperLogLog', HYPERLOGLOG],
    ['a hash that cannot move', { ...HASH, HPTTL: [5] }],
    ['\xff', STRING],
  ])('leaves out %s', async (name, replies) => {
    expect(await itemsOf(await sourceOf({ [name]: replies }))).toEqual({});
  });

  it('copies a HyperLogLog that it may not look for, and says so', async () => {
    const source = await sourceOf({ a: { ...HYPERLOGLOG, GETRANGE: rejection('NOPERM') } });
    expect(await surveySource(source, () => undefined)).toMatchObject({ unmovable: 0 });
    expect(source.notices()).toEqual([expect.stringContaining('HyperLogLogs cannot be found')]);
    expect(await itemsOf(source)).toHaveProperty('a');
  });

  it('works at a replica of a cluster, and in a cluster that does not say that it is one', async () => {
    const sent: string[] = [];
    await sourceOf({}, 'cluster_enabled:1\r\nrole:slave', sent);
    expect(sent).toContain('READONLY');
    const source = await sourceOf({ a: { ...STRING, MGET: rejection('CROSSSLOT') } });
    expect(await itemsOf(source)).toHaveProperty('a');
    expect(source.notices()).toEqual([expect.stringContaining('part of a cluster')]);
  });

  it('does not call a key missing that another server has, or that it may not read', async () => {
    const source = await sourceOf({
      a: { EXISTS: 1 },
      b: { EXISTS: 0 },
      c: { EXISTS: rejection('MOVED') },
      d: { EXISTS: rejection('NOPERM') },
    });
    expect(await source.hasKeys(bytes('a', 'b', 'c'))).toEqual([true, false, undefined]);
    await expect(source.hasKeys(bytes('d'))).rejects.toThrow('NOPERM');
  });

  it('leaves out a string of which it has said that it is too large', async () => {
    const source = await sourceOf({ large: { ...STRING, STRLEN: 1_025, GET: Buffer.alloc(1_025) }, small: STRING });
    expect(await surveySource(source, () => undefined)).toMatchObject({ unmovable: 1 });
    expect(Object.keys(await itemsOf(source))).toEqual(['small']);
  });
});
