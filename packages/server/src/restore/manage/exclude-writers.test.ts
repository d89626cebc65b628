import { expect, it } from 'vitest';
import { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import { excludeWriters } from './exclude-writers.ts';

/** A backup in which these pairs of writers of the store us are in conflict. Only a has written a segment. */
function backupWith(conflicts: readonly string[]) {
  const backup = new SimulatedTarget();
  const add = (name: string) => backup.objects.set(name, Buffer.from(''));
  for (const [copy, id] of ['a', 'b', 'c', 'd'].entries()) add(`writers/us.a/1-${id}-0-0-${1767323045678 + copy}-0-0`);
  for (const [one, other] of conflicts) add(`writers/us.a/2-${one}${other}-${one}-${other}-9-0-0`);
  add('stores/us.a/1767323045678.0/0000000000000000-0000000000000009-1767323045678-end');
  return { backup, exclusions: () => [...backup.objects.keys()].filter((name) => name.includes('excluded')) };
}

it.each([
  ['a writer without a conflict', ['ab'], ['us@b', 'us@c'], 'no-such-writer'],
  ['both writers of a conflict', ['ab'], ['us@a', 'us@b'], 'both-writers'],
  ['two clones of which only one conflicts with the kept writer', ['ab', 'bc'], ['us@b', 'us@c'], 'both-writers'],
  ['both writers of one conflict among several', ['ab', 'cd'], ['us@a', 'us@b'], 'both-writers'],
])('rejects excluding %s, and changes nothing', async (_what, conflicts, writers, kind) => {
  const { backup, exclusions } = backupWith(conflicts);
  await expect(excludeWriters(backup, writers)).rejects.toMatchObject({ rejection: { kind } });
  expect(exclusions()).toEqual([]);
});

it.each([
  ['one writer, whatever other conflicts remain', ['ab', 'cd'], ['us@b']],
  ['two clones that both conflict with the kept writer', ['ab', 'ac', 'bc'], ['us@b', 'us@c']],
])('excludes %s', async (_what, conflicts, writers) => {
  const { backup, exclusions } = backupWith(conflicts);
  expect(await excludeWriters(backup, writers)).toEqual([]);
  expect(exclusions()).toContain('writers/us.a/excluded-1-b-ab');
});

it.each(['ab', 'ba'])('reports an excluded writer that has written last (conflict %s)', async (conflict) => {
  expect(await excludeWriters(backupWith([conflict]).backup, ['us@a'])).toEqual([{ excluded: 'us@a', kept: 'us@b' }]);
});
