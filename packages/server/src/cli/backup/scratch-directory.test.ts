import { EventEmitter } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { inScratchDirectory, scratchLocations } from './scratch-directory.ts';

it('leaves neither data nor listeners behind after work that fails', async () => {
  const signals = new EventEmitter();
  const used = await inScratchDirectory(signals, async (directory) => {
    writeFileSync(join(directory, 'rows'), 'private');
    throw new Error(directory);
  }).catch(({ message }: Error) => message);
  expect(used).toMatch(/^\/.*meridian-backup-\w+$/);
  expect([existsSync(used), signals.eventNames()]).toEqual([false, []]);
});

it('removes the data before a signal ends the process', async () => {
  const [signals, kill] = [new EventEmitter(), vi.spyOn(process, 'kill').mockReturnValue(true)];
  onTestFinished(() => kill.mockRestore());
  const isLeft = await inScratchDirectory(signals, async (directory) => {
    signals.emit('SIGTERM');
    return existsSync(directory);
  });
  expect(isLeft).toBe(false);
});

it('prefers a disk to memory, unless the user names a directory', () => {
  expect(scratchLocations({}, () => false)).toEqual(['/tmp', '/var/tmp']);
  expect(scratchLocations({}, (place) => place === '/tmp')).toEqual(['/var/tmp', '/tmp']);
  expect(scratchLocations({ TMPDIR: tmpdir() }, () => true)).toEqual([tmpdir()]);
});

it('skips a place that cannot be written, and says what to do if there is no other', async () => {
  const placeAmong = (...places: string[]) =>
    inScratchDirectory(new EventEmitter(), async (directory) => dirname(directory), places);
  expect(await placeAmong('/dev/null', tmpdir())).toBe(tmpdir());
  await expect(placeAmong('/dev/null')).rejects.toThrow('cannot write to /dev/null (ENOTDIR). Set TMPDIR');
});

it('tells its own full disk from another one', async () => {
  const fill = (file?: string) =>
    inScratchDirectory(new EventEmitter(), async (directory) => {
      throw new Error('not written', {
        cause: new Error(`IO error: ${file ?? directory}/3.log: No space left on device`),
      });
    });
  await expect(fill()).rejects.toThrow('is full. Set TMPDIR');
  await expect(fill('/output')).rejects.toThrow('not written');
});
