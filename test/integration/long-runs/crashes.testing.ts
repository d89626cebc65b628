import { existsSync } from 'node:fs';
import { cp, mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { FLUSH_LIMITS } from '@meridian/server/adapters/leveldb/logged-database';
import { afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { SeededRandom } from '../../simulation/ports/seeded-random.ts';
import { FREQUENT_FLUSHES, losePower, record } from '../../support/disks/power-loss.ts';
import { type StoreCommand, StoreProcess } from '../../support/disks/store-process.ts';
import { expectUpdates } from '../../support/expect-updates.ts';
import { filesWith } from '../../support/files-below.ts';
import { requireSystemPackage } from '../../support/system-packages.ts';

const NAME = 'us-1';
/** No file contains it by chance. As the last key of all it is also in LevelDB's messages. */
const ERASED = 'zz-erased-4be1c07f9a35';
const UPDATES_MAX = 500;

const update = (each: number): StoreCommand => ({ do: 'update', each });
const erase: StoreCommand = { do: 'erase' };
const leaveRelease: StoreCommand = { do: 'leave-release' };

let directory: string;

/** Stores are checked in memory, where syncs take no time. */
const IN_MEMORY = existsSync('/dev/shm') ? '/dev/shm' : tmpdir();

function inDirectory(base: string): void {
  beforeEach(async () => {
    directory = join(await mkdtemp(join(base, 'meridian-crashes-')), 'disk');
    await mkdir(directory);
  });
  afterEach(() => rm(join(directory, '..'), { recursive: true }));
}

/** Kills an embedded store under load. A copy is checked each time, so that the store itself goes on from where it was killed. */
export function itSurvivesKills(kills: number): void {
  describe('an embedded store that is killed under load', () => {
    inDirectory(tmpdir());
    it(`has all that was acknowledged, ${kills} times`, async () => {
      const random = new SeededRandom(1);
      const acknowledged: string[] = [];
      for (let kill = 0; kill < kills; kill++) {
        // With long intervals between flushes, the next start has much to take from the log.
        const limits = random.chance(0.7) ? FREQUENT_FLUSHES : FLUSH_LIMITS;
        const store = new StoreProcess({ path: join(directory, NAME), limits });
        expect(await store.opened).toBe('opened');
        if (random.chance(0.3)) void store.ask(erase).catch(() => undefined);
        await store.killUnderLoad(random.below(UPDATES_MAX));
        acknowledged.push(...store.acknowledged);
        const copy = `${directory}-copy`;
        await cp(directory, copy, { recursive: true });
        await expectUpdates(copy, NAME, acknowledged);
        await rm(copy, { recursive: true });
      }
    });
  });
}

/** Cuts the power of an embedded store at random system calls. */
export function itSurvivesPowerLosses(losses: number): void {
  describe('an embedded store after a power loss', () => {
    beforeAll(() => requireSystemPackage('strace'));
    inDirectory(IN_MEMORY);

    it('has all that was acknowledged', async () => {
      const recording = await record(directory, NAME, [
        [update(8), erase, update(4)],
        [leaveRelease, update(4)],
        [update(4)],
      ]);
      await losePower(recording, losses, new SeededRandom(2), (left, acknowledged) =>
        expectUpdates(left, NAME, acknowledged),
      );
    });

    it('has nothing of a record that was erased', async () => {
      const put = (value: string | null, key = ERASED): StoreCommand => ({ do: 'put', key, value });
      // LevelDB does not take these yet, so it syncs nothing either.
      const few = Array.from({ length: 10 }, () => put('value', 'key'));
      const recording = await record(directory, NAME, [[put(ERASED), update(4), put(null), erase, update(1), ...few]]);
      await losePower(recording, losses * 4, new SeededRandom(2), async (left, acknowledged) => {
        // The first update after it was acknowledged.
        if (!acknowledged.some((line) => line.startsWith('0 5 '))) return;
        expect(filesWith(ERASED, left)).toEqual([]);
      });
    });

    it('has it also if the power is lost again in the next start', async () => {
      const random = new SeededRandom(2);
      const recording = await record(directory, NAME, [[update(8)]]);
      await losePower(recording, Math.ceil(losses / 33), random, async (left, acknowledged) => {
        const next = await record(left, NAME, [[update(1)]], acknowledged);
        await losePower(next, 10, random, (leftThen, then) => expectUpdates(leftThen, NAME, then));
      });
    });
  });
}
