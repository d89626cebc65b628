import { expect, it } from 'vitest';
import { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import { BackupTargetError } from '../../ports/backup-target.ts';
import { stub } from '../store/context.testing.ts';
import { ignoreAccessDenied, isAfter, isWriterEntry, WriterLog } from './writer-log.ts';

/** An entry's name has its time, id, parent and rival, and then the copy, sequence and time from which it continues. */
const [ROOT, OWN, CLONE, REPORT] = [
  '1-root-0-0-1-0-0',
  '2-own-root-0-2-5-1',
  '3-clone-root-0-2-5-1',
  '4-r-own-clone-2-5-1',
];
const CONFLICT = [ROOT, OWN, CLONE, REPORT];
const inFolder = (name: string) => `writers/us.1/${name}`;
const ids = (entries: Iterable<{ id: string }> = []) => [...entries].map(({ id }) => id);

function logOf(...names: string[]): Promise<WriterLog> {
  const target = new SimulatedTarget();
  for (const name of names) target.objects.set(inFolder(name), new Uint8Array());
  return WriterLog.read(target);
}

it('ignores a denied request, but no other failure', () => {
  expect(ignoreAccessDenied(new BackupTargetError('DENIED', 'no'))).toBeUndefined();
  for (const error of [new BackupTargetError('FULL', 'no'), Object.assign(new Error('no'), { problem: 'DENIED' })])
    expect(() => ignoreAccessDenied(error)).toThrow(error);
});

it('tells entries and exclusions from other objects', async () => {
  const names = [ROOT, 'excluded-1-a-b', 'readme'];
  expect(names.map(inFolder).map(isWriterEntry)).toEqual([true, true, false]);
  expect((await logOf(...names)).entries).toMatchObject([{ id: 'root', parent: undefined, rival: undefined }]);
});

it.each([
  [{ upTo: 6, atMs: 1 }, true],
  [{ atMs: 6 }, true],
  [{}, false],
  [{ upTo: 6, store: 'us.2' }, false],
  [{ upTo: 6, copy: 2 }, false],
])('orders segments only within one copy: %o', (change, expected) => {
  const end = { store: 'us.1', copy: 1, upTo: 5, atMs: 5 };
  expect(isAfter(stub({ ...end, ...change }), stub(end))).toBe(expected);
});

it('ends an ancestry that runs in a circle', async () => {
  expect(ids((await logOf('1-a-b-0-1-0-0', '2-b-a-0-1-0-0')).ancestryOf('b'))).toEqual(['b', 'a']);
});

it.each([
  ['a writer has reported another branch', CONFLICT, [['own', 'clone']]],
  ['nobody has reported the branch, as after a rollback', [ROOT, OWN, CLONE], []],
  ['the reported entry is an ancestor', [ROOT, OWN, '4-r-own-root-2-5-1'], []],
  ['the reported entry is a descendant', ['4-r-0-next-2-5-1', '5-next-r-0-2-5-1'], []],
])('has a conflict only between concurrent branches: %s', async (_name, names, expected) => {
  expect((await logOf(...names)).conflicts().map(ids)).toEqual(expected);
});

it.each([
  [['excluded-1-clone-r'], ['clone', 'own']],
  [
    ['excluded-9-clone-r', 'excluded-10-r-clone'],
    ['own', 'clone'],
  ],
  [
    ['excluded-1-clone-r', 'excluded-2-pruned-r'],
    ['clone', 'own'],
  ],
  [['5-third-root-0-2-5-1', 'excluded-1-third-r'], []],
])('resolves a conflict by the last exclusion that concerns it: %j', async (names, expected) => {
  const log = await logOf(...CONFLICT, ...names);
  expect(ids(log.resolutionOf(log.conflicts()[0]!))).toEqual(expected);
});

it.each([
  ['us@own', ['excluded-1-r-clone']],
  ['us@clone', ['excluded-1-clone-r']],
  ['us@root', []],
])('can exclude either writer of a conflict, but no other: %s', async (writer, names) => {
  expect((await logOf(...CONFLICT)).exclusionObjectNames(writer)).toEqual(names.map(inFolder));
});

it.each([
  [REPORT, [false]],
  ['4-r-own-clone-2-6-2', [true]],
  ['4-r-own-clone-3-6-2', []],
])('calls a copy contested if both writers used it, and mixed if both added to it: %s', async (report, expected) => {
  expect((await logOf(ROOT, OWN, CLONE, report)).contestedPositions().map(({ isMixed }) => isMixed)).toEqual(expected);
});

it.each([
  ['is recent', [], 3, [ROOT, OWN]],
  ['belongs to a kept copy', [{ store: 'us.1', copy: 2 }], 4, [ROOT]],
])('is pruned up to the first entry that %s', async (_name, kept, fromMs, names) => {
  expect((await logOf(...CONFLICT)).namesToPrune(stub(kept), fromMs)).toEqual(names.map(inFolder));
});
