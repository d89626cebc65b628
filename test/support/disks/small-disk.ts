import { rmSync, statfsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { inNamespaces } from '../namespaces.ts';

const MEBIBYTE = 1024 * 1024;
export const SMALL_DISK_BYTES = 64 * MEBIBYTE;
const FILLER = 'filler';

/**
 * Returns the start of a command line. The command after it runs with a new disk of 64 MiB at `directory`, with
 * `fillBytes` in use. The disk is in a mount namespace of that process, so no other program sees it, and nothing stays
 * mounted.
 */
export function onSmallDisk(directory: string, fillBytes = 0): readonly string[] {
  const mount = `mount -t tmpfs -o size=${SMALL_DISK_BYTES} tmpfs "$0"`;
  const script = `${mount} && head -c ${fillBytes} /dev/zero > "$0/${FILLER}" && exec "$@"`;
  return [...inNamespaces('mount'), 'sh', '-c', script, directory];
}

/** Accesses the small disk of a running process from outside. */
export class SmallDisk {
  readonly #directory: string;

  constructor(pid: number, directory: string) {
    this.#directory = join('/proc', String(pid), 'root', directory);
  }

  /** Fills the disk, except for `leaveBytes`. */
  fill(leaveBytes: number): void {
    const { bavail, bsize } = statfsSync(this.#directory);
    try {
      writeFileSync(join(this.#directory, FILLER), Buffer.alloc(bavail * bsize - leaveBytes));
    } catch (error) {
      // The node may have written a page since the free space was measured. The disk is then full, as intended.
      if (leaveBytes > 0 || (error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
    }
  }

  empty(): void {
    rmSync(join(this.#directory, FILLER));
  }
}
