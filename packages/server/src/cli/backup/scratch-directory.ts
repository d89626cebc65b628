import { mkdtempSync, rmSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { SignalSource } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { beforeSignalExit } from '../input/stop-signals.ts';

/** The type that `statfs` gives on Linux for a file system in memory. */
const TMPFS = 0x01021994;
/** What the system, LevelDB and a store say of a full disk. They have no error code in common. */
const NO_ROOM = /no space left on device|quota exceeded|ENOSPC|EDQUOT|too little room|is full/i;
const ADVICE = 'Set TMPDIR to a directory with enough free space.';

/**
 * Works in a new folder, of which nothing stays on this machine, also if a signal ends the command. It is made in the first of `places`
 * that can be written. @throws CommandFailure if there is none, or its disk gets full
 */
export async function inScratchDirectory<Result>(
  signals: SignalSource,
  work: (directory: string) => Promise<Result>,
  places = scratchLocations(process.env),
): Promise<Result> {
  const directory = newDirectory(places);
  const remove = (): void => rmSync(directory, { recursive: true, force: true });
  const release = beforeSignalExit(signals, remove);
  try {
    return await work(directory);
  } catch (error) {
    if (!isFull(error, directory)) throw error;
    throw scratchFull(directory);
  } finally {
    release();
    remove();
  }
}

export function scratchFull(directory: string): CommandFailure {
  return new CommandFailure(EXIT.failed, `The scratch space in ${dirname(directory)} is full. ${ADVICE}`);
}

/** Many systems keep `/tmp` in memory, where a large backup does not fit. A folder that the user names has no substitute. */
export function scratchLocations(env: NodeJS.ProcessEnv, isInMemory = isTmpfs): readonly string[] {
  if (env.TMPDIR || env.TMP || env.TEMP) return [tmpdir()];
  return isInMemory('/tmp') ? ['/var/tmp', '/tmp'] : ['/tmp', '/var/tmp'];
}

function isTmpfs(place: string): boolean {
  try {
    return statfsSync(place).type === TMPFS;
  } catch {
    return false;
  }
}

function newDirectory(places: readonly string[]): string {
  const rejections: string[] = [];
  for (const place of places) {
    try {
      return mkdtempSync(join(place, 'meridian-backup-'));
    } catch (error) {
      rejections.push(`${place} (${(error as NodeJS.ErrnoException).code})`);
    }
  }
  const text = `This command needs scratch space, but cannot write to ${rejections.join(' or ')}. ${ADVICE}`;
  throw new CommandFailure(EXIT.failed, text);
}

function isFull(error: unknown, directory: string): boolean {
  if (!(error instanceof Error)) return false;
  return (NO_ROOM.test(error.message) && error.message.includes(directory)) || isFull(error.cause, directory);
}
