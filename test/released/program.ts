import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type MeridianClient, MeridianRequestError, MeridianUnreachableError } from '@meridian/client';
import { releasedPath } from './releases.ts';

/** Below `node_modules`, so that the program finds the libraries that are installed here. */
const CACHE = fileURLToPath(new URL('../../node_modules/.cache/released/', import.meta.url));
/** The program looks for the interpreter of scripts beside itself. */
const LUA = dirname(createRequire(import.meta.resolve('@meridian/server/main')).resolve('lua-redis-wasm'));
/** Runs the program as `bin/meridian` does. */
const LAUNCHER = `#!/bin/sh
here=\${0%/*}
exec "$here/../../../.bin/node" --max-semi-space-size=32 "$here/dist/main.js" "$@"
`;

/** Returns the path of the command line of a release, ready to run. It is unpacked once, and kept for later runs. */
export async function releasedProgram(release: string): Promise<string> {
  const archive = await readFile(releasedPath(release, 'program.tar.gz'));
  const hash = createHash('sha256').update(archive).update(LAUNCHER).digest('hex').slice(0, 12);
  const directory = join(CACHE, `${release}-${hash}`);
  if (!existsSync(directory)) {
    await mkdir(CACHE, { recursive: true });
    const partial = await mkdtemp(`${directory}.`);
    execFileSync('tar', ['-xz', '-C', partial], { input: archive });
    await writeFile(join(partial, 'meridian'), LAUNCHER, { mode: 0o755 });
    await symlink(LUA, join(partial, 'dist/lua'));
    await rename(partial, directory).catch(async (error: unknown) => {
      await rm(partial, { recursive: true, force: true });
      // Another process may have unpacked the same program first.
      if (!existsSync(directory)) throw error;
    });
  }
  return join(directory, 'meridian');
}

/** Returns the client of a release. Its errors are also instances of today's classes, so that the same checks can judge both. */
export async function releasedClient(release: string): Promise<typeof MeridianClient> {
  const released = await import(join(dirname(await releasedProgram(release)), 'dist/client.js'));
  for (const today of [MeridianRequestError, MeridianUnreachableError])
    Object.setPrototypeOf(released[today.name].prototype, today.prototype);
  return released.MeridianClient;
}
