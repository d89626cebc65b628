// @module-tag release/operations

import { chmod, mkdtemp, readFile, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { it, onTestFinished } from 'vitest';
import { eventually } from '../support/eventually.ts';
import { freeBasePort } from '../support/free-ports.ts';
import { MeridianProcess } from '../support/meridian-process.ts';
import { expectHealthy, expectOutput, stepsOf } from '../support/page-steps.ts';
import { requireSystemPackage } from '../support/system-packages.ts';

const ROOT = resolve(import.meta.dirname, '../..');

/** Blocks that only prepare the shell. Each later block runs in a new shell, and so begins with them. */
const SHELL_SETUP = /^(?:(?:export|unset|\w+\(\)) .*\n)+$/;
/** The page says that these take a moment to show their result. */
const READ_THAT_MAY_LAG = /^\w+ (?:get|inspect) \S+(?: --consistency quorum)?\n$/;

/** The arguments of `meridian` for a command such as `make run ENGINE=postgres FLAGS="--secure"`. */
function demoArguments(command: string): string[] {
  const variables = [...command.matchAll(/(\w+)=(?:"([^"]*)"|(\S+))/g)];
  return variables.flatMap(([, name = '', quoted, word]) =>
    name === 'FLAGS' ? (quoted ?? '').split(' ') : [`--${name.toLowerCase()}`, word ?? ''],
  );
}

it('the commands of docs/tour.md print what the page shows, and leave the demo healthy', {
  timeout: 600_000,
}, async () => {
  for (const program of ['curl', 'redis-server'] as const) requireSystemPackage(program);
  const directory = await mkdtemp(join(tmpdir(), 'meridian-tour-'));
  // As root, PostgreSQL runs as another user.
  await chmod(directory, 0o755);
  await symlink(join(ROOT, 'bin'), join(directory, 'bin'));
  const basePort = await freeBasePort(4, 899, 1_000, 2_000, 2_099, 3_000);
  const page = await readFile(join(ROOT, 'docs/tour.md'), 'utf8');
  const onFreePorts = page.replace(/\b(?:800\d|8900)\b/g, (port) => String(Number(port) - 8_001 + basePort));

  let demo: MeridianProcess | undefined;
  onTestFinished(async () => {
    await demo?.stop();
    await rm(directory, { recursive: true, force: true, maxRetries: 5 });
  });
  let setup = '';
  let isSplit = false;
  for (const { commands, shown } of stepsOf(onFreePorts)) {
    const run = () => expectOutput(setup + commands, shown, directory);
    if (commands.startsWith('make run')) {
      await demo?.stop();
      const flags = [...demoArguments(commands), '--base-port', String(basePort)];
      const started = new MeridianProcess(['demo', ...flags], { folder: directory });
      demo = started;
      await started.waitFor('ready', () => started.stdout.includes('ready'));
    } else if (SHELL_SETUP.test(commands)) setup += commands;
    else if (READ_THAT_MAY_LAG.test(commands)) await eventually(() => run().then(() => true), { what: commands });
    else await run();
    if (commands.includes(' wan ')) isSplit = !commands.includes(' wan heal');
    if (!isSplit && !commands.startsWith('make run')) await expectHealthy(setup, directory);
  }
});
