import { NO_SEQUENCE } from '@meridian/core/base/ids';
import { expect, it, vi } from 'vitest';
import { SeededRandom } from '../../../../../test/simulation/ports/seeded-random.ts';
import { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import { BackupTargetError } from '../../ports/backup-target.ts';
import { SILENT_LOG, stub } from '../store/context.testing.ts';
import { onStore } from '../store/store.testing.ts';
import { WriterLog } from './writer-log.ts';
import { WriterWatch } from './writer-watch.ts';

it('continues from an entry that reached the target although its write failed, under a new id', () =>
  onStore(async ({ store, clock, time }) => {
    const self = { store: 'us-1' };
    const watch = new WriterWatch(
      stub({ store, clock, clusterClock: clock, self, log: SILENT_LOG }),
      new SeededRandom(1),
      'nightly',
    );
    const target = new SimulatedTarget();
    const write = target.write.bind(target);
    vi.spyOn(target, 'write').mockImplementationOnce(async (name, bytes) => {
      await write(name, bytes);
      throw new BackupTargetError('UNREACHABLE', 'The response was lost.');
    });
    const after = { store: store.id, copy: 1, upTo: NO_SEQUENCE, atMs: 0 };
    await watch.check(target);
    await expect(watch.enter(target, after)).rejects.toBeInstanceOf(BackupTargetError);
    await time.sleep(1_000);
    await watch.check(target);
    await watch.enter(target, after);

    const log = await WriterLog.read(target);
    expect(log.entries).toHaveLength(2);
    expect([...log.ancestryOf(log.entries.at(-1)?.id)]).toEqual(log.entries.toReversed());
  }));
