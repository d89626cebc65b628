import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { allChanges, put } from '../../../../test/conformance/store/moves.ts';
import { KeptLog } from '../../../../test/conformance/transport-networks.ts';
import { freeBasePort } from '../../../../test/support/free-ports.ts';
import { withStore } from '../adapters/leveldb/embedded-store.testing.ts';
import { systemClock } from '../adapters/system/system-clock.ts';
import { systemRandom } from '../adapters/system/system-random.ts';
import { StoreFullError } from '../ports/store.ts';
import { openStore } from './open-store.ts';
import { clusterWith, settingsWith } from './serve.testing.ts';

const SYSTEM = { clock: systemClock, random: systemRandom, log: new KeptLog() };

describe('the store of a node', () => {
  it('keeps the reserve that the settings name', async () => {
    const { nodeEntry } = clusterWith();
    await withStore(nodeEntry.store, allChanges);
    const { store } = await openStore(nodeEntry, false, { ...settingsWith(), diskReserveBytes: 2 ** 60 }, SYSTEM);
    onTestFinished(() => store.close());
    await expect(put(store, 'a', 'value')).rejects.toThrow(StoreFullError);
  });

  it('gives up corrupt files only if other stores have the data', async () => {
    const { nodeEntry } = clusterWith();
    await withStore(nodeEntry.store, allChanges);
    rmSync(join(nodeEntry.store, 'leveldb', 'commits-0.log'));
    await expect(openStore(nodeEntry, false, settingsWith(), SYSTEM)).rejects.toThrow('No other store has its data');
    await (await openStore(nodeEntry, true, settingsWith(), SYSTEM)).store.close();
    expect(SYSTEM.log.warnings().join()).toContain('store.salvaged');
  });

  it.each(['password_file', 'sslrootcert'])('is not opened if the %s of its cache is missing', async (parameter) => {
    const [{ nodeEntry }, address] = [clusterWith(), `127.0.0.1:${await freeBasePort(1)}`];
    const urls = {
      store: `postgres://app@${address}/shop`,
      cache: `rediss://${address}?${parameter}=${nodeEntry.store}`,
    };
    await expect(openStore({ ...nodeEntry, ...urls }, false, settingsWith(), SYSTEM)).rejects.toThrow(/cache.*ENOENT/);
  });
});
