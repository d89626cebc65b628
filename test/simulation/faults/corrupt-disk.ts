import { compareKeys, type RecordKey } from '@meridian/core/base/ids';
import { type KeySpan, SALVAGE_METADATA, type Salvage } from '@meridian/server/ports/store';
import { type Member, ownDisk } from '../cluster/member.ts';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { type SimulatedDisk, SimulatedStore } from '../ports/simulated-store.ts';
import { ProcessClock } from '../ports/virtual-time.ts';

export const CORRUPT_FILE = '000017.ldb';

/**
 * Ends a node, and leaves it a salvaged store that has lost the keys in `lost`. Where an `older` state of the disk has a row of such a key, the
 * store gets that one, as when the corrupt block had hidden an older one.
 */
export async function damageDisk(
  cluster: SimulatedCluster,
  member: Member,
  lost: KeySpan,
  older?: SimulatedDisk,
): Promise<void> {
  cluster.crash(member);
  const disk = ownDisk(member).copy();
  const isLost = (key: RecordKey) => compareKeys(lost.from, key) <= 0 && compareKeys(key, lost.to) < 0;
  const keys = [...new Set([...disk.durableKeys(), ...(older?.durableKeys() ?? [])])].filter(isLost);
  const writes = keys.map((key) => ({ key, record: older?.durableRecord(key) ?? null }));
  const salvage: Salvage = { stage: 'salvaged', files: [CORRUPT_FILE], lost: [lost] };
  const metadataEntries = new Map([[SALVAGE_METADATA, JSON.stringify(salvage)]]);
  const clock = new ProcessClock(cluster.time, 0);
  const random = new SeededRandom(Math.floor(cluster.time.nowMs));
  const store = new SimulatedStore({ disk, storeName: member.storeName, clock, random });
  await store.renewId();
  await store.forgetPositions();
  await store.update(keys, () => ({ writes, metadataEntries, result: undefined }));
  await store.close();
  member.disk = disk;
}
