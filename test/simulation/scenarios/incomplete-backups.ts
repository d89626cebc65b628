// A store silently loses rows, and then writes a full copy.

import { deepStrictEqual, doesNotMatch, match } from 'node:assert';
import { corruptionSidecarName, findIncompleteStores, namesToPrune } from '@meridian/server/node/backup/copy-sidecars';
import { listBackup } from '@meridian/server/node/backup/listing';
import { optionsOf } from '@meridian/server/node/cluster.testing';
import { restoredBy } from '../backups/advised-operator.ts';
import { Machines } from '../backups/machines.ts';
import { inVirtualTime, wallMsOf } from '../backups/simulated-restore.ts';

const KEPT = { order: 'kept' };

/** The first store loses its rows. It has removed a later tombstone before, so that its copy could pass for a witness. */
async function withLostRows(): Promise<{ machines: Machines; beforeMs: number }> {
  const machines = new Machines({
    regions: [
      ['us-east', 1],
      ['eu-central', 1],
    ],
    isContinuous: true,
  });
  const { cluster } = machines;
  [cluster.removeEveryMs, cluster.tombstonesKeptMs] = [500, 1_500];
  await machines.start();
  const { namespaces, keyValues } = machines.service;
  const value = { body: Buffer.from('kept'), contentType: 'text/plain', ttlSeconds: null };
  await inVirtualTime(cluster, namespaces.put('single', { placement: { 'us-east': 1 } }, optionsOf()));
  await inVirtualTime(cluster, keyValues.put('single', 'order', value, undefined, optionsOf()));
  await machines.save('order', 'kept');
  await machines.save('deleted', 'gone');
  await inVirtualTime(cluster, keyValues.delete('default', 'deleted', undefined, optionsOf()));
  await machines.wait(10_000);
  const beforeMs = wallMsOf(cluster) - 1;
  cluster.crash(cluster.members[0]!);
  cluster.members[0]!.disk.loseRows((key) => key.endsWith('order'));
  for (const segment of (await listBackup(cluster.backups, 'stores/us-')).segments)
    cluster.backups.objects.set(corruptionSidecarName(segment), Buffer.from(''));
  await machines.start();
  return { machines, beforeMs };
}

async function refill(machines: Machines): Promise<void> {
  const { cluster, service } = machines;
  await inVirtualTime(cluster, service.refills.start(cluster.members[0]!.storeName, optionsOf()));
  await machines.wait(15_000);
}

export async function lostRowsAreRestoredFromOtherStores(): Promise<void> {
  const { machines } = await withLostRows();
  const { cluster } = machines;
  const ensureKept = async (atMs?: number): Promise<void> => {
    const { values, notes } = await restoredBy(machines.restore({ atMs }));
    deepStrictEqual(values, KEPT);
    match(notes, /us-east\S* has lost rows/);
    doesNotMatch(notes, /may be missing/);
  };
  const reported = async () => [...findIncompleteStores(await listBackup(cluster.backups))];
  const undetectedAtMs = wallMsOf(cluster);
  deepStrictEqual(await reported(), []);
  await ensureKept();
  await inVirtualTime(cluster, machines.service.storeComparison.compareRegions(undefined, undefined, optionsOf()));
  await machines.wait();
  deepStrictEqual(await reported(), [cluster.members[0]!.process!.store.id]);
  await ensureKept();
  await refill(machines);
  await ensureKept(undetectedAtMs);
  const refilledAlone = machines.restore({ withoutStores: [cluster.members[1]!.storeName] });
  deepStrictEqual(await restoredBy(refilledAlone), { values: KEPT, notes: '' });
  match(namesToPrune(await listBackup(cluster.backups), wallMsOf(cluster)).join(), /incomplete/);
}

export async function restoreWarnsOfRowsWithoutReplica(): Promise<void> {
  const { machines, beforeMs } = await withLostRows();
  await refill(machines);
  const single = (atMs?: number) =>
    restoredBy({ ...machines.restore({ atMs }), wanted: { kind: 'namespace', namespace: 'single' } });
  match((await single()).notes, /Keys of single may be missing.*--at/);
  deepStrictEqual((await single(beforeMs)).values, KEPT);
}
