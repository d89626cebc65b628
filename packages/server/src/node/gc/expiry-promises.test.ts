import { namespaceIdOf } from '@meridian/core/base/ids';
import { CATALOG_NAMESPACE } from '@meridian/core/cluster/definitions/namespace-definition';
import { statusWith } from '@meridian/core/cluster/node-status.testing';
import { describe, expect, it, vi } from 'vitest';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { changePings } from '../heartbeat/ping.testing.ts';
import { SILENT_LOG, stub } from '../store/context.testing.ts';
import { onStore } from '../store/store.testing.ts';
import { ExpiryPromises } from './expiry-promises.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const NODES = ['us-1', 'eu-1', 'ap-1'];

function put(cluster: TestCluster, node: string, key: string, ttlSeconds: number) {
  const value = { body: new TextEncoder().encode('1'), contentType: 'application/json', ttlSeconds };
  return cluster.node(node).service.keyValues.put('default', key, value, undefined, optionsOf());
}

async function touch(cluster: TestCluster, node: string, key: string, ttlMs: number) {
  const { keyValues } = cluster.node(node).service;
  const code = await codeOf(keyValues.edit('default', key, { kind: 'touch', ttlMs }, optionsOf()));
  expect(['no error', 'KEY_NOT_FOUND']).toContain(code);
  return code === 'no error';
}

const shown = (cluster: TestCluster, key: string) => Promise.all(NODES.map((node) => cluster.get(node, key)));

const holding = (cluster: TestCluster, key: string) =>
  NODES.filter((node) =>
    [...cluster.disk(node).durableKeys()].some(
      (held) => namespaceIdOf(held) !== CATALOG_NAMESPACE && held.endsWith(`\0${key}`),
    ),
  );

function cutOff(cluster: TestCluster, node: string) {
  for (const other of NODES) if (other !== node) cluster.split(node, other);
}

function setClocks(cluster: TestCluster, offsetMs: number) {
  for (const node of NODES) cluster.simulated.jumpClock(cluster.member(node), offsetMs);
}

/** Restarts a node so that it removes nothing itself. It still follows the promises of the others. */
async function stopRemovingAt(cluster: TestCluster, node: string) {
  cluster.crash(node);
  cluster.simulated.removeEveryMs = 24 * HOUR_MS;
  await cluster.start(node);
  await cluster.settle();
}

async function restartAloneWithSlowClock(cluster: TestCluster, node: string) {
  cutOff(cluster, node);
  cluster.crash(node);
  cluster.simulated.jumpClock(cluster.member(node), -HOUR_MS);
  await cluster.start(node);
  await cluster.settle();
  // A store that reaches no other takes a new id with its first write.
  await cluster.put(node, 'first', 'x');
}

describe('a value that a cut-off region prolongs while it expires elsewhere', () => {
  it('is alive everywhere after the network partition, and a delete in any region ends it', { tags: 'ci' }, () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await put(cluster, 'us-1', 'session', 5);
      await cluster.time.sleep(2_000);
      cutOff(cluster, 'ap-1');
      expect(await touch(cluster, 'ap-1', 'session', HOUR_MS)).toBe(true);
      await cluster.time.sleep(MINUTE_MS);
      expect(await shown(cluster, 'session')).toEqual([[], [], ['1']]);
      expect(cluster.node('us-1').metrics().removal.waitingFor).toMatchObject([{ store: 'ap-1', keys: 1 }]);
      cluster.heal();
      await cluster.settle();
      expect(await shown(cluster, 'session')).toEqual([['1'], ['1'], ['1']]);
      await cluster.node('us-1').service.keyValues.delete('default', 'session', undefined, optionsOf());
      await cluster.settle();
      expect(await shown(cluster, 'session')).toEqual([[], [], []]);
    }),
  );

  it('stays deleted if another region deleted it after it had expired there', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await put(cluster, 'us-1', 'session', 5);
      await cluster.time.sleep(2_000);
      cutOff(cluster, 'ap-1');
      await touch(cluster, 'ap-1', 'session', HOUR_MS);
      await cluster.time.sleep(MINUTE_MS);
      await cluster.node('us-1').service.keyValues.delete('default', 'session', undefined, optionsOf());
      cluster.heal();
      await cluster.settle();
      expect(await shown(cluster, 'session')).toEqual([[], [], []]);
    }));
});

describe('the promise not to prolong expired values', () => {
  it('binds a store after a restart with a clock that was set back', { tags: 'ci' }, () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await stopRemovingAt(cluster, 'ap-1');
      await put(cluster, 'us-1', 'session', 5);
      await cluster.time.sleep(MINUTE_MS);
      expect(holding(cluster, 'session')).toEqual(['ap-1']);
      await restartAloneWithSlowClock(cluster, 'ap-1');
      expect(await touch(cluster, 'ap-1', 'session', 2 * HOUR_MS)).toBe(false);
    }),
  );

  it('rejects an update of a value that shows again after the clock was set back, instead of repeating it', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await stopRemovingAt(cluster, 'ap-1');
      await put(cluster, 'us-1', 'session', 5);
      await cluster.time.sleep(MINUTE_MS);
      await restartAloneWithSlowClock(cluster, 'ap-1');
      const decide = vi.fn(() => ({ result: null, edits: [{ kind: 'increment', by: 1 } as const] }));
      const updated = cluster.node('ap-1').service.keyValues.update('default', 'session', { decide }, optionsOf());
      await expect(updated).rejects.toThrow('A clock was set back');
      expect(decide).toHaveBeenCalledOnce();
    }));

  it('is taken over by a new disk', { tags: 'ci' }, () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await stopRemovingAt(cluster, 'ap-1');
      await stopRemovingAt(cluster, 'eu-1');
      await put(cluster, 'us-1', 'session', 5);
      await cluster.time.sleep(MINUTE_MS);
      cluster.wipe('ap-1');
      // The new disk reads eu-1 first, which still has the record.
      cluster.passes = (from, _to, { kind }) =>
        from !== 'us-1' || kind !== 'replicationBatch' || holding(cluster, 'session').includes('ap-1');
      await cluster.start('ap-1');
      while (!cluster.node('ap-1').metrics().isFilled) await cluster.time.sleep(1);
      await restartAloneWithSlowClock(cluster, 'ap-1');
      expect(holding(cluster, 'session')).toContain('ap-1');
      expect(await touch(cluster, 'ap-1', 'session', 2 * HOUR_MS)).toBe(false);
    }),
  );

  it('does not end new values after all clocks were ahead', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await stopRemovingAt(cluster, 'ap-1');
      await put(cluster, 'us-1', 'old', 600);
      setClocks(cluster, HOUR_MS);
      await cluster.time.sleep(MINUTE_MS);
      expect(holding(cluster, 'old')).toEqual(['ap-1']);
      setClocks(cluster, 0);
      await cluster.settle();
      await put(cluster, 'ap-1', 'new', 30);
      expect(await touch(cluster, 'ap-1', 'new', 40_000)).toBe(true);
      expect(await touch(cluster, 'ap-1', 'new', 50_000)).toBe(true);
      expect(await touch(cluster, 'ap-1', 'old', HOUR_MS)).toBe(false);
      await cluster.time.sleep(45_000);
      expect(await shown(cluster, 'new')).toEqual([['1'], ['1'], ['1']]);
      await cluster.time.sleep(MINUTE_MS);
      expect(holding(cluster, 'new')).toEqual(['ap-1']);
    }));

  it('is not assumed of a node that gives none', { tags: 'ci' }, () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await stopRemovingAt(cluster, 'ap-1');
      changePings(cluster, 'ap-1', () => ({ expiryPromiseMs: undefined }));
      await put(cluster, 'us-1', 'session', 5);
      await cluster.time.sleep(2 * MINUTE_MS);
      expect(holding(cluster, 'session')).toEqual(NODES);
    }),
  );

  it('costs an idle cluster no writes', { tags: 'ci' }, () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await put(cluster, 'us-1', 'session', 5);
      await cluster.time.sleep(MINUTE_MS);
      const notes = () => NODES.map((node) => cluster.member(node).process?.store.metadataEntry('expiry-promise'));
      const before = notes();
      expect(before).not.toContain(undefined);
      await cluster.time.sleep(MINUTE_MS);
      expect(notes()).toEqual(before);
    }),
  );

  it('lets full disks remove expired values, but not one whose touch they could not merge', { tags: 'ci' }, () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      for (const key of ['idle', 'used']) await put(cluster, 'us-1', key, 20);
      await cluster.settle();
      // Each store takes a write that the others cannot merge any more.
      cutOff(cluster, 'ap-1');
      cluster.split('us-1', 'eu-1');
      for (const node of NODES) await cluster.put(node, `last of ${node}`, 'x');
      await touch(cluster, 'ap-1', 'used', HOUR_MS);
      for (const node of NODES) cluster.disk(node).isFull = true;
      cluster.heal();
      await cluster.time.sleep(2 * MINUTE_MS);
      expect(holding(cluster, 'idle')).toEqual([]);
      expect(holding(cluster, 'used')).toEqual(NODES);
      for (const node of NODES) cluster.disk(node).isFull = false;
      await cluster.settle();
      expect(await shown(cluster, 'used')).toEqual([['1'], ['1'], ['1']]);
    }),
  );
});

describe('a store whose peer has promised more', () => {
  const WELL = { nowMs: 60_000, knowsMajorityOfClocks: true, isBootstrapped: true, isUpToDate: true };

  it.each<[string, Partial<typeof WELL>, number]>([
    ['promises as much', {}, 9_000],
    ['promises nothing that a slower clock may still show', { nowMs: 10_000 }, 7_000],
    ['waits until the time of the cluster is known', { knowsMajorityOfClocks: false }, 0],
    ['waits until it is bootstrapped', { isBootstrapped: false }, 0],
    ['waits until it knows that it has lost no writes', { isUpToDate: false }, 0],
  ])('%s', (_name, given, pastMs) =>
    onStore(async ({ store, clock, time }) => {
      const { nowMs, knowsMajorityOfClocks, isBootstrapped, isUpToDate } = { ...WELL, ...given };
      const promises = new ExpiryPromises(
        stub({
          store,
          clock,
          log: SILENT_LOG,
          clusterClock: { knowsMajorityOfClocks, wallMs: () => nowMs },
          status: statusWith(() => ({ isBootstrapped, isVerified: isUpToDate })),
          peers: { all: () => [{ expiryPromiseMs: 9_000 }].values() },
        }),
      );
      promises.job.onTick();
      await time.sleep(1_000);
      expect(promises.promisedPastMs).toBe(pastMs);
    }),
  );
});
