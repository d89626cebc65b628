import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { chromium } from 'playwright-core';
import { build } from 'rolldown';
import { filledOnce } from '../../support/cache-directory.ts';
import { runProgram } from '../../support/installed-packages.ts';
import { requireSystemPackage } from '../../support/system-packages.ts';
import type * as scenarios from './scenarios.ts';

export interface Runtime extends AsyncDisposable {
  /** Runs a scenario in a new process or browser context, so that it has no open connections. */
  run(scenario: keyof typeof scenarios, setup: scenarios.Setup): Promise<unknown>;
}

/** @param name `node`, `chromium`, or an npm package with its version, such as `deno@2.9.6` */
export async function startRuntime(name: string, directory: string): Promise<Runtime> {
  const input = join(import.meta.dirname, 'scenarios.ts');
  // The built package, with the export conditions of the runtime.
  const conditionNames = name === 'chromium' ? ['browser', 'import'] : [name.replace(/@.*/, ''), 'node', 'import'];
  const resolve = { alias: { '@meridian/client': 'meridian/client' }, conditionNames };
  const { output } = await build({ input, resolve, write: false, output: { format: 'iife', name: 'scenarios' } });
  const expressionOf = (scenario: string, setup: scenarios.Setup) =>
    `(() => { ${output[0].code}\nreturn scenarios.${scenario}(${JSON.stringify(setup)}); })()`;
  if (name === 'chromium') {
    requireSystemPackage('chromium');
    // Chromium has no sandbox for root.
    const browser = await chromium.launch({ executablePath: '/usr/bin/chromium', args: ['--no-sandbox'] });
    return {
      async run(scenario, setup) {
        await using page = await browser.newPage();
        await page.goto(setup.control);
        return await page.evaluate(expressionOf(scenario, setup));
      },
      [Symbol.asyncDispose]: () => browser.close(),
    };
  }
  const program = name === 'node' ? process.execPath : npmProgram(name);
  const args = name.startsWith('deno') ? ['run', '--no-config', '--allow-net=127.0.0.1'] : [];
  const env = { ...process.env, DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1' };
  return {
    async run(scenario, setup) {
      const file = join(directory, `${crypto.randomUUID()}.mjs`);
      await writeFile(file, `console.log(JSON.stringify(await ${expressionOf(scenario, setup)}));`);
      return JSON.parse(await runProgram(directory, program, [...args, file], env));
    },
    [Symbol.asyncDispose]: async () => {},
  };
}

/** Installs an npm package such as `bun@1.5.0` in the user's cache, and returns the path of its program. */
export function npmProgram(specifier: string): string {
  const project = filledOnce(specifier, (cwd) => {
    writeFileSync(join(cwd, 'package.json'), '{"private":true}');
    execFileSync('npm', ['install', '--no-audit', '--no-fund', specifier], { cwd, stdio: 'pipe', timeout: 300_000 });
  });
  return join(project, 'node_modules/.bin', specifier.replace(/@.*/, ''));
}
