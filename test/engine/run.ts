// The simulator replaces the storage engine, so this tests the real one, with tables of 1 MiB that fill three levels within seconds. Each
// read must return what a plain map held at some moment during the call. After each start, all rows and both indexes must agree with the
// map. After each stop, the files are searched for versions in the wrong order.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { inspectTables } from '@meridian/server/adapters/leveldb/repair/inspect-tables';
import type { Outcome } from '../simulation/kinds.ts';
import { SeededRandom } from '../simulation/ports/seeded-random.ts';

const UPDATES_IN_A_LIFE = { least: 200, most: 400 };

export function runSeed(seed: number): Promise<Outcome> {
  return runLives(seed, ['kill', 'stop', 'kill', 'kill', 'stop', 'kill', 'stop']);
}

/**
 * Runs the real embedded store against a plain map, in several processes one after the other. The seed fixes the updates, but not the timing
 * of reads, compactions and kills. So a failure comes back often, not always.
 *
 * `ends` says how each process ends. One that is stopped checks all of the store once more.
 */
export async function runLives(seed: number, ends: readonly ('kill' | 'stop')[]): Promise<Outcome> {
  const random = new SeededRandom(seed);
  const path = await mkdtemp(join(tmpdir(), 'meridian-engine-'));
  try {
    let acknowledged = 0;
    for (const end of ends) {
      const endAt = acknowledged + random.between(UPDATES_IN_A_LIFE.least, UPDATES_IN_A_LIFE.most);
      const life = spawn(process.execPath, [join(import.meta.dirname, 'life.ts'), path, `${seed}`, `${acknowledged}`]);
      life.stdin.on('error', () => undefined);
      createInterface(life.stdout).on('line', (line) => {
        acknowledged = Number(line);
        if (acknowledged < endAt) return;
        if (end === 'kill') life.kill('SIGKILL');
        else life.stdin.end();
      });
      const [errors, [code, signal]] = await Promise.all([text(life.stderr), once(life, 'close')]);
      const isAsPlanned = end === 'kill' ? life.killed && signal === 'SIGKILL' : code === 0;
      if (!isAsPlanned) return { failure: `after ${acknowledged} updates it ended with ${code ?? signal}: ${errors}` };
      // The files show what no lookup has met yet, and the entries of the indexes that readers skip.
      const { faults } = await inspectTables(join(path, 'leveldb', 'rows'));
      if (Object.values(faults).some((count) => count > 0))
        return { failure: `its tables have ${JSON.stringify(faults)}` };
    }
    return {};
  } finally {
    await rm(path, { recursive: true, force: true });
  }
}
