import { expect, it } from 'vitest';
import type { BackupTarget } from '../../ports/backup-target.ts';
import { listClusterNumbers, targetOfCluster } from './cluster-directories.ts';

function placeWith(names: Set<string>): BackupTarget {
  return {
    write: async (name) => void names.add(name),
    read: async (name) => Buffer.from(name),
    has: async (name) => names.has(name),
    remove: async (name) => void names.delete(name),
    async *list(prefix) {
      for (const name of names) if (name.startsWith(prefix)) yield { name, bytes: 0 };
    },
  };
}

it('finds the clusters of a place, the latest first, and ignores other objects', async () => {
  const names = ['2/stores/a', '10/meridian-backup.json', '11/notes.txt', '012/stores/a'].map(
    (name) => `clusters/${name}`,
  );
  expect(await listClusterNumbers(placeWith(new Set(names)))).toEqual([10, 2, 1]);
  expect(await listClusterNumbers(placeWith(new Set()))).toEqual([1]);
});

it('keeps a later cluster away from the objects of the first', async () => {
  const names = new Set(['stores/a']);
  const later = targetOfCluster(placeWith(names), 2);
  expect(await later.has('stores/a')).toBe(false);
  await later.write('stores/a', Uint8Array.of());
  expect(await later.read('stores/a')).toEqual(Buffer.from('clusters/2/stores/a'));
  await later.remove('stores/a');
  expect([...names]).toEqual(['stores/a']);
});
