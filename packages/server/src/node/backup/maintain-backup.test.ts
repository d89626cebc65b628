import type { StoreId } from '@meridian/core/base/ids';
import { describe, expect, it } from 'vitest';
import { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import { range, writeSegment } from '../../restore/segments.testing.ts';
import { stub } from '../store/context.testing.ts';
import { listBackup } from './listing.ts';
import { maintainBackup } from './maintain-backup.ts';
import { redundantOriginals, runsToPack, writePack } from './pack-segments.ts';

const AT_MS = Date.UTC(2026, 0, 2);
const periods = { shortMs: 1_000, longMs: 10_000 };

function maintain(
  target: SimulatedTarget,
  { knowsMajorityOfClocks = true, ensureMayContinue = () => {} } = {},
): Promise<void> {
  const clusterClock = { wallMs: () => AT_MS + 60_000, knowsMajorityOfClocks: knowsMajorityOfClocks };
  return maintainBackup(stub({ clusterClock, self: { store: 'us' } }), target, {
    keepMs: 30_000,
    periods,
    ensureMayContinue,
  });
}

/** One copy with a segment at each of these times. */
async function copyAt(...timesMs: number[]) {
  const target = new SimulatedTarget();
  for (const [at, ms] of timesMs.entries())
    await writeSegment(target, { copy: AT_MS, atMs: AT_MS + ms, ...range(at, at + 1) });
  return { target, names: [...target.objects.keys()], ...(await listBackup(target)) };
}

describe('a node that prunes a backup', () => {
  async function oldCopies(): Promise<SimulatedTarget> {
    const target = new SimulatedTarget();
    for (const store of ['us.a', 'us-2.a'] as StoreId[])
      for (const ms of [0, 30_000, 30_001]) await writeSegment(target, { store, atMs: AT_MS + ms });
    return target;
  }

  it('removes only those copies of its own store that no kept moment needs', async () => {
    const target = await oldCopies();
    const [, ...kept] = target.objects.keys();
    await maintain(target);
    expect([...target.objects.keys()]).toEqual(kept);
  });

  it('removes nothing while its clock may be wrong, or once it has to stop', async () => {
    const target = await oldCopies();
    await maintain(target, { knowsMajorityOfClocks: false });
    await expect(
      maintain(target, {
        ensureMayContinue: () => {
          throw new Error('it stops');
        },
      }),
    ).rejects.toThrow('it stops');
    expect(target.objects.size).toBe(6);
  });
});

describe('packing', () => {
  it.each([
    [
      'each short period that is over',
      2_500,
      {},
      [
        [1, 2, 3],
        [4, 5],
      ],
    ],
    ['a long period that is over, but for the last segment', 10_000, {}, [[1, 2, 3, 4, 5, 6, 7]]],
    [
      'nothing across a segment that is no moment',
      10_000,
      { isEnd: false },
      [
        [1, 2],
        [4, 5, 6, 7],
      ],
    ],
    [
      'nothing across a clock that went back',
      10_000,
      { atMs: AT_MS },
      [
        [1, 2],
        [3, 4, 5, 6, 7],
      ],
    ],
    [
      'at most 16 MiB',
      10_000,
      { object: { name: '', bytes: 16 * 1024 * 1024 } },
      [
        [1, 2],
        [4, 5, 6, 7],
      ],
    ],
  ])('joins %s', async (_name, nowMs, third, expected) => {
    const { segments } = await copyAt(0, 1, 2, 1_000, 1_001, 2_000, 2_001, 2_002);
    const runs = runsToPack(segments.with(2, { ...segments[2]!, ...third }), AT_MS + nowMs, periods);
    expect(runs.map((run) => run.map(({ upTo }) => upTo))).toEqual(expected);
  });

  it('keeps the segments, and not the pack, if the target has changed it', async () => {
    const { target, names } = await copyAt(0, 1, 2);
    target.onWrite = async (name, bytes) => void target.objects.set(name, bytes.with(512, 255));
    await expect(maintain(target)).rejects.toMatchObject({ problem: 'DAMAGED' });
    expect([...target.objects.keys()]).toEqual(names);
  });

  it('keeps the segments if one is read only in part', async () => {
    const { target, names } = await copyAt(0, 1, 2);
    target.read = async () => new Uint8Array();
    await maintain(target);
    expect([...target.objects.keys()]).toEqual(names);
  });

  it.each<[string, (pack: Uint8Array) => Uint8Array, number]>([
    ['whole', (pack) => pack, 2],
    ['cut off', (pack) => pack.subarray(0, 1_024), 0],
    ['changed', (pack) => pack.with(512, 255), 0],
  ])('removes leftover segments only if their pack is intact: %s', async (_name, harm, needless) => {
    const { target, segments } = await copyAt(0, 1);
    await writePack(target, segments);
    const pack = (await listBackup(target)).segments[0]!;
    target.objects.set(pack.object.name, harm(await target.read(pack.object.name)));
    expect(await redundantOriginals(target, pack)).toHaveLength(needless);
  });

  it('leaves no gap for a reader whose list has missed an object', async () => {
    const { target, segments } = await copyAt(0, 1, 2);
    const list = target.list.bind(target);
    target.list = () => {
      target.list = list;
      return list(segments[2]!.object.name);
    };
    expect((await listBackup(target)).segments).toEqual(segments);
  });
});
