// @module-tag release/recovery

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { COLLECTION_MEDIA } from '@meridian/core/base/media-types';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { unpack } from '../../released/stores.ts';
import { newCluster } from '../../support/cluster.ts';
import { ask } from '../../support/http.ts';
import { runMeridian } from '../../support/meridian-process.ts';
import { FrontEnds, KINDS, NAMESPACES, type ShownInAll, type Step } from './released-records.testing.ts';

/** The last release that had other forms for counters, TTLs, hashes and sets. */
const RELEASE = '0.3.0';
const [US, EU, AP] = ['us-1', 'eu-1', 'ap-1'];
/** Three ends of TTLs, in seconds since 1970. */
const [SOON, LATE, LAST] = [1, 2, 3].map((days) => 4_000_000_000 + days * 86_400);
/** One character for each byte: a name and a value that are not UTF-8, and a word that is. */
const [BINARY_NAME, BINARY_VALUE, WORD] = ['\xff\x00"', '\xfe\x80\\', Buffer.from('größe').toString('latin1')];

/** What the release showed and replied, from `observed.json` in its archive. */
interface Observed {
  readonly kept: ShownInAll;
  /** The keys with the prefix `released:`, and the replies to their changes. */
  readonly changed: ShownInAll;
  readonly replies: readonly string[];
  /** From the change feed of the eventual namespaces. */
  readonly records: readonly unknown[];
  /** In seconds since 1970. */
  readonly exportedAt: number;
}

/** Each node makes each kind of change. */
const CHANGES_IN_TURN = [US, EU, AP].flatMap((node, at): readonly Step[] => [
  [node, 'INCR overwritten'],
  [node, 'INCRBY large 9007199254740993'],
  [node, 'INCRBYFLOAT price 0.25'],
  [node, 'HINCRBYFLOAT prices tea 0.25'],
  [node, `PATCH visits-${at} {"increment":2}`],
  [node, `APPEND visits-${at} 0`],
  [node, `SADD emptied ${at}`],
  [node, 'SPOP emptied'],
  [node, `INCR count-${at}`],
  [node, `EXPIREAT count-${at} ${LATE}`],
  [node, `EXPIREAT session ${(LATE as number) + at}`],
  [node, `PATCH cart {"merge":{"items":{"from-${at}":1},"note":null}}`],
  [node, `HSET bytes ${BINARY_NAME}${at} ${BINARY_VALUE}`],
  [node, `HDEL user f${at}`],
  [node, 'HINCRBY user visits 10'],
  [node, `SADD odd ${BINARY_VALUE}${at}`],
  [node, `RENAME ${at === 0 ? 'timed' : `timed-${at}`} timed-${at + 1}`],
  [node, `RENAME ${at === 0 ? 'raced' : `raced-${at}`} raced-${at + 1}`],
]);
const CHANGES_IN_SPLIT = [US, EU, AP].flatMap((node, at): readonly Step[] => [
  [node, 'INCR hits'],
  [node, `HSET user g${at} w${at}`],
  [node, 'HINCRBY user visits 100'],
  [node, `SADD tags u${at}`],
  [node, `SREM tags t${at}`],
]);

const USER = { name: 'ada', city: 'london', visits: '8', f0: 'v0', f1: 'v1', f2: 'v2' };

/** The release wrote fractions and very large sums as text. Today they are counted, so HTTP shows them as numbers. */
function withSumsAsNumbers(shown: ShownInAll): unknown {
  const asNumber = (key?: { readonly value: unknown }) => ({ ...key, values: [Number(key?.value)] });
  return Object.fromEntries(
    KINDS.map((kind) => [
      kind,
      { ...shown[kind], large: asNumber(shown[kind].large), price: asNumber(shown[kind].price) },
    ]),
  );
}

/**
 * The release wrote the same keys four times, in part from three regions during a split. Those with the prefix `kept:` never
 * change. `released:` got the changes above from the release, and `upgraded:` gets them before the upgrade is finished. `later:`
 * changes after that. Each test goes on from the one before.
 */
describe(`counters, TTLs, hashes and sets that ${RELEASE} wrote`, () => {
  let frontEnds: FrontEnds;
  let kept: ShownInAll;
  let changed: ShownInAll;
  let replies: readonly string[];
  let records: readonly unknown[];
  let exportedAt: number;
  const place = (name: string) => join(frontEnds.cluster.directory, name);

  async function succeed(args: readonly string[], url: string): Promise<void> {
    const { code, stderr } = await runMeridian([...args, '--endpoint', url], { folder: frontEnds.cluster.directory });
    expect(code, stderr.join('\n')).toBe(0);
  }

  async function change(prefix: string): Promise<readonly string[]> {
    const lines = [
      ...(await frontEnds.oneByOne(prefix, CHANGES_IN_TURN)),
      ...(await frontEnds.inSplit(prefix, CHANGES_IN_SPLIT)),
    ];
    const client = frontEnds.cluster.client(US, { namespace: NAMESPACES.lww });
    const [loser] = await client.ledger(`${prefix}draft`);
    await client.restore(`${prefix}draft`, loser?.id as string);
    await frontEnds.agree();
    return lines;
  }

  async function otherCluster(): Promise<FrontEnds> {
    const other = await FrontEnds.start(await newCluster({ 'sa-east': ['sa-1'] }));
    onTestFinished(() => other.cluster.remove());
    return other;
  }

  beforeAll(async () => {
    const cluster = await newCluster({ 'us-east': [US], 'eu-central': [EU], 'ap-northeast': [AP] });
    unpack(RELEASE, 'concurrent-edits.tar.gz', cluster.directory);
    frontEnds = await FrontEnds.start(cluster);
    ({ kept, changed, replies, records, exportedAt } = JSON.parse(
      readFileSync(place('observed.json'), 'utf8'),
    ) as Observed);
  });
  afterAll(() => frontEnds?.cluster.remove());

  it('show the same and take the same changes once all nodes have started with this version', async () => {
    expect(await frontEnds.shownInAll('kept:')).toEqual(kept);
    expect(await change('upgraded:')).toEqual(replies);
    expect(await frontEnds.shownInAll('upgraded:')).toEqual(withSumsAsNumbers(changed));
  });

  it('show the same once the upgrade is finished', async () => {
    await succeed(['upgrade', 'finish', '--adopt-databases'], frontEnds.cluster.url(US));
    expect(await frontEnds.shownInAll('kept:')).toEqual(kept);
    expect(await frontEnds.shownInAll('released:')).toEqual(changed);
    expect(await frontEnds.shownInAll('upgraded:')).toEqual(withSumsAsNumbers(changed));
  });

  it.each(KINDS)('are plain objects over HTTP, in the namespace of kind %s', async (kind) => {
    const read = async (key: string) => {
      const { value, contentType, conflict } = (await ask(frontEnds.url(EU, kind, `kept:${key}`))).body ?? {};
      return { value, contentType, conflict };
    };
    expect(await read('user')).toEqual({ value: USER, contentType: COLLECTION_MEDIA.hash, conflict: false });
    const members = { a: true, c: true, t0: true, t1: true, t2: true };
    expect(await read('tags')).toEqual({ value: members, contentType: COLLECTION_MEDIA.set, conflict: false });
  });

  it('take new changes that meet, with the results of the table in the guide', async () => {
    await frontEnds.inSplit('later:', [
      [EU, 'HSET user name grace'],
      [US, 'HDEL user name f0'],
      [AP, 'HSET user f3 v3'],
      [EU, 'HINCRBY user visits 10'],
      [AP, 'HINCRBY user visits 100'],
      [EU, 'INCRBY hits 5'],
      [US, 'DEL hits'],
      [EU, 'INCRBY limited 5'],
      [US, 'DEL limited'],
      [EU, 'INCRBY overwritten 5'],
      [US, 'SET overwritten 20'],
      [EU, 'INCR raced'],
      [AP, 'INCR raced'],
      [US, `EXPIREAT cart ${LAST}`],
      [EU, 'PATCH cart {"merge":{"note":"knock"}}'],
      [AP, 'PATCH cart {"increment":{"items":{"tea":2}}}'],
      [US, `EXPIREAT session ${LAST}`],
      [EU, `EXPIREAT session ${SOON}`],
      [EU, 'HSET timed c 3'],
      [US, 'DEL timed'],
      [EU, 'SADD single new'],
      [US, 'SREM single only'],
      [EU, `HDEL bytes ${BINARY_NAME}`],
      [AP, `HSET bytes ${WORD} ${BINARY_VALUE}`],
    ]);
    const { f0: _removed, ...user } = { ...USER, name: 'grace', f3: 'v3', visits: '118' };
    const bytes = { [BINARY_VALUE]: BINARY_NAME, [WORD]: BINARY_VALUE, ['__proto__']: '007' };
    const inAll = {
      raced: { value: '56', endsAt: -1, values: [expect.anything()] },
      cart: { value: expect.any(String), values: [{ items: { tea: 3, milk: 2 }, note: 'knock' }], endsAt: LAST },
      single: { value: ['new'], endsAt: -1 },
      bytes: { value: bytes, endsAt: -1 },
    };
    const shown = await frontEnds.shownInAll('later:');
    expect(shown.strong).toMatchObject(inAll);
    for (const kind of ['siblings', 'lww'] as const)
      expect.soft(shown[kind], kind).toEqual({
        ...kept[kind],
        ...inAll,
        user: { value: user, endsAt: -1 },
        hits: { value: '5', endsAt: -1, values: [expect.anything()] },
        limited: { value: '5', endsAt: SOON, values: [expect.anything()] },
        overwritten: { value: '25', endsAt: -1, values: [expect.anything()] },
        session: { ...kept[kind].session, endsAt: LAST },
        timed: { value: { c: '3' }, endsAt: SOON },
      });
  });

  it('come whole out of the backup that the release made', async () => {
    const other = await otherCluster();
    await succeed(['backup', 'restore', `file://${place('backup')}`, '--all', '--yes'], other.cluster.url('sa-1'));
    await succeed(['upgrade', 'finish', '--adopt-databases'], other.cluster.url('sa-1'));
    expect(await other.shownInAll('kept:')).toEqual(kept);
  });

  it('come whole out of the changes and the export that the release gave', async () => {
    const other = await otherCluster();
    await other.makeNamespaces();
    await other.cluster.client('sa-1').replicate(records);
    await succeed(['import', place('export.ndjson'), '--namespace', NAMESPACES.strong], other.cluster.url('sa-1'));
    // An export has the time that was left of a TTL, which begins again with the import.
    const strong = Object.entries(kept.strong).map(([key, { endsAt, ...rest }]) => [
      key,
      { ...rest, endsAt: endsAt === -1 ? -1 : expect.closeTo(Number(endsAt) + Date.now() / 1_000 - exportedAt, -3) },
    ]);
    expect(await other.shownInAll('kept:')).toEqual({ ...kept, strong: Object.fromEntries(strong) });
  });

  it('continue in the backup that the release made', async () => {
    const backup = `file://${place('backup')}`;
    await succeed(['backup', 'create', backup], frontEnds.cluster.url(US));
    const other = await otherCluster();
    await succeed(['backup', 'restore', backup, '--all', '--yes'], other.cluster.url('sa-1'));
    for (const prefix of ['kept:', 'later:'])
      expect(await other.shownInAll(prefix)).toEqual(await frontEnds.shownInAll(prefix));
  });
});
