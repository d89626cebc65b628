// @module-tag release/runbooks

import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { beforeEach, describe, expect, it } from 'vitest';
import { Section } from '../../support/manual.ts';
import { put, read } from '../../support/postgres/postgres-transactions.ts';
import { condaProgram } from '../../support/system-packages.ts';
import { expectGuarded, name, open, REJECTION, server, sql, useGuardedDatabase } from './write-guard.testing.ts';

useGuardedDatabase();

describe('pg_restore', () => {
  let directory: string;
  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'meridian-dump-'));
    await run('pg_dump --dbname "$DATABASE_URL" --format custom --file whole.dump');
    return () => rmSync(directory, { recursive: true });
  });

  function run(command: string, database = name): Promise<unknown> {
    const PATH = [dirname(condaProgram('postgresql', 'pg_restore')), process.env.PATH].join(delimiter);
    const env = { PATH, DATABASE_URL: server.url(database) };
    return promisify(execFile)('sh', ['-c', command], { cwd: directory, env });
  }
  const restore = (flags: string, database = name) =>
    run(`pg_restore --dbname "$DATABASE_URL" --exit-on-error ${flags} whole.dump`, database);

  it('restores a whole dump with its guard, into an empty database or over the old one', async () => {
    for (const database of [await server.newDatabase(), name]) {
      await restore('--clean --if-exists', database);
      await expectGuarded(database);
      expect(await read(await open({}, database), 'k')).toBe('v');
    }
  });

  it('cannot add old rows to a store', async () => {
    await expect(restore('--data-only --table records')).rejects.toThrow(REJECTION);
  });

  it("gives a table that was restored alone its indexes and its guard back, with the runbook's command", async () => {
    const indexes = () => sql("SELECT indexdef FROM pg_indexes WHERE schemaname = 'meridian' ORDER BY 1");
    const before = await indexes();
    await restore('--clean --table records');
    expect(await indexes()).toHaveLength(before.length - 2);
    for (const command of new Section('operations/runbooks.md', 'A table was emptied or restored alone').commands())
      await run(command);
    expect(await indexes()).toEqual(before);
    await expectGuarded();
    await put(await open(), 'k', 'new');
  });
});
