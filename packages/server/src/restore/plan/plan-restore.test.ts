import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { StoreId } from '@meridian/core/base/ids';
import { ACCESS_DEFINITION_NAME } from '@meridian/core/cluster/definitions/access-definition';
import { IDEMPOTENCY_RECORD_PREFIX } from '@meridian/core/consensus/transactions/idempotency-records';
import { parseSegmentName } from '@meridian/core/protocol/backup-names';
import { describe, expect, it, onTestFinished } from 'vitest';
import { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import { writeChainSettings } from '../../node/backup/copy-sidecars.ts';
import type { BackupRow } from '../../node/backup/segment.ts';
import { stub } from '../../node/store/context.testing.ts';
import type { RestoreCluster, Warning } from '../contract/dependencies.ts';
import { catalogRow, keyRow, layoutRow, namespaceRow, observerOf, writeSegment } from '../segments.testing.ts';
import { planRestore } from './plan-restore.ts';
import type { PlanContext, WantedRestore } from './restore-plan.ts';

const AT_MS = Date.UTC(2026, 0, 2);
const cluster = stub<RestoreCluster>({
  namespaceNames: async () => [],
  settingsOf: async (name) => (name === 'default' ? { placement: 'all' } : undefined),
  roleNames: async () => ['admin'],
  regions: async () =>
    new Map([
      ['us', 1],
      ['eu', 2],
    ]),
  unreachable: async () => [],
});

/** Plans a restore from a copy of us-1 in a target of `region`, and checks that no data is left in the scratch directory. */
async function planOf(
  rows: readonly BackupRow[],
  wanted: WantedRestore,
  { region, allowsMissing, ...context }: Partial<PlanContext> & { region?: string; allowsMissing?: boolean } = {},
) {
  const backup = new SimulatedTarget();
  const name = await writeSegment(backup, { store: 'us-1.a' as StoreId, atMs: AT_MS }, {}, rows);
  await writeChainSettings(backup, parseSegmentName(name)!, { region });
  const scratchDirectory = mkdtempSync(join(tmpdir(), 'meridian-plan-'));
  onTestFinished(() => rmSync(scratchDirectory, { recursive: true }));
  const warnings: Warning[] = [];
  try {
    const plan = await planRestore({ backup, nowMs: AT_MS, scratchDirectory, allowsMissing }, wanted, {
      cluster,
      observer: observerOf(warnings),
      ...context,
    });
    await plan.rows.close();
    return { ...plan, warnings };
  } finally {
    expect(readdirSync(scratchDirectory)).toEqual([]);
  }
}

describe('the plan of a restore', () => {
  const PRIVATE = namespaceRow('private', { placement: { eu: 1 } });
  const accessRow = (...tokens: object[]) =>
    catalogRow(ACCESS_DEFINITION_NAME, { roles: [{ name: 'shop', grants: [] }], tokens });

  it.each([
    [undefined, { placement: { eu: 1 }, newRegions: [] }],
    [
      { us: 1, eu: 2 },
      { placement: { us: 1, eu: 2 }, newRegions: ['us'] },
    ],
  ])('keeps a namespace in its regions unless another placement is asked for: %j', async (placement, planned) => {
    expect(
      (await planOf([PRIVATE], { kind: 'namespace', namespace: 'private' }, { placement })).namespaces,
    ).toMatchObject([planned]);
  });

  it.each<[WantedRestore, object[]]>([
    [{ kind: 'namespace', namespace: 'private' }, [{ setting: 'quotaBytes', from: 5, to: null }]],
    [{ kind: 'copy', namespace: 'private', prefix: '', as: 'new' }, []],
  ])('keeps the present placement, and lists what else changes: %j', async (wanted, changes) => {
    const settingsOf = async (name: string) =>
      name === 'private' ? { placement: { us: 1 }, quotaBytes: 5 } : undefined;
    expect((await planOf([PRIVATE], wanted, { cluster: { ...cluster, settingsOf } })).namespaces).toMatchObject([
      { placement: { us: 1 }, keepsPlacement: true, newRegions: [], changes },
    ]);
  });

  it.each([
    ['all', { eu: 1 }],
    [{ us: 1 }, { us: 1 }],
  ] as const)('of everything takes `default` to no further region: from %j to %j', async (present, placement) => {
    const context = { cluster: { ...cluster, settingsOf: async () => ({ placement: present }) } };
    const rows = [namespaceRow('default', { placement: { eu: 1 } })];
    expect((await planOf(rows, { kind: 'all' }, context)).namespaces).toMatchObject([{ placement }]);
  });

  it('has the placement to which a namespace was moved', async () => {
    const running = { phase: 'stable', after: [], placements: { before: {}, after: { 'default.1': { eu: 2 } } } };
    const { namespaces } = await planOf(
      [catalogRow('_layout', { regions: [], retired: [], running })],
      { kind: 'all' },
      { allowsMissing: true },
    );
    expect(namespaces).toMatchObject([{ placement: { eu: 2 } }]);
  });

  it('leaves out namespaces that were dropped, and those that the target never got', async () => {
    expect(
      await planOf([PRIVATE, namespaceRow('gone', { isDropped: true })], { kind: 'all' }, { region: 'us' }),
    ).toMatchObject({
      namespaces: [{ into: 'default' }],
      skipped: [{ reason: 'never-held', namespace: 'private' }],
    });
  });

  it('says which namespaces lack keys because a store was never copied', async () => {
    const { namespaces } = await planOf(
      [PRIVATE, layoutRow({ us: 1, eu: 1 })],
      { kind: 'all' },
      { allowsMissing: true },
    );
    expect(namespaces).toMatchObject([
      { into: 'default', hasEveryKey: true },
      { into: 'private', hasEveryKey: false },
    ]);
  });

  it.each<[WantedRestore, number]>([
    [{ kind: 'copy', namespace: 'default', prefix: 'a', as: 'new' }, 2],
    [{ kind: 'keys', namespace: 'default', prefix: 'a', replace: true }, 1],
  ])('takes the records of transactions only into a new namespace: %j', async (wanted, keys) => {
    const rows = ['a', 'b', `${IDEMPOTENCY_RECORD_PREFIX}1`].map((key) => keyRow('default', key));
    expect((await planOf(rows, wanted)).namespaces).toMatchObject([{ keys }]);
  });

  it('has only the tokens that have not expired', async () => {
    const tokens = [AT_MS, AT_MS + 1, null].map((expiresAtMs) => ({
      name: 'app',
      roles: ['admin', 'shop'],
      expiresAtMs,
    }));
    expect(await planOf([accessRow(...tokens)], { kind: 'none' }, { withAccess: true })).toMatchObject({
      namespaces: [],
      access: { tokens: tokens.slice(1) },
    });
  });

  it('rejects a token whose role is nowhere, if tokens are wanted', async () => {
    const rows = [accessRow({ name: 'app', roles: ['former'], expiresAtMs: null })];
    await expect(planOf(rows, { kind: 'all' }, { withAccess: true })).rejects.toMatchObject({
      rejection: { kind: 'no-such-role', role: 'former' },
    });
    expect(await planOf(rows, { kind: 'all' })).toMatchObject({ withAccess: false });
  });
});
