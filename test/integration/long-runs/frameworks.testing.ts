import { spawn } from 'node:child_process';
import { cp, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { build } from 'rolldown';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { freeBasePort } from '../../support/free-ports.ts';
import { ROOT, runProgram } from '../../support/installed-packages.ts';

/** Runs the application of test/frameworks with the package that is installed in the folder `installed`. */
export function describeFrameworks(installed: () => string): void {
  describe('an application with the package', () => {
    let cluster: Cluster;
    let folder: string;
    let env: NodeJS.ProcessEnv;
    beforeAll(async () => {
      cluster = await newCluster({ home: ['home'] });
      await cluster.start('home');
      folder = join(installed(), 'application');
      env = { ...process.env, NODE_ENV: 'production', NEXT_TELEMETRY_DISABLED: '1', ENDPOINT: cluster.url('home') };
      await cp(join(ROOT, 'test/frameworks'), folder, { recursive: true });
      await runProgram(folder, 'npm', ['ci', '--prefer-offline', '--loglevel=error', '--no-audit', '--no-fund']);
      await symlink(join(installed(), 'node_modules/meridian'), join(folder, 'node_modules/meridian'));
    }, 300_000);
    afterAll(() => cluster.remove());

    /** Starts a server that counts its visits, and visits it one at a time and then many at once. */
    async function expectCounting(url: string, program: string, args: readonly string[]): Promise<void> {
      const server = spawn(join(folder, 'node_modules/.bin', program), args, {
        cwd: folder,
        env,
        stdio: 'ignore',
        detached: true,
      });
      onTestFinished(() => void process.kill(-(server.pid as number), 'SIGKILL'));
      const visit = async () => (await fetch(url)).text();
      expect(await eventually(visit, { what: `the start of ${program}` })).toBe('1');
      for (const visits of ['2', '3', '4']) expect(await visit()).toBe(visits);
      await Promise.all(Array.from({ length: 10 }, visit));
      expect(await visit()).toBe('15');
    }

    it('is tested in Jest', async () => {
      const printed = await runProgram(folder, 'node_modules/.bin/jest', ['--json', '--testRegex', 'cart.jest.js']);
      expect(JSON.parse(printed)).toMatchObject({ success: true, numPassedTests: 2 });
    });

    it('reads nothing stale in Next.js', async () => {
      await writeFile(
        join(folder, 'next.config.js'),
        `module.exports = { turbopack: { root: ${JSON.stringify(installed())} } };`,
      );
      await runProgram(folder, 'node_modules/.bin/next', ['build'], env);
      const port = String(await freeBasePort(1));
      await expectCounting(`http://127.0.0.1:${port}/visits`, 'next', [
        'start',
        '--hostname',
        '127.0.0.1',
        '--port',
        port,
      ]);
    }, 300_000);

    it('runs in workerd', async () => {
      await build({
        input: join(folder, 'worker.mjs'),
        platform: 'browser',
        output: { file: join(folder, 'bundled.mjs'), codeSplitting: false },
      });
      const address = `127.0.0.1:${await freeBasePort(1)}`;
      const settings = `using Workerd = import "/workerd/workerd.capnp";
        const config :Workerd.Config = (
          services = [
            (name = "main", worker = (
              modules = [(name = "worker", esModule = embed "bundled.mjs")],
              compatibilityDate = "2025-09-01",
              bindings = [(name = "ENDPOINT", text = "${cluster.url('home')}")]
            )),
            (name = "internet", network = (allow = ["local"])),
          ],
          sockets = [(name = "http", address = "${address}", http = (), service = "main")]
        );`;
      await writeFile(join(folder, 'worker.capnp'), settings);
      await expectCounting(`http://${address}/`, 'workerd', ['serve', 'worker.capnp']);
    });
  });
}
