import type { BigIntStats } from 'node:fs';
import { type FileHandle, open, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

/** How long a node may still acknowledge writes to files that are no longer at its path. A check takes a few `stat` calls. */
const CHECK_EVERY_MS = 250;
/** Any other error, such as EIO or ESTALE, is a disk fault, and says nothing about what is at the path. */
const ABSENT_CODES: ReadonlySet<unknown> = new Set(['ENOENT', 'ENOTDIR']);

export type OnReplaced = (reason: string) => void;

interface WatchedPath {
  readonly path: string;
  /** While a file is open, no other file can get its inode number. If there is no handle, the file only has to exist. */
  readonly handle?: FileHandle;
}

/**
 * Ties a running store to the directory that it has opened, whatever is later mounted or moved to that path.
 *
 * Suppose that an operator mounts another store's disk at the path. LevelDB deletes every table that it does not
 * recognize, by name, in a thread that cannot be paused. It could destroy the other store before a periodic check
 * noticed. So on Linux, all files are accessed through an open descriptor of the original directory.
 *
 * The class also checks periodically that the directory and its files are still at the configured path, by comparing
 * inodes. (A marker file with a unique id would need disk space, and a copy of the directory would have the same id.)
 */
export class PinnedDirectory {
  /** A path that resolves to this directory until `close`. On a system without `/proc`, it is the configured path. */
  readonly path: string;
  readonly #configuredPath: string;
  readonly #watched: WatchedPath[];
  #onReplaced: OnReplaced | undefined;

  private constructor(configured: string, path: string, handle: FileHandle, onReplaced: OnReplaced | undefined) {
    this.path = path;
    this.#configuredPath = configured;
    this.#watched = [{ path: configured, handle }];
    this.#onReplaced = onReplaced;
    void this.#keepChecking();
  }

  /** `onReplaced` is called at most once, when the directory or a watched file is no longer at its configured path. */
  static async open(path: string, onReplaced?: OnReplaced): Promise<PinnedDirectory> {
    const handle = await open(path, 'r');
    const pinned = `/proc/self/fd/${handle.fd}`;
    const isUsable = await resolvesTo(`${pinned}/.`, handle).catch(() => false);
    return new PinnedDirectory(path, isUsable ? pinned : path, handle, onReplaced);
  }

  /**
   * Adds files or subdirectories to the periodic check, by relative name. Those in `neverReplaced` must keep their
   * inode. Those in `atomicallyReplaced` only have to exist.
   */
  async watch(neverReplaced: readonly string[], atomicallyReplaced: readonly string[]): Promise<void> {
    for (const name of neverReplaced)
      this.#watched.push({ path: join(this.#configuredPath, name), handle: await open(join(this.path, name), 'r') });
    for (const name of atomicallyReplaced) this.#watched.push({ path: join(this.#configuredPath, name) });
  }

  /** Checks the watched paths immediately. Never rejects. */
  async check(): Promise<void> {
    for (const watched of this.#watched) {
      const change = this.#onReplaced && (await detectChange(watched));
      if (!change) continue;
      this.#onReplaced?.(`${watched.path} was ${change}`);
      this.#onReplaced = undefined;
    }
  }

  async #keepChecking(): Promise<void> {
    while (this.#onReplaced) {
      await sleep(CHECK_EVERY_MS, undefined, { ref: false });
      await this.check();
    }
  }

  /** Replaces the pinned path in a message with the configured path, which the operator recognizes. */
  withConfiguredPath(text: string): string {
    return text.replaceAll(this.path, () => this.#configuredPath);
  }

  /** Applies `withConfiguredPath` to an error's message, in place. */
  errorWithConfiguredPath(error: unknown): unknown {
    if (error instanceof Error) Reflect.set(error, 'message', this.withConfiguredPath(error.message));
    return error;
  }

  async close(): Promise<void> {
    this.#onReplaced = undefined;
    for (const { handle } of this.#watched) await handle?.close();
  }
}

async function detectChange({ path, handle }: WatchedPath): Promise<string | undefined> {
  try {
    return (await (handle ? resolvesTo(path, handle) : stat(path))) ? undefined : 'replaced';
  } catch (error) {
    return ABSENT_CODES.has((error as NodeJS.ErrnoException).code) ? 'deleted or moved' : undefined;
  }
}

/**
 * Whether the path resolves to the open file. The handle's inode is read each time, because some
 * network and overlay file systems renumber their inodes.
 */
async function resolvesTo(path: string, handle: FileHandle): Promise<boolean> {
  const idOf = ({ dev, ino }: BigIntStats): string => `${dev} ${ino}`;
  return idOf(await stat(path, { bigint: true })) === idOf(await handle.stat({ bigint: true }));
}
