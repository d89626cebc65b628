import type { Backup, BackupTarget } from '../../ports/backup-target.ts';

/*
 * A backup location holds the backup of one cluster. If that cluster is lost, the cluster restored from the backup may
 * continue in the same location. Its store ids and namespace ids differ, so it gets its own directory, `clusters/2/`,
 * which is a complete backup location in itself. The next cluster gets number 3. The first cluster uses the root.
 */

const FIRST_CLUSTER = 1;
const LATER_CLUSTERS = 'clusters/';

/** Parses an object's name: `clusters/2/stores/...` gives 2. `undefined` for objects of no later cluster. */
export function parseClusterNumber(name: string): number | undefined {
  const number = /^clusters\/([1-9]\d*)\/(?:stores\/|meridian-backup\.json$)/.exec(name)?.[1];
  return number === undefined ? undefined : Number(number);
}

/** The numbers of the clusters that may have objects in this location, latest first. The first cluster is always included. */
export async function listClusterNumbers(location: BackupTarget): Promise<readonly number[]> {
  const numbers = new Set([FIRST_CLUSTER]);
  for await (const { name } of location.list(LATER_CLUSTERS)) numbers.add(parseClusterNumber(name) ?? FIRST_CLUSTER);
  return [...numbers].sort((a, b) => b - a);
}

/** The part of a backup location that belongs to the cluster with this number. */
export function targetOfCluster(location: BackupTarget, number: number): BackupTarget {
  if (number === FIRST_CLUSTER) return location;
  const directory = `${LATER_CLUSTERS}${number}/`;
  return {
    write: (name, bytes) => location.write(directory + name, bytes),
    read: (name) => location.read(directory + name),
    has: (name) => location.has(directory + name),
    remove: (name) => location.remove(directory + name),
    async *list(prefix) {
      for await (const { name, bytes } of location.list(directory + prefix))
        yield { name: name.slice(directory.length), bytes };
    },
  };
}

export function backupOfCluster(backup: Backup, number: number): Backup {
  return {
    target: targetOfCluster(backup.target, number),
    encode: (segment) => backup.encode(segment),
    decode: (name, stored) => backup.decode(name, stored),
  };
}
