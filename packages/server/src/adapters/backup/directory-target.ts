// A backup target that stores objects as files in a directory.

import { randomUUID } from 'node:crypto';
import { access, mkdir, open, readdir, readFile, rename, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import {
  type BackupObject,
  type BackupTarget,
  BackupTargetError,
  type BackupTargetProblem,
} from '../../ports/backup-target.ts';
import { syncDirectories } from '../leveldb/directory/store-directory.ts';
import { checkObjectName, isObjectName } from './object-name.ts';

/** Holds the objects that are being written. They share one directory, so that a crashed node's leftovers are found quickly. */
const PARTIAL_DIRECTORY = '.partial';
/** Longer than a write takes, even if the clocks of two machines differ by hours. */
const ABANDONED_AFTER_MS = 24 * 60 * 60 * 1_000;

const SETGID = 0o2000;

const PROBLEMS: Readonly<Record<string, readonly [BackupTargetProblem, string]>> = {
  ENOSPC: ['FULL', 'its disk is full'],
  EDQUOT: ['FULL', 'its quota is used up'],
  EACCES: ['DENIED', 'permission denied; give the user that runs Meridian access to it'],
  EPERM: ['DENIED', 'permission denied; give the user that runs Meridian access to it'],
  EROFS: ['DENIED', 'its disk is read-only'],
  ENOTDIR: ['INVALID', 'there is a file where a directory should be'],
  EEXIST: ['INVALID', 'there is a file where a directory should be'],
  EISDIR: ['INVALID', 'there is a directory where a file should be'],
  ENOENT: ['UNREACHABLE', 'it is missing, probably because its disk is not mounted'],
};

type Run = <Result>(work: () => Promise<Result>) => Promise<Result>;

/** The most recent call per backup directory in use. */
const lastCalls = new Map<string, Promise<unknown>>();

/**
 * Serializes the calls to a directory. Each call occupies one of Node's four pool threads, which also sync the
 * store's log, so a few calls to a hung network disk would otherwise block all writes.
 */
function oneAtATime(root: string): Run {
  return (work) => {
    const call = (lastCalls.get(root) ?? Promise.resolve()).then(work, work).finally(() => {
      if (lastCalls.get(root) === call) lastCalls.delete(root);
    });
    lastCalls.set(root, call);
    return call;
  };
}

/**
 * Creates the directory if only the directory itself is missing, unless `mustExist` is set. If its parent is missing
 * too, a disk is probably not mounted, and backups would fill the disk underneath the mount point.
 * @throws BackupTargetError
 */
export async function openDirectoryTarget(root: string, mustExist = false): Promise<BackupTarget> {
  // Only CLI commands set `mustExist`, and they have no store whose writes could be blocked.
  const run: Run = mustExist ? (work) => work() : oneAtATime(root);
  try {
    await run(() => readdir(root)).catch(async (error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOENT') throw error;
      if (mustExist)
        throw new BackupTargetError(
          'NOT_FOUND',
          `There is no directory ${root}. Check the path of the backup, and that its disk is mounted.`,
        );
      // Another node may create it at the same time.
      await mkdir(root, 0o700).catch(ignoreCode('EEXIST'));
      await syncDirectories(root, root);
    });
    return new DirectoryTarget(root, directoryModeIn((await stat(root)).mode), run);
  } catch (error) {
    throw toTargetError(root, error);
  }
}

/**
 * A backup contains all data, so only this user may access it. The setgid bit marks a directory that
 * is deliberately shared with its group.
 */
function directoryModeIn(rootMode: number): number {
  return 0o700 | (rootMode & SETGID ? rootMode & 0o070 : 0);
}

/** Several processes may share one directory, even over NFS. */
class DirectoryTarget implements BackupTarget {
  readonly #root: string;
  readonly #partialDirectory: string;
  readonly #directoryMode: number;
  readonly #run: Run;
  #isPrepared = false;
  /** The directory of the last object written. Its ancestors need no further sync. */
  #durableDirectory: string | undefined;

  constructor(root: string, directoryMode: number, run: Run) {
    this.#run = run;
    this.#directoryMode = directoryMode;
    this.#root = root;
    this.#partialDirectory = join(root, PARTIAL_DIRECTORY);
  }

  write(name: string, bytes: Uint8Array): Promise<void> {
    return this.#withObjectPath(name, async (path) => {
      if (!(await isExistingFile(path))) await this.#create(path, bytes);
      // Sync even if the object already existed, because its writer may have crashed before syncing.
      // The second argument limits how far up the ancestors are synced.
      await syncDirectories(dirname(path), dirname(path) === this.#durableDirectory ? path : this.#partialDirectory);
      this.#durableDirectory = dirname(path);
    });
  }

  read(name: string): Promise<Uint8Array> {
    return this.#withObjectPath(name, async (path) => {
      const bytes = await readFile(path).catch(ignoreCode('ENOENT'));
      if (bytes) return bytes;
      await access(this.#root);
      throw new BackupTargetError(
        'NOT_FOUND',
        `The backup directory ${this.#root} has no object ${name}. It may have just been pruned: try again, or run "meridian backup verify".`,
      );
    });
  }

  has(name: string): Promise<boolean> {
    return this.#withObjectPath(name, isExistingFile);
  }

  async *list(prefix: string): AsyncGenerator<BackupObject> {
    try {
      yield* this.#walk('', prefix);
    } catch (error) {
      throw toTargetError(this.#root, error);
    }
  }

  remove(name: string): Promise<void> {
    return this.#withObjectPath(name, (path) => rm(path, { force: true }));
  }

  async #withObjectPath<Result>(name: string, action: (path: string) => Promise<Result>): Promise<Result> {
    checkObjectName(name);
    try {
      return await this.#run(() => action(join(this.#root, name)));
    } catch (error) {
      throw toTargetError(this.#root, error);
    }
  }

  async #create(path: string, bytes: Uint8Array): Promise<void> {
    if (!this.#isPrepared) await this.#prepare();
    const partialPath = join(this.#partialDirectory, randomUUID());
    try {
      const handle = await open(partialPath, 'wx', this.#directoryMode & 0o666);
      try {
        // `writeFile` needs one event loop iteration per 512 KiB, which is slow on a busy node.
        for (let at = 0; at < bytes.length;) at += (await handle.write(bytes, at)).bytesWritten;
        await handle.sync();
      } finally {
        await handle.close();
      }
      const createdDirectory = await mkdir(dirname(path), { recursive: true, mode: this.#directoryMode });
      if (createdDirectory !== undefined) this.#durableDirectory = undefined;
      await rename(partialPath, path);
    } catch (error) {
      await rm(partialPath, { force: true }).catch(() => undefined);
      throw error;
    }
  }

  /**
   * Creates the directory for partial objects, and removes abandoned files from it. Runs only once: if that directory
   * is missing later, the disk has been unmounted, and writes must fail.
   */
  async #prepare(): Promise<void> {
    await mkdir(this.#partialDirectory, this.#directoryMode).catch(ignoreCode('EEXIST'));
    for (const file of await readdir(this.#partialDirectory)) {
      const path = join(this.#partialDirectory, file);
      const mtimeMs = (await stat(path).catch(ignoreCode('ENOENT')))?.mtimeMs ?? Number.POSITIVE_INFINITY;
      // Errors are ignored, because the file may belong to another user.
      if (mtimeMs < Date.now() - ABANDONED_AFTER_MS) await rm(path, { force: true }).catch(() => undefined);
    }
    this.#isPrepared = true;
  }

  /**
   * Lists the objects below `directory` whose names start with `prefix`. `directory` is empty or ends with a slash.
   * Subdirectory names also get a trailing slash, so that entries sort by full object name.
   */
  async *#walk(directory: string, prefix: string): AsyncGenerator<BackupObject> {
    // Skips `lost+found`, for example, which only root may read.
    const entries = (await this.#run(() => readdir(join(this.#root, directory), { withFileTypes: true }))).filter(
      (entry) => isObjectName(entry.name) && (entry.isFile() || entry.isDirectory()),
    );
    const names = entries.map((entry) => `${directory}${entry.name}${entry.isDirectory() ? '/' : ''}`).sort();
    for (const name of names) {
      if (!name.startsWith(prefix) && !(name.endsWith('/') && prefix.startsWith(name))) continue;
      if (name.endsWith('/')) yield* this.#walk(name, prefix);
      else {
        // The file may have been removed since the directory was read.
        const fileStats = await this.#run(() => stat(join(this.#root, name))).catch(ignoreCode('ENOENT'));
        if (fileStats) yield { name, bytes: fileStats.size };
      }
    }
  }
}

/** Whether a file exists at the path. A directory does not count, so that creating the object fails. */
const isExistingFile = async (path: string): Promise<boolean> =>
  (await stat(path).catch(ignoreCode('ENOENT')))?.isFile() ?? false;

/** Returns a rejection handler that ignores this error code and rethrows all other errors. */
function ignoreCode(code: string): (error: NodeJS.ErrnoException) => undefined {
  return (error) => {
    if (error.code !== code) throw error;
  };
}

function toTargetError(root: string, error: unknown): BackupTargetError {
  if (error instanceof BackupTargetError) return error;
  const { code = 'unknown error', path } = error as NodeJS.ErrnoException;
  const [problem, reason] = PROBLEMS[code] ?? ['UNREACHABLE', `its disk reported an error (${code})`];
  const where = problem === 'INVALID' && path !== undefined && path !== root ? ` (${path})` : '';
  return new BackupTargetError(problem, `Cannot use the backup directory ${root}: ${reason}${where}.`, {
    cause: error,
  });
}
