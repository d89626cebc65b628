// Finds and configures the Redis or Valkey server that the demo uses as a cache.

import { accessSync, constants, readFileSync, statSync, writeFileSync } from 'node:fs';
import { delimiter, join, resolve } from 'node:path';
import { orUndefined } from '@meridian/core/base/or-undefined';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { ensurePasswordFile } from './region-database.ts';

/** The name of the cache server in messages, and of its files. */
export const CACHE_PROCESS_NAME = 'cache';
export const CACHE_FILES = [`${CACHE_PROCESS_NAME}.conf`, `${CACHE_PROCESS_NAME}.log`, `${CACHE_PROCESS_NAME}.pid`];
export const CACHE_READY_PATTERN = /ready to accept connections/i;
const PROGRAMS = ['redis-server', 'valkey-server'];
/**
 * The cache's port is the base port plus this offset. That is above the ports of the demo's databases, and below the
 * database ports of a second demo whose base port is 100 higher.
 */
const CACHE_PORT_OFFSET = 2_099;

/**
 * A shell script that execs the server, and kills it when its standard input closes. The server thus
 * never outlives the demo, even if the demo is killed. A background `cat` reads a copy of standard input (descriptor 4)
 * to its end, and then kills the shell's process id (`$$`), which `exec` has passed to the server.
 */
const KILL_ON_STDIN_CLOSE = 'exec 4<&0; (cat <&4; kill $$) > /dev/null 2>&1 3<&- & exec "$0" "$@" 4<&-';

/** All stores of a demo share one cache server. */
export function cacheAddress(basePort: number): string {
  return `127.0.0.1:${basePort + CACHE_PORT_OFFSET}`;
}

/** @throws CommandFailure with installation instructions, if no server is on the PATH */
export function findCacheProgram({ PATH = '' }: Dependencies['env']): string {
  const directories = PATH.split(delimiter).filter((directory) => directory !== '');
  const found = PROGRAMS.flatMap((program) => directories.map((directory) => resolve(directory, program))).find(
    isProgram,
  );
  if (found !== undefined) return found;
  throw new CommandFailure(
    EXIT.usage,
    'The cache needs redis-server or valkey-server on the PATH. Install one with "apt install redis-server", "dnf install valkey" or "brew install valkey".',
  );
}

function isProgram(path: string): boolean {
  const isFile = orUndefined(() => {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  });
  return isFile ?? false;
}

/**
 * Writes the server's configuration file, and returns the command that starts the server. The settings are not passed
 * as arguments, because they include a password, and all users can read a command line.
 */
export function prepareCache(program: string, dataDir: string, basePort: number): readonly string[] {
  const path = join(dataDir, `${CACHE_PROCESS_NAME}.conf`);
  const settings = {
    bind: '127.0.0.1',
    port: String(basePort + CACHE_PORT_OFFSET),
    requirepass: readFileSync(ensurePasswordFile(dataDir), 'utf8').trim(),
    save: '',
    // This file is never written. With the default name, the server would load a user's dump from the working
    // directory.
    dbfilename: 'meridian-demo-cache.rdb',
    maxmemory: '128mb',
    'maxmemory-policy': 'allkeys-lru',
  };
  const lines = Object.entries(settings).map(([name, value]) => `${name} ${JSON.stringify(value)}\n`);
  writeFileSync(path, lines.join(''), { mode: 0o600 });
  return ['/bin/sh', '-c', KILL_ON_STDIN_CLOSE, program, path];
}
