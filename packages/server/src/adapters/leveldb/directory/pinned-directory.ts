import type { BigIntStats } from 'node:fs';
import { type FileHandle, open, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

/** How long a node may still acknowledge writes to files that are no longer at its path. A check takes a few `stat` calls. */
const CHECK_EVERY_MS = 250;
/** Any other error, such as EIO or ESTALE, is a disk fault, and says nothing about what is at the path. */
const ABSENT_CODES: ReadonlySet<unknown> = new Set(['ENOENT', 'ENOTDIR']);

export type OnReplaced = (reason: string) => void;

interface Watched {
  readonly path: string;
  /** While a file is open, no other file can get its inode number. If there is no handle, the file only has to exist. */
  readonly handle?: FileHandle;
}

/**
 * Pins the directory that a store has opened, regardless of what is later mounted or moved to its path.
 * LevelDB creates and deletes files by name, in a thread that cannot be paused, and it deletes every
 * table that it does not recognize. No periodic check could keep it out of another store's directory. So
 * on Linux all files are accessed through an open directory descriptor.
 * This class also checks periodically that the directory and its files are still at the configured path. It recognizes
 * them by inode. A file with a unique id would need disk space, and a copy of the directory would contain the same id.
 */
export class PinnedDirectory {
  /** A path that resolves to this directory until `close`. On a system without `/proc`, it is the configured path. */
  readonly path: string;
  readonly #configured: string;
  readonly #watched: Watched[];
  #onReplaced: OnReplaced | undefined;

  private constructor(configured: string, path: string, handle: FileHandle, onReplaced: OnReplaced | undefined) {
    this.path = path;
    this.#configured = configured;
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

  /** Also watches entries that the store never replaces (`fixed`), or replaces atomically (`rewritten`). The names are relative. */
  async watch(fixed: readonly string[], rewritten: readonly string[]): Promise<void> {
    for (const name of fixed)
      this.#watched.push({ path: join(this.#configured, name), handle: await open(join(this.path, name), 'r') });
    for (const name of rewritten) this.#watched.push({ path: join(this.#configured, name) });
  }

  /** Checks the watched paths immediately. Never rejects. */
  async check(): Promise<void> {
    for (const watched of this.#watched) {
      const change = this.#onReplaced && (await changeOf(watched));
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
    return text.replaceAll(this.path, () => this.#configured);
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

async function changeOf({ path, handle }: Watched): Promise<string | undefined> {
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
