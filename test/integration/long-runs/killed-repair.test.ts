// @module-tag release/storage

import { cp, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { ACKNOWLEDGED, expectRepaired, unpackAffectedStores } from '../../engine/affected-store.ts';
import { StoreProcess } from '../../support/disks/store-process.ts';
import { requireSystemPackage } from '../../support/system-packages.ts';

it('a store of release 0.5.0 is repaired, although a start was killed at any of its syncs', async () => {
  requireSystemPackage('strace');
  const directory = await mkdtemp(join(tmpdir(), 'meridian-repair-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  unpackAffectedStores(directory);
  let syncs = 0;
  for (let isKilled = true; isKilled;) {
    const path = join(directory, String(++syncs));
    await cp(join(directory, 'affected'), path, { recursive: true });
    const inject = `inject=fdatasync:signal=KILL:when=${syncs}`;
    const started = new StoreProcess({ path, under: ['strace', '-f', '-qq', '-o', '/dev/null', '-e', inject] });
    isKilled = (await started.opened.catch(() => 'killed')) === 'killed';
    await started.kill();
    await expectRepaired(path, ACKNOWLEDGED);
  }
  expect(syncs).toBeGreaterThan(6);
});
