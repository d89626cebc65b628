import { mkdtempSync, rmSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { SignalSource } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { beforeSignalExit } from '../input/stop-signals.ts';

/** The file system type that `statfs` returns on Linux for tmpfs. */
const TMPFS = 0x01021994;
/** The disk-full messages of the operating system, LevelDB and a store. They share no error code. */
const DISK_FULL_MESSAGE = /no space left on device|quota exceeded|ENOSPC|EDQUOT|too little room|is full/i;
const ADVICE = 'Set TMPDIR to a directory with enough free space.';

/**
 * Runs `work` in a new temporary directory, which is always removed, even if a signal ends the
 * command. It is created in the first writable entry of `places`.
 * @throws CommandFailure if no entry is writable, or the disk fills up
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
    throw scratchFullError(directory);
  } finally {
    release();
    remove();
  }
}

export function scratchFullError(directory: string): CommandFailure {
  return new CommandFailure(EXIT.failed, `The scratch space in ${dirname(directory)} is full. ${ADVICE}`);
}

/**
 * The directories to try for scratch space, best first. `/var/tmp` comes first if `/tmp` is in memory, where a large
 * backup does not fit. If the user specifies a directory, there is no fallback.
 */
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
  return (DISK_FULL_MESSAGE.test(error.message) && error.message.includes(directory)) || isFull(error.cause, directory);
}
