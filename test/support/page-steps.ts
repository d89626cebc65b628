// Runs the shell blocks of a page of the manual, and compares their output with what the page shows.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { dirname } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect } from 'vitest';
import { eventually } from './eventually.ts';
import { patternOf } from './page-examples.ts';

export interface Step {
  readonly commands: string;
  /** The output, if the page shows it. */
  readonly shown: string | undefined;
}

export function stepsOf(page: string): Step[] {
  const blocks = [...page.matchAll(/^```sh\n([^`]+)```\n(?:```text\n([^`]+)```\n)?/gm)];
  const rest = blocks.reduce((left, [block]) => left.replace(block, ''), page);
  expect(rest, 'a block that this test would leave out').not.toContain('```');
  return blocks.map(([, commands = '', shown]) => ({ commands, shown }));
}

/** A reader may run these after any step that causes no fault. `setup` prepares the shell. */
export async function expectHealthy(setup: string, directory: string): Promise<void> {
  const check = () => expectOutput(`${setup}meridian status --check\nmeridian doctor`, undefined, directory);
  // A node needs a moment to notice that a network partition has healed.
  await eventually(() => check().then(() => true), { what: 'status --check and doctor', withinMs: 15_000 });
}

/** The script must fail exactly if the page shows an error of `meridian`. */
export async function expectOutput(script: string, shown: string | undefined, directory: string): Promise<void> {
  const shell = spawn('sh', ['-ec', `exec 2>&1\n${script}`], {
    cwd: directory,
    env: {
      PATH: `${dirname(process.execPath)}:${process.env.PATH}`,
      NO_COLOR: '1',
      MERIDIAN_TIMEOUT_MS: '30000',
      // The page shows what a terminal gets, which is more than a pipe does.
      NODE_OPTIONS: '--import=data:text/javascript,process.stdout.isTTY=true',
    },
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const [output] = await Promise.all([text(shell.stdout), once(shell, 'close')]);
  if (shown !== undefined) expect(output, script + output).toMatch(patternOf(shown));
  const showsFailure = /^meridian: /m.test(shown ?? '');
  expect(shell.exitCode !== 0, script + output).toBe(showsFailure);
}
