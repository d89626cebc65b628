import { execFileSync } from 'node:child_process';
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { freeBasePort } from './free-ports.ts';
import { MeridianProcess } from './meridian-process.ts';

/** A user's git repository, in which demos of one region start, until the current test ends. */
export async function demoProject() {
  const directory = mkdtempSync(join(tmpdir(), 'meridian-project-'));
  // As root, PostgreSQL runs as another user.
  chmodSync(directory, 0o755);
  const git = (...args: readonly string[]) =>
    execFileSync('git', args, { cwd: directory, encoding: 'utf8', stdio: 'pipe' });
  git('init');
  const basePort = await freeBasePort(3, 1_000, 2_000, 2_099);
  const started: MeridianProcess[] = [];
  onTestFinished(async () => {
    for (const one of started) await one.stop();
    rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  });
  const spawn = (args: readonly string[], env: Record<string, string> = {}) => {
    const one = new MeridianProcess(args, { folder: directory, env });
    started.push(one);
    return one;
  };
  return {
    folder: directory,
    basePort,
    untracked: () => git('status', '--porcelain', '--untracked-files=all'),
    /** Resolves when the demo is ready. */
    start: async (...flags: readonly string[]): Promise<MeridianProcess> => {
      const usual = ['--regions', 'us-east', '--no-wan', '--redis-listen', 'off', '--base-port', String(basePort)];
      const demo = spawn(['demo', ...usual, ...flags]);
      await demo.waitFor('ready', () => demo.stdout.includes('ready'));
      return demo;
    },
    run: async (args: readonly string[], env?: Record<string, string>) => {
      const command = spawn(args, env);
      const { code } = await command.ended;
      return { code, text: [...command.stdout, ...command.stderr].join('\n') };
    },
  };
}
