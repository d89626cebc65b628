import { tmpdir } from 'node:os';
import { namespaceIdOf, type StoreId } from '@meridian/core/base/ids';
import { versionByClock } from '@meridian/core/cluster/definitions/namespace-changes';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { expect, it, vi } from 'vitest';
import { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import { listBackup } from '../../node/backup/listing.ts';
import { storedKey, stub } from '../../node/store/context.testing.ts';
import { BackupTargetError } from '../../ports/backup-target.ts';
import type { Warning } from '../contract/dependencies.ts';
import type { StoreCopy } from '../merge/store-copy.ts';
import { observerOf, range, writeSegment } from '../segments.testing.ts';
import { flagReplacedDisks } from './replaced-disks.ts';

const AT_MS = 1_767_225_600_000;
const ID = namespaceIdOf(storedKey('key'));
const written = (store: string, sequence: number, text: string) =>
  record([sibling(dot(store, sequence), 1, { body: Buffer.from(text) })]);
const LOSS = { stores: ['us'], namespaces: [ID], mark: versionByClock(AT_MS + 1) };
const USUAL = {
  id: 'us.new',
  store: 'us',
  hasSummary: true,
  claim: 0,
  losses: [] as (typeof LOSS)[],
  restored: undefined as Uint8Array | undefined,
  problem: undefined as 'LOCKED' | 'DENIED' | undefined,
};

/** The old disk of us has backed up its writes 1 to 3, of which the second is of a key. Returns the risks and warnings. */
async function reported(situation: Partial<typeof USUAL>): Promise<string> {
  const { id, store, hasSummary, claim, losses, restored, problem } = { ...USUAL, ...situation };
  const [backup, warnings, flagRisk] = [new SimulatedTarget(), [] as Warning[], vi.fn()];
  const name = { store: 'us.old' as StoreId, atMs: AT_MS, ...range(0, 3) };
  await writeSegment(backup, name, { key: written('us.old', 2, 'lost') });
  const { segments } = await listBackup(backup);
  if (problem) backup.decode = () => Promise.reject(new BackupTargetError(problem, problem));
  const summary = hasSummary ? { claims: { 'us.old': claim }, losses } : undefined;
  const copy = { point: { id, store }, summary } as unknown as StoreCopy;
  const observer = observerOf(warnings);
  await flagReplacedDisks(
    { backup, segments, observer, incompleteStores: new Set(), keyFilter: () => true, scratchDirectory: tmpdir() },
    stub({
      atMs: AT_MS,
      copies: [copy],
      flagRisk,
      namespaces: async () => [{ id: ID, definition: { mode: 'eventual' } }],
      replicaMap: async () => ({ replicasOf: () => new Map([[copy, 1]]) }),
      table: { get: async (keys) => keys.map(() => restored) },
      risks: { markWritesOmitted: () => {} },
    }),
  );
  return [...flagRisk.mock.calls.map(([reason]) => reason), ...warnings.map(({ kind }) => kind)].join();
}

it.each<[string, Partial<typeof USUAL>]>([
  ['no other store has it', {}],
  ['it has replaced the restored value', { restored: encodeRecord(written('us.old', 1, 'older')) }],
  [
    'the reported losses are of another store, time or namespace',
    { losses: [{ stores: ['eu'] }, { mark: 1 }, { namespaces: [] }].map((other) => ({ ...LOSS, ...other })) },
  ],
])('reports a write of a replaced disk if %s', async (_when, situation) => {
  expect(await reported(situation)).toBe('replaced-disk');
});

it.each<[string, Partial<typeof USUAL>]>([
  ['the disk is still in use', { id: 'us.old' }],
  ['its store is not restored', { id: 'eu.a', store: 'eu' }],
  ['a copy has no summary', { hasSummary: false }],
  ['the new disk has merged it', { claim: 2 }],
  ['an earlier restore has written its value again', { restored: encodeRecord(written('us.new', 1, 'lost')) }],
  ['the cluster has reported the loss', { losses: [LOSS] }],
])('does not report a write of an old disk if %s', async (_when, situation) => {
  expect(await reported(situation)).toBe('');
});

it('only warns if the copy of a replaced disk needs another key, and fails on other errors', async () => {
  expect(await reported({ problem: 'LOCKED' })).toBe('disk-locked');
  expect(await reported({ problem: 'LOCKED', claim: 3 }), 'a copy that is not needed').toBe('');
  await expect(reported({ problem: 'DENIED' })).rejects.toThrow('DENIED');
});
