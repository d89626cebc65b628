// @module-tag ci

import { recordKey } from '@meridian/core/base/ids';
import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import { decodeRecord } from '@meridian/core/record/codec/record-codec';
import type { Edit } from '@meridian/core/record/edits/edit';
import { hasCausalMetadata } from '@meridian/core/record/entries/record';
import { CONTEXT_TALLIES_MAX } from '@meridian/core/record/view/contexts';
import { describe, expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS, valuesOf } from '../cluster.testing.ts';

const bytesOf = (json: unknown) => Buffer.from(JSON.stringify(json));
const keysAt = (cluster: TestCluster, node: string) => cluster.node(node).service.keyValues;
const contextAt = async (cluster: TestCluster, node: string) =>
  (await keysAt(cluster, node).get('default', 'k', optionsOf())).head.context;
const merge = (cluster: TestCluster, node: string, patch: object) =>
  keysAt(cluster, node).edit('default', 'k', { kind: 'merge', patch: bytesOf(patch) }, optionsOf());
const count = (cluster: TestCluster, node: string, steps: object) =>
  keysAt(cluster, node).edit('default', 'k', { kind: 'increment-fields', steps: bytesOf(steps) }, optionsOf());

describe('a write that rejects overlaps', () => {
  it.each([
    ['one node', 1, 1],
    ['two nodes on one database', { sharing: 2 }, 1],
    ['three stores', 3, 1],
    ['three replicas', 3, 3],
  ] as const)('loses no update in a region of %s', (_name, us, replicas) =>
    onCluster({ us, eu: 1 }, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('carts', { placement: { us: replicas, eu: 1 } }, optionsOf());
      await cluster.settle();
      const nodes = cluster.simulated.members.map(({ name }) => name).filter((name) => name.startsWith('us'));
      const update = async (node: string): Promise<void> => {
        const read = await keysAt(cluster, node).get('carts', 'k', optionsOf());
        const next = Number(valuesOf(read)[0] ?? 0) + 1;
        const options = { in: 'carts', context: read.head.context, rejectsOverlap: 'region' } as const;
        if ((await codeOf(cluster.put(node, 'k', String(next), options))) === 'CONDITION_FAILED') return update(node);
        expect(Number(await cluster.get(node, 'k', { in: 'carts' }))).toBeGreaterThanOrEqual(next);
      };
      await Promise.all(Array.from({ length: 12 }, (_none, at) => update(nodes[at % nodes.length]!)));
      await cluster.settle();
      expect(await cluster.get('eu-1', 'k', { in: 'carts' })).toEqual(['12']);
    }),
  );

  it('is rejected after a delete or a merge, and not after a write of another region', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      // Keeps the tombstone from being removed.
      cluster.crash('ap-1');
      const after = async (between: () => Promise<unknown>) => {
        await cluster.put('us-1', 'k', '{}');
        const context = await contextAt(cluster, 'us-1');
        await between();
        await cluster.settle();
        return codeOf(cluster.put('us-1', 'k', '{"a":1}', { context, rejectsOverlap: 'region' }));
      };
      expect(await after(() => merge(cluster, 'us-1', { b: 1 }))).toBe('CONDITION_FAILED');
      expect(await after(() => merge(cluster, 'eu-1', { b: 2 }))).toBe('no error');
      expect(await after(() => cluster.put('eu-1', 'k', '{}'))).toBe('no error');
      expect(await after(() => keysAt(cluster, 'us-1').delete('default', 'k', undefined, optionsOf()))).toBe(
        'CONDITION_FAILED',
      );
      const replacedElsewhere = async () =>
        cluster.put('eu-1', 'k', '2', { context: (await cluster.put('us-1', 'k', '1')).head.context });
      expect(await after(replacedElsewhere)).toBe('CONDITION_FAILED');
      expect(await codeOf(cluster.put('us-1', 'k', '{}', { rejectsOverlap: 'region' }))).toBe('INVALID_PARAMETER');
    }));

  it.each([
    ['is absent', undefined, 'no error', '100'],
    ['was created again here', 'us-1', 'CONDITION_FAILED', '1'],
    ['was created again elsewhere', 'eu-1', 'CONDITION_FAILED', '1'],
  ])('of a value that has expired is rejected only if there is a new key: it %s', (_how, node, code, shown) =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const count = (at: string, by: number) =>
        keysAt(cluster, at).edit('default', 'k', { kind: 'increment', by, ttlMs: 2_000 }, optionsOf());
      await count('us-1', 100);
      const context = await contextAt(cluster, 'us-1');
      await cluster.time.sleep(3_000);
      if (node) await count(node, 1);
      await cluster.time.sleep(500);
      const value = { body: Buffer.from('100'), contentType: 'text/plain', ttlSeconds: null };
      expect(await codeOf(keysAt(cluster, 'us-1').put('default', 'k', value, context, optionsOf()))).toBe(code);
      expect(await cluster.get('us-1', 'k')).toEqual([shown]);
    }),
  );

  it.each([
    ['shortened', 1_000, 'CONDITION_FAILED'],
    ['prolonged', 600_000, 'CONDITION_FAILED'],
  ])('does not undo a TTL that its region has %s', (_how, ttlMs, code) =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const put = (context?: string) => {
        const value = { body: bytesOf({ user: 1 }), contentType: 'application/json', ttlSeconds: 60 };
        return keysAt(cluster, 'us-1').put(
          'default',
          'k',
          value,
          context,
          optionsOf({ rejectsOverlap: context ? 'region' : undefined }),
        );
      };
      await put();
      const context = await contextAt(cluster, 'us-1');
      await keysAt(cluster, 'us-1').edit('default', 'k', { kind: 'touch', ttlMs }, optionsOf());
      expect(await codeOf(put(context))).toBe(code);
      await cluster.time.sleep(ttlMs - 500);
      expect(await cluster.get('us-1', 'k')).toHaveLength(1);
      await cluster.time.sleep(1_000);
      expect(await cluster.get('us-1', 'k')).toEqual([]);
      expect(await codeOf(put(await contextAt(cluster, 'us-1')))).toBe('no error');
    }),
  );
});

it.each([0, 1])('replaces version %i of an object through any node of a region', async (rank) => {
  for (const node of ['us-1', 'us-2'])
    await onCluster({ us: 2, eu: 1 }, async (cluster) => {
      await cluster.put('us-1', 'k', '{}');
      await cluster.settle();
      await Promise.all([merge(cluster, 'us-1', { size: 'S' }), merge(cluster, 'eu-1', { size: 'L' })]);
      await cluster.settle();
      const read = await keysAt(cluster, node).get('default', 'k', optionsOf());
      await cluster.put(node, 'k', '{"size":"XL"}', { context: read.values[rank]?.context as string });
      expect(await cluster.get(node, 'k')).toEqual(['{"size":"XL"}', valuesOf(read)[1 - rank]]);
    });
});

it('ends a counter that is deleted between its first increment and its TTL, while another region counts on', () =>
  onCluster(THREE_REGIONS, async (cluster) => {
    const edit = (node: string, made: Edit) => keysAt(cluster, node).edit('default', 'k', made, optionsOf());
    await edit('us-1', { kind: 'increment', by: 1 });
    await cluster.settle();
    await Promise.all([
      edit('eu-1', { kind: 'increment', by: 2 }),
      keysAt(cluster, 'us-1').delete('default', 'k', undefined, optionsOf()),
    ]);
    expect(await codeOf(edit('us-1', { kind: 'touch', ttlMs: 60_000 }))).toBe('KEY_NOT_FOUND');
    await cluster.settle();
    expect(await cluster.get('ap-1', 'k')).toEqual(['2']);
    await cluster.time.sleep(60_000);
    expect(await cluster.get('ap-1', 'k')).toEqual([]);
  }));

it('rejects a delete that would take unseen increments of many counters', () =>
  onCluster({ us: 1 }, async (cluster) => {
    const names = Array.from({ length: CONTEXT_TALLIES_MAX + 1 }, (_none, at) => `page${at}`);
    await count(cluster, 'us-1', Object.fromEntries(names.map((name) => [name, 1])));
    const context = await contextAt(cluster, 'us-1');
    for (let left = 20; left > 0; left--) await count(cluster, 'us-1', { page0: 1 });
    await expect(keysAt(cluster, 'us-1').delete('default', 'k', context, optionsOf())).rejects.toMatchObject({
      code: 'CONDITION_FAILED',
      message: expect.stringContaining('too many counters'),
    });
    expect((await cluster.get('us-1', 'k'))[0]).toContain('"page0":21');
  }));

type Act = (cluster: TestCluster, node: string) => Promise<unknown>;
const putting: Act = (cluster, node) => cluster.put(node, 'k', `{"a":"${node}"}`);
const merging: Act = (cluster, node) => merge(cluster, node, { a: node });
const counting: Act = (cluster, node) => count(cluster, node, { n: 1 });

it.each<readonly [string, number, Act, Act]>([
  ['two puts', 1, putting, putting],
  ['two merges of a field', 1, merging, merging],
  ['a put and a merge of a field', 1, putting, merging],
  ['a put and an increment', 0, putting, counting],
  ['two increments', 0, counting, counting],
  [
    'a put with an old context and an increment',
    1,
    (cluster, node) => cluster.put(node, 'k', '{}', { context: '', rejectsOverlap: false }),
    counting,
  ],
])('counts %s as %i conflicts', (_name, conflicts, here, there) =>
  onCluster({ us: 1, eu: 1 }, async (cluster) => {
    await cluster.put('us-1', 'k', '{"a":0}');
    await cluster.settle();
    await Promise.all([here(cluster, 'us-1'), there(cluster, 'eu-1')]);
    await cluster.settle();
    await counting(cluster, 'eu-1');
    await cluster.settle();
    expect(cluster.node('us-1').metrics().conflicts).toBe(conflicts);
  }),
);

it('writes, imports and backs up causal metadata before the upgrade is finished too', () =>
  onCluster(
    { us: 1 },
    async (cluster) => {
      const { service } = cluster.node('us-1');
      const value = {
        store: 'far.abcd',
        sequence: 1,
        timeMs: 5,
        body: '',
        contentType: 'text/plain',
        expiresAtMs: null,
      };
      const imported = {
        namespace: 'default',
        key: 'far',
        vector: { 'far.abcd': 1 },
        siblings: [{ ...value, notes: 'AA==' }],
      };
      const observed = async () => {
        await cluster.put('us-1', 'k', '{}');
        await merge(cluster, 'us-1', { a: 1 });
        await service.backups.start({ target: 'file:///backups' }, optionsOf());
        await cluster.settle();
        return [
          hasCausalMetadata(
            decodeRecord(cluster.disk('us-1').durableRecord(recordKey(namespaceIdFor('default', 1), 'k'))!),
          ),
          Math.max(
            ...[...cluster.simulated.backups.objects].map(([name, bytes]) =>
              name.startsWith('stores/') ? bytes[0]! : 0,
            ),
          ),
          await codeOf(service.recordImport.importRecords([imported], optionsOf())),
        ];
      };
      expect(await observed()).toEqual([true, 5, 'no error']);
    },
    (cluster) => {
      cluster.member('us-1').protocol = PROTOCOL_VERSION_MIN;
    },
  ));
