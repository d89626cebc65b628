// `make conformance` runs the conformance suite against the database in STORE_URL. Arguments are passed to vitest.

import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { join } from 'node:path';
import { describeDatabase } from '@meridian/server/adapters/postgres/settings';
import { ROOT } from '../../tiers/tiers.ts';
import { dropSchemas, givenSettings, openIn, prefixOf } from './schemas.ts';

const run = randomBytes(6).toString('hex');
const prefix = prefixOf(run);
const interruption = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => interruption.abort());
// The schemas must be dropped even if the terminal has closed.
process.stderr.on('error', () => undefined);

async function runSuite(): Promise<number> {
  // A database that cannot be used at all is reported once, and not by each test.
  await (await openIn(`${prefix}0`)).close();
  interruption.signal.throwIfAborted();
  const config = join(import.meta.dirname, 'vitest.config.ts');
  const words = [join(ROOT, 'node_modules/vitest/vitest.mjs'), 'run', '--config', config, ...process.argv.slice(2)];
  const vitest = spawn(process.execPath, words, { stdio: 'inherit', env: { ...process.env, CONFORMANCE_RUN: run } });
  interruption.signal.addEventListener('abort', () => vitest.kill());
  const [code] = await once(vitest, 'exit');
  return code === 0 && !interruption.signal.aborted ? 0 : 1;
}

function report(error: unknown): number {
  process.stderr.write(`conformance: ${(error as Error).message}\n`);
  return 1;
}

try {
  process.stdout.write(`Testing ${describeDatabase(givenSettings())} in the schemas ${prefix}*\n`);
  process.exitCode = await runSuite().catch(report);
  await dropSchemas((name) => name.startsWith(prefix)).catch((cause: Error) => {
    throw new Error(`if any of these schemas were created, they are still there: ${cause.message}`, { cause });
  });
} catch (error) {
  process.exitCode = report(error);
}
