import { expect, it, vi } from 'vitest';
import { manualClock, stub } from '../../node/store/context.testing.ts';
import { systemClock } from '../system/system-clock.ts';
import type { Connections } from './connections.ts';
import { Presence } from './presence.ts';
import type { PostgresReads } from './reads.ts';

const NOW_MS = 10_000_000;
const STAGING = {
  cluster: 'staging',
  node: 'us-1',
  fingerprint: 'own',
  clusterFingerprints: ['own'],
  takesOver: () => true,
};
const ROW = { cluster: 'shop', node: 'us-1', fingerprint: 'other', database: '7 db:5432/kv meridian', atMs: NOW_MS };

it.each([
  ['an idle node', { atMs: NOW_MS - 3_600_000 }, false, /node us-1 of the cluster shop.*DELETE FROM meridian.notes/],
  ['a running node with the same configuration', { fingerprint: 'own' }, true, /stop all its nodes first/],
  ['a running node with another URL', { database: 'pooler' }, true, /in use/],
  ['itself, before a crash and a rename', { fingerprint: 'own' }, false, /^starts$/],
  ['a node of the original of this copy', { database: 'original' }, false, /^starts$/],
  ['a node that crashed long ago', { atMs: 0 }, false, /^starts$/],
  ['a running node of its own cluster', { cluster: 'staging' }, true, /^starts$/],
])('a node finds the row of %s', async (_whom, changes, isRestored, outcome) => {
  let rows = [[JSON.stringify({ ...ROW, ...changes })]];
  const connections = {
    systemIdentifier: '7',
    settings: { host: 'db', port: 5432, database: 'kv', schema: 'meridian' },
    withPooledConnection: async () => {
      if (!isRestored) rows = [];
    },
  } as unknown as Connections;
  const reads = { run: async () => rows } as unknown as PostgresReads;
  const clock = {
    ...systemClock,
    wallMs: () => NOW_MS,
    timer: (_ms: number, fire: () => void) => systemClock.timer(0, fire),
  };
  const check = new Presence({ connections, reads, clock }, STAGING).rejectOtherClusters();
  expect(await check.then(() => 'starts', String)).toMatch(outcome);
});

it('a node starts at once in an unused database, and checks its row once a second', async () => {
  const [clock, withPooledConnection, run] = [manualClock(), vi.fn(), vi.fn(async (): Promise<number[][]> => [])];
  const connections = stub<Connections>({ settings: { host: 'db', schema: 'meridian' }, withPooledConnection });
  const presence = new Presence({ connections, reads: stub<PostgresReads>({ run }), clock }, STAGING);
  await presence.rejectOtherClusters();
  await presence.renewIfDue();
  expect(presence.renewIfDue()).toBeUndefined();
  clock.nowMs = 1_000;
  run.mockClear().mockResolvedValue([[1]]);
  await presence.renewIfDue();
  expect(run).toHaveBeenCalledOnce();
  expect(withPooledConnection, 'only the missing row is written').toHaveBeenCalledOnce();
});
