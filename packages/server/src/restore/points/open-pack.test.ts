import { tmpdir } from 'node:os';
import type { Sequence } from '@meridian/core/base/ids';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { describe, expect, it } from 'vitest';
import { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import { CodedBackup } from '../../adapters/backup/coded-backup.ts';
import { listBackup } from '../../node/backup/listing.ts';
import { redundantOriginals, writePack } from '../../node/backup/pack-segments.ts';
import type { Observer } from '../contract/dependencies.ts';
import { verifyBackup } from '../manage/verify-backup.ts';
import { readBackup } from '../read/read-backup.ts';
import { writeSegment } from '../segments.testing.ts';

const AT_MS = 1_767_225_600_000;
const KEYS = ['a', 'b', 'c', 'd', 'e'];
const SILENT: Observer = { warn: async () => {}, progress: () => ({ update: () => {}, stop: () => {} }) };

type Damage = (pack: Uint8Array) => Uint8Array;
const flipping =
  (at: number): Damage =>
  (pack) =>
    pack.map((byte, place) => (place === at ? byte ^ 0xff : byte));
const cutAt =
  (length: number): Damage =>
  (pack) =>
    pack.subarray(0, length);

/** A segment for each key. The first two are in a small pack, and that is in a large one with the next two. Both packs are corrupt. */
async function corruptBackup(damage: Damage, keepsOriginals = true): Promise<CodedBackup> {
  const target = new SimulatedTarget();
  const backup = new CodedBackup(target, {});
  for (const [at, key] of KEYS.entries()) {
    const name = { copy: AT_MS, atMs: AT_MS + at, after: at as Sequence, upTo: (at + 1) as Sequence };
    await writeSegment(backup, name, {
      [key]: record([sibling(dot('us.abc', at + 1), 1, { body: Buffer.from(key) })]),
    });
  }
  for (const count of [2, 3]) await writePack(target, (await listBackup(target)).segments.slice(0, count));
  if (!keepsOriginals) for (const { object } of (await listBackup(target)).packed) await target.remove(object.name);
  for (const [name, bytes] of target.objects) if (name.endsWith('.tar')) target.objects.set(name, damage(bytes));
  return backup;
}

async function read(backup: CodedBackup, atMs?: number) {
  const { rows } = await readBackup({ backup, nowMs: AT_MS, atMs, scratchDirectory: tmpdir() }, () => true, SILENT);
  const keys: string[] = [];
  for (const namespace of await rows.namespaces()) for await (const { key } of rows.keys(namespace)) keys.push(key);
  await rows.close();
  return { keys, isBroken: rows.storesWithCorruptCopy.size > 0 };
}

describe.each<[string, Damage]>([
  ['is cut short', cutAt(600)],
  ['is empty', cutAt(0)],
  ['has a wrong header', flipping(1024 + 124)],
  ['has a wrong segment', flipping(512 + 20)],
])('a pack that %s', (_how, damage) => {
  it('is replaced by its originals, also for a moment within it', async () => {
    const backup = await corruptBackup(damage);
    expect(await read(backup)).toEqual({ keys: KEYS, isBroken: false });
    expect(await read(backup, AT_MS + 2)).toEqual({ keys: KEYS.slice(0, 3), isBroken: false });
  });

  it('is still reported by verify', async () => {
    expect((await verifyBackup(await corruptBackup(damage), SILENT)).corruptCopies).toHaveLength(1);
  });
});

it('a pack without originals gives the segments before the place where it was cut', async () => {
  expect(await read(await corruptBackup(cutAt(2 * 1024 + 520), false))).toEqual({
    keys: ['a', 'b', 'e'],
    isBroken: true,
  });
});

it('a segment that another node wrote during the time of a pack stays, and is read', async () => {
  const target = new SimulatedTarget();
  const backup = new CodedBackup(target, {});
  const write = (key: string, after: number, upTo: number, atMs: number) =>
    writeSegment(
      backup,
      { copy: AT_MS, atMs: AT_MS + atMs, after: after as Sequence, upTo: upTo as Sequence },
      { [key]: record([sibling(dot('us.abc', upTo), 1, { body: Buffer.from(key) })]) },
    );
  await write('a', 0, 1, 1);
  await write('d', 1, 4, 4);
  await writePack(target, (await listBackup(target)).segments);
  await write('b', 1, 2, 2);
  const [pack] = (await listBackup(target)).segments;
  for (const { object } of await redundantOriginals(target, pack!)) await target.remove(object.name);
  expect(target.objects.size).toBe(2);
  expect(await read(backup, AT_MS + 3)).toEqual({ keys: ['a', 'b'], isBroken: false });
});
