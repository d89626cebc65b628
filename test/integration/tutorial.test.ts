// @module-tag ci

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, readFile, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { assert, expect, it, onTestFinished } from 'vitest';
import { startDemo } from '../support/demo.ts';
import { eventually } from '../support/eventually.ts';
import { patternOf, withPortsOf } from '../support/page-examples.ts';

const ROOT = resolve(import.meta.dirname, '../..');

const ENV = {
  PATH: `${dirname(process.execPath)}:${process.env.PATH}`,
  NO_COLOR: '1',
  MERIDIAN_TIMEOUT_MS: '30000',
  // The page shows what a terminal gets, which is more than a pipe does.
  NODE_OPTIONS: '--import=data:text/javascript,process.stdout.isTTY=true',
};

/** The page tells its reader to repeat a read that comes too early. Writes and reads of `shop` get one attempt. */
const READ_THAT_MAY_LAG = /^\w+ get \S+( --consistency quorum)?\n$/;

interface Step {
  readonly commands: string;
  /** The output, if the page shows it. */
  readonly shown: string | undefined;
}

function stepsOf(page: string): Step[] {
  const blocks = [...page.matchAll(/^```sh\n([^`]+)```\n(?:```text\n([^`]+)```\n)?/gm)];
  const rest = blocks.reduce((left, [block]) => left.replace(block, ''), page);
  expect(rest, 'a block that this test would leave out').not.toContain('```');
  return blocks.map(([, commands = '', shown]) => ({ commands, shown }));
}

async function expectOutput(script: string, shown: string | undefined, folder: string): Promise<void> {
  const shell = spawn('sh', ['-ec', `exec 2>&1\n${script}`], {
    cwd: folder,
    env: ENV,
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const [output] = await Promise.all([text(shell.stdout), once(shell, 'close')]);
  if (shown !== undefined) expect(output, script + output).toMatch(patternOf(shown));
  const showsFailure = /^meridian: /m.test(shown ?? '');
  expect(shell.exitCode !== 0, script + output).toBe(showsFailure);
}

it('the commands of docs/tutorial.md print what the page shows', async () => {
  const [start, definitions, ...steps] = stepsOf(await readFile(join(ROOT, 'docs/tutorial.md'), 'utf8'));
  const dataDir = /^make run FLAGS="--data-dir (\S+)"\n$/.exec(start?.commands ?? '')?.[1];
  assert(dataDir && definitions && steps.length > 0, 'The page must start the demo, and then prepare a shell.');

  const folder = await mkdtemp(join(tmpdir(), 'meridian-tutorial-'));
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  await symlink(join(ROOT, 'bin'), join(folder, 'bin'));
  await mkdir(join(folder, dataDir), { recursive: true });
  const demo = await startDemo({ wan: 'measured', dataDir: join(folder, dataDir) });
  onTestFinished(() => demo.remove());

  let isSplit = false;
  for (const { commands, shown } of steps) {
    // On a busy machine, nodes can take each other for unreachable for a moment.
    if (!isSplit) await demo.waitUntilConnected();
    const run = () => expectOutput(withPortsOf(demo, definitions.commands + commands), shown, folder);
    if (READ_THAT_MAY_LAG.test(commands)) await eventually(() => run().then(() => true), { what: commands });
    else await run();
    if (commands.includes(' wan ')) isSplit = commands.includes(' wan split ');
  }
});
