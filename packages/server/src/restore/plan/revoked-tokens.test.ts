import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { StoreId } from '@meridian/core/base/ids';
import { ACCESS_DEFINITION_NAME } from '@meridian/core/cluster/definitions/access-definition';
import { expect, it, onTestFinished } from 'vitest';
import { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import { backupOfCluster } from '../../node/backup/cluster-directories.ts';
import type { Backup } from '../../ports/backup-target.ts';
import type { BackupSource } from '../read/read-backup.ts';
import { catalogRow, observerOf, range, writeSegment } from '../segments.testing.ts';
import { planRestore } from './plan-restore.ts';

const [FIRST_MS, SECOND_MS] = [Date.UTC(2026, 0, 2), Date.UTC(2026, 0, 3)];

function accessRow(ids: readonly string[], revoked?: readonly string[]) {
  const tokens = ids.map((id) => ({ id, name: id, roles: [], expiresAtMs: null }));
  return catalogRow(ACCESS_DEFINITION_NAME, { roles: [], tokens, revoked });
}

async function backupWithTwoTokens(): Promise<Backup> {
  const backup = new SimulatedTarget();
  await writeSegment(backup, { atMs: FIRST_MS }, {}, [accessRow(['shop', 'leaked'])]);
  return backup;
}

async function tokensOf(backup: Backup, options: Partial<BackupSource>) {
  const scratchDirectory = mkdtempSync(join(tmpdir(), 'meridian-plan-'));
  onTestFinished(() => rmSync(scratchDirectory, { recursive: true }));
  const source = { backup, nowMs: SECOND_MS, scratchDirectory, ...options };
  const context = { cluster: undefined, observer: observerOf(), withAccess: true };
  const { rows, access, revokedTokens } = await planRestore(source, { kind: 'none' }, context);
  await rows.close();
  return { restored: access.tokens.map(({ name }) => name), revokedTokens };
}

it('restores only the tokens that the newest restore point has too', async () => {
  const backup = await backupWithTwoTokens();
  await writeSegment(backup, { atMs: SECOND_MS }, {}, [accessRow(['shop', 'new'])]);
  expect(await tokensOf(backup, { atMs: FIRST_MS })).toEqual({ restored: ['shop'], revokedTokens: ['leaked'] });
});

it('leaves out a token that a later cluster has revoked, but not one that it never had', async () => {
  const backup = await backupWithTwoTokens();
  const segment = { atMs: SECOND_MS, store: 'us.later' as StoreId };
  await writeSegment(backupOfCluster(backup, 2), segment, {}, [accessRow([], ['leaked'])]);
  for (const options of [{ atMs: FIRST_MS }, { clusterNumber: 1 }])
    expect(await tokensOf(backup, options)).toEqual({ restored: ['shop'], revokedTokens: ['leaked'] });
});

it('restores no token if the newest restore point may lack a revocation, unless that is accepted', async () => {
  const backup = await backupWithTwoTokens();
  await writeSegment(backup, { atMs: SECOND_MS, copy: FIRST_MS, ...range(2, 3) });
  const atMs = FIRST_MS + 1;
  await expect(tokensOf(backup, { atMs })).rejects.toMatchObject({ rejection: { kind: 'access-in-doubt' } });
  expect((await tokensOf(backup, { atMs, allowsMissing: true })).restored).toEqual(['shop', 'leaked']);
});
