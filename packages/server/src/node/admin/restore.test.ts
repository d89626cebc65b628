import { describe, expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, type Regions, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import type { RestoreWay } from '../service/backups.ts';

const recordOf = (key: string, ...texts: string[]) => ({
  key,
  values: texts.map((text) => ({ body: new TextEncoder().encode(text), contentType: 'text/plain' })),
});
const restore = (cluster: TestCluster, records: ReturnType<typeof recordOf>[], how: RestoreWay = { replace: false }) =>
  cluster.node('us-1').service.backupRestore.write('default', records, how, optionsOf());
const valuesAt = async (cluster: TestCluster, key: string) => (await cluster.get('eu-1', key)).toSorted();

const SHAPES: readonly Regions[] = [THREE_REGIONS, { us: 3, eu: 1 }, { us: { sharing: 2 }, eu: 1 }];

describe.each(SHAPES)('a restore into %o', (regions) => {
  it('writes each key that has no value, and all regions get it', () =>
    onCluster(regions, async (cluster) => {
      await cluster.put('us-1', 'b', 'present');
      await cluster.settle();
      const records = [recordOf('a', 'one'), recordOf('b', 'old', 'older'), recordOf('c', 'x', 'y'), recordOf('d')];
      expect(await restore(cluster, records)).toEqual({ written: 2, kept: 1, expired: 1 });
      await cluster.settle();
      const found = await Promise.all(['a', 'b', 'c', 'd'].map((key) => valuesAt(cluster, key)));
      expect(found).toEqual([['one'], ['present'], ['x', 'y'], []]);
      expect(await restore(cluster, records, { replace: true })).toMatchObject({ written: 3 });
      await cluster.settle();
      expect(await valuesAt(cluster, 'b')).toEqual(['old', 'older']);
    }));

  it('lets the same one of concurrent values win as in the backup', () =>
    onCluster(regions, async (cluster) => {
      await restore(cluster, [recordOf('key', 'winner', 'second', 'third')]);
      await cluster.settle();
      const { values } = await cluster.node('eu-1').service.keyValues.get('default', 'key', optionsOf());
      expect(values.map(({ body }) => new TextDecoder().decode(body))).toEqual(['winner', 'second', 'third']);
    }));

  it('completes the concurrent values of a key if it was cut off between them, and adds none twice', () =>
    onCluster(regions, async (cluster) => {
      const whole = recordOf('key', 'x', 'y', 'z');
      await restore(cluster, [recordOf('key', 'y', 'z')]);
      await cluster.settle();
      // Its owner may have chosen these two.
      expect(await restore(cluster, [whole])).toMatchObject({ kept: 1 });
      const again = { replace: false, repeated: true };
      expect(await restore(cluster, [whole], again)).toMatchObject({ written: 1 });
      await cluster.settle();
      expect(await restore(cluster, [whole], again)).toMatchObject({ kept: 1 });
      expect(await valuesAt(cluster, 'key')).toEqual(['x', 'y', 'z']);
    }));
});

it('a restore gives each value the sequence of its own row, also after a key that is kept', () =>
  onCluster({ us: 1 }, async (cluster) => {
    await cluster.put('us-1', 'b', 'present');
    await restore(
      cluster,
      ['a', 'b', 'c', 'd'].map((key) => recordOf(key, 'value')),
    );
    const { changes } = await cluster.node('us-1').service.changeFeed.after(0, 99, 'default');
    expect(changes).toHaveLength(4);
    for (const { sequence, record } of changes) expect(record.siblings).toMatchObject([{ sequence }]);
  }));

it.each(['eventual', 'strong'] as const)('a restore gives no value the default lifetime of its %s namespace', (mode) =>
  onCluster({ us: 1 }, async (cluster) => {
    const { namespaces, backupRestore, keyValues } = cluster.node('us-1').service;
    await namespaces.put('brief', { mode, defaultTtlSeconds: 60 }, optionsOf());
    await backupRestore.write('brief', [recordOf('key', 'for ever')], { replace: false }, optionsOf());
    expect((await keyValues.get('brief', 'key', optionsOf())).values).toMatchObject([{ expiresAtMs: null }]);
  }),
);

it('a restore refuses a key that is named twice', () =>
  onCluster({ us: 1 }, async (cluster) => {
    expect(await codeOf(restore(cluster, [recordOf('key', 'x'), recordOf('key', 'y')]))).toBe('INVALID_BODY');
  }));
