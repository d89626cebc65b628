// @module-tag release/recovery

import { join } from 'node:path';
import { COLLECTION_MEDIA } from '@meridian/core/base/media-types';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { releasedProgram } from '../../released/program.ts';
import { contentsOf } from '../../support/changes.ts';
import { ask } from '../../support/http.ts';
import { runMeridian } from '../../support/meridian-process.ts';
import { FrontEnds, KINDS, NAMESPACES, type ShownInAll, type Step } from './released-records.testing.ts';

/** The last release that had other forms for counters, TTLs, hashes and sets. */
const RELEASE = '0.3.0';
const [US, EU, AP] = ['us-1', 'eu-1', 'ap-1'];
/** Three ends of TTLs, in seconds since 1970. */
const [SOON, LATE, LAST] = [1, 2, 3].map((days) => Math.floor(Date.now() / 1_000) + days * 86_400);
/** One character for each byte: a name and a value that are not UTF-8, and a word that is. */
const [BINARY_NAME, BINARY_VALUE, WORD] = ['\xff\x00"', '\xfe\x80\\', Buffer.from('größe').toString('latin1')];

const FIRST_STEPS: readonly Step[] = [
  [US, 'SET hits 100'],
  [US, 'INCRBY raced 3'],
  [US, 'INCRBY limited 3'],
  [US, `EXPIREAT limited ${SOON}`],
  [US, `SET session text EXAT ${SOON}`],
  [US, 'HSET user name ada city paris gone soon'],
  [US, 'HINCRBY user visits 1'],
  [US, `HSET bytes ${BINARY_NAME} ${BINARY_VALUE} ${WORD} ${WORD} __proto__ 007`],
  [US, 'HSET timed a 1 b 2'],
  [US, `EXPIREAT timed ${SOON}`],
  [US, 'SADD tags a b c'],
  [US, `SADD odd ${BINARY_NAME} ${WORD}`],
  [US, 'SADD single only'],
  [US, 'PUT cart {"value":{"items":{"tea":1},"note":"ring"}}'],
  [US, 'PATCH cart {"merge":{"items":{"milk":2}}}'],
  [US, `EXPIREAT cart ${SOON}`],
  [US, 'PUT draft {"value":{"title":"a"}}'],
];
const SPLIT_STEPS: readonly Step[] = [
  ...[US, EU, AP].flatMap((node, at): readonly Step[] => [
    [node, `INCRBY hits ${2 ** at}`],
    [node, `INCRBY overwritten ${2 ** at}`],
    [node, `HSET user f${at} v${at}`],
    [node, `HINCRBY user visits ${2 ** at}`],
    [node, `SADD tags t${at}`],
  ]),
  [US, 'HDEL user gone'],
  [US, 'SREM tags b'],
  [US, 'SET raced 50'],
  [EU, 'INCRBY raced 4'],
  [EU, 'INCRBY limited 4'],
  [EU, `EXPIREAT session ${LATE}`],
  [EU, 'HSET user city rome'],
  [AP, 'HSET user city london'],
  [AP, `HSET bytes ${BINARY_VALUE} ${BINARY_NAME}`],
  [US, 'PATCH draft {"merge":{"by":"us"}}'],
  [EU, 'PATCH draft {"merge":{"by":"eu"}}'],
];
const LAST_STEPS: readonly Step[] = [
  [AP, 'SET overwritten 1000'],
  [EU, 'INCR overwritten'],
];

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
 * The release writes the same keys four times. Those with the prefix `kept:` never change. `released:` and `upgraded:` get the same changes,
 * from the release and before the upgrade is finished. `later:` changes after the upgrade. Each test goes on from the one before.
 */
describe(`counters, TTLs, hashes and sets that ${RELEASE} wrote`, () => {
  let executable: string;
  let frontEnds: FrontEnds;
  let kept: ShownInAll;
  let changed: ShownInAll;
  let replies: readonly string[];
  let records: readonly unknown[];
  const place = (name: string) => join(frontEnds.cluster.directory, name);

  /** Runs the command line of this checkout, or `program`, against a node. */
  function meridian(args: readonly string[], url: string, program?: string) {
    return runMeridian([...args, '--endpoint', url], {
      folder: frontEnds.cluster.directory,
      ...(program && { executable: program }),
    });
  }

  async function succeed(args: readonly string[], url: string, program?: string): Promise<void> {
    const { code, stderr } = await meridian(args, url, program);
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

  async function newCluster(program?: string): Promise<FrontEnds> {
    const other = await FrontEnds.start({ 'sa-east': ['sa-1'] }, program);
    onTestFinished(() => other.cluster.remove());
    return other;
  }

  beforeAll(async () => {
    executable = await releasedProgram(RELEASE);
    frontEnds = await FrontEnds.start({ 'us-east': [US], 'eu-central': [EU], 'ap-northeast': [AP] }, executable);
    await frontEnds.makeNamespaces();
    for (const prefix of ['kept:', 'released:', 'upgraded:', 'later:']) {
      await frontEnds.oneByOne(prefix, FIRST_STEPS);
      await frontEnds.inSplit(prefix, SPLIT_STEPS);
      await frontEnds.oneByOne(prefix, LAST_STEPS);
    }
    kept = await frontEnds.shownInAll('kept:');
    const url = frontEnds.cluster.url(US);
    await succeed(['backup', 'create', `file://${place('old')}`], url, executable);
    await succeed(['export', '--namespace', NAMESPACES.strong, place('old.ndjson')], url, executable);
    records = [...(await contentsOf(url)).records.values()].filter(({ namespace }) => namespace !== NAMESPACES.strong);
    replies = await change('released:');
    changed = await frontEnds.shownInAll('released:');
  }, 600_000);
  afterAll(() => frontEnds?.cluster.remove());

  it.each(KINDS)('are what the steps ask for, in the namespace of kind %s', (kind) => {
    expect(kept[kind]).toMatchObject({
      hits: { value: '107', endsAt: -1 },
      overwritten: { value: '1001' },
      raced: { value: '54' },
      limited: { value: '7' },
      session: { value: 'text', endsAt: LATE },
      user: { value: USER },
      bytes: { value: { [BINARY_NAME]: BINARY_VALUE, [BINARY_VALUE]: BINARY_NAME, [WORD]: WORD } },
      timed: { endsAt: SOON },
      tags: { value: ['a', 'c', 't0', 't1', 't2'] },
      cart: { values: [{ items: { tea: 1, milk: 2 }, note: 'ring' }], endsAt: SOON },
      draft: { values: { length: kind === 'siblings' ? 2 : 1 } },
    });
  });

  it('show the same and take the same changes once all nodes have started with this version', async () => {
    await frontEnds.restartAll();
    expect(await frontEnds.shownInAll('kept:')).toEqual(kept);
    expect(await change('upgraded:')).toEqual(replies);
    expect(await frontEnds.shownInAll('upgraded:')).toEqual(withSumsAsNumbers(changed));
  });

  it('show the same once the upgrade is finished', async () => {
    await succeed(['upgrade', 'finish'], frontEnds.cluster.url(US));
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
    const other = await newCluster();
    await succeed(['backup', 'restore', `file://${place('old')}`, '--all', '--yes'], other.cluster.url('sa-1'));
    expect(await other.shownInAll('kept:')).toEqual(kept);
  });

  it('come whole out of the changes and the export that the release gave', async () => {
    const other = await newCluster();
    await other.makeNamespaces();
    await other.cluster.client('sa-1').replicate(records);
    await succeed(['import', place('old.ndjson'), '--namespace', NAMESPACES.strong], other.cluster.url('sa-1'));
    // An export has the time that was left of a TTL, which begins again with the import.
    const strong = Object.entries(kept.strong).map(([key, { endsAt, ...rest }]) => [
      key,
      { ...rest, endsAt: endsAt === -1 ? -1 : expect.closeTo(Number(endsAt), -4) },
    ]);
    expect(await other.shownInAll('kept:')).toEqual({ ...kept, strong: Object.fromEntries(strong) });
  });

  it('continue in the old backup, whose newest moment the release then declines to restore', async () => {
    const backup = `file://${place('old')}`;
    await succeed(['backup', 'create', backup], frontEnds.cluster.url(US));
    const [released, other] = [await newCluster(executable), await newCluster()];
    const restore = ['backup', 'restore', backup, '--all', '--yes'];
    const { code, stderr } = await meridian(restore, released.cluster.url('sa-1'), executable);
    expect([code, stderr.join('\n')]).toEqual([1, expect.stringMatching(/format 5/)]);
    expect(await released.shown('siblings', '')).toEqual({});
    await succeed(restore, other.cluster.url('sa-1'));
    for (const prefix of ['kept:', 'later:'])
      expect(await other.shownInAll(prefix)).toEqual(await frontEnds.shownInAll(prefix));
  });
});
