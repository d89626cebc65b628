// @module-tag ci

import { systemClock } from '@meridian/server/adapters/system/system-clock';
import { parseClusterFile } from '@meridian/server/config/cluster-file';
import { buildDatabaseUser } from '@meridian/server/serve/database-user';
import { openStore } from '@meridian/server/serve/open-store';
import { expect, it, onTestFinished } from 'vitest';
import { SILENT_LOG, stub } from '../../packages/server/src/node/store/context.testing.ts';
import { PostgresServer } from '../support/postgres/postgres.ts';
import { systemRandom } from '../support/system-random.ts';

it('opens a database under another cluster name only after its node has stopped', async () => {
  const server = await PostgresServer.start();
  onTestFinished(() => server.remove());
  const open = async (cluster: string, secret: number) => {
    const nodes = [{ name: 'us-1', http: '127.0.0.1:8001', peer: '127.0.0.1:9001', store: server.url('postgres') }];
    const regions = [{ name: 'us', latitude: 0, longitude: 0, nodes }];
    const file = parseClusterFile('cluster.yaml', JSON.stringify({ cluster, secretFile: 'secret', regions }));
    const node = file.regions[0]!.nodes[0]!;
    const system = { clock: systemClock, random: systemRandom, log: SILENT_LOG };
    const { store } = await openStore(node, false, stub({}), {
      ...system,
      databaseUser: buildDatabaseUser(file, node, [Uint8Array.of(secret)], 'shop'),
    });
    onTestFinished(() => store.close());
    return store;
  };
  const running = await open('shop', 1);
  await running.setMetadataEntry('cluster', 'shop');
  await expect(open('staging', 2)).rejects.toThrow(/in use by node us-1 of the cluster shop.*DELETE/);
  await expect(open('staging', 1)).rejects.toThrow(/in use.*stop all its nodes/);
  await running.close();
  expect((await open('staging', 2)).id).toBe(running.id);
});
