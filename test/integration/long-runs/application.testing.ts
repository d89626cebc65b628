import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cp, symlink, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { build } from 'rolldown';
import { onTestFinished } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { freeBasePort } from '../../support/free-ports.ts';
import { ROOT, runProgram } from '../../support/installed-packages.ts';

type Env = Readonly<Record<string, string>>;

const ENV = { ...process.env, NODE_ENV: 'production', NEXT_TELEMETRY_DISABLED: '1', DO_NOT_TRACK: '1' };

/** A copy of test/apps/frameworks with its libraries. Its servers run until the test that started them ends. */
export class Application {
  readonly #installed: string;
  readonly #directory: string;

  /** @param installed a project in which the package is installed */
  static async install(installed: string): Promise<Application> {
    const application = new Application(installed);
    const directory = application.#directory;
    await cp(join(ROOT, 'test/apps/frameworks'), directory, { recursive: true });
    await runProgram(directory, 'npm', ['ci', '--prefer-offline', '--loglevel=error', '--no-audit', '--no-fund']);
    await symlink(join(installed, 'node_modules/meridian'), join(directory, 'node_modules/meridian'));
    return application;
  }

  private constructor(installed: string) {
    this.#installed = installed;
    this.#directory = join(installed, 'application');
  }

  /** Runs a program until it exits by itself, and returns the JSON that it prints. */
  async run<Printed>(program: string, args: readonly string[], env: Env = {}): Promise<Printed> {
    return JSON.parse(await runProgram(this.#directory, program, args, { ...ENV, ...env })) as Printed;
  }

  /** Returns Jest's report. */
  jest(file: string, env: Env = {}, flags: readonly string[] = []): Promise<object> {
    const args = ['--json', '--testTimeout=60000', ...flags, '--testRegex', file];
    return this.run(this.#program('jest'), args, { NODE_ENV: 'test', ...env });
  }

  /** Builds and starts the Next.js project in `directory`, and returns its URL. */
  async startNext(directory: string, env: Env, settings: object = {}): Promise<string> {
    const config = JSON.stringify({ ...settings, turbopack: { root: this.#installed } });
    await writeFile(join(this.#directory, directory, 'next.config.js'), `module.exports = ${config};`);
    await runProgram(this.#directory, this.#program('next'), ['build', directory], { ...ENV, ...env });
    const port = await freeBasePort(1);
    return this.#serve('next', ['start', directory, '--hostname', '127.0.0.1', '--port', `${port}`], port, env);
  }

  /** Bundles a worker, starts it in workerd, and returns its URL. */
  async startWorker(file: string, endpoint: string, compatibilityDate: string): Promise<string> {
    await build({
      input: join(this.#directory, file),
      platform: 'browser',
      output: { file: join(this.#directory, 'bundled.mjs'), codeSplitting: false },
    });
    const port = await freeBasePort(1);
    const settings = `using Workerd = import "/workerd/workerd.capnp";
      const config :Workerd.Config = (
        services = [
          (name = "main", worker = (
            modules = [(name = "worker", esModule = embed "bundled.mjs")],
            compatibilityDate = "${compatibilityDate}",
            bindings = [(name = "ENDPOINT", text = "${endpoint}")]
          )),
          (name = "internet", network = (allow = ["local"])),
        ],
        sockets = [(name = "http", address = "127.0.0.1:${port}", http = (), service = "main")]
      );`;
    await writeFile(join(this.#directory, 'worker.capnp'), settings);
    return this.#serve('workerd', ['serve', 'worker.capnp'], port);
  }

  async #serve(name: string, args: readonly string[], port: number, env: Env = {}): Promise<string> {
    const options = { cwd: this.#directory, env: { ...ENV, ...env }, detached: true };
    const server = spawn(this.#program(name), args, { ...options, stdio: 'ignore' });
    onTestFinished(() => void process.kill(-(server.pid as number), 'SIGKILL'));
    // A request would count as a visit.
    const isListening = async () => {
      const socket = connect(port, '127.0.0.1');
      return once(socket, 'connect').finally(() => socket.destroy());
    };
    await eventually(isListening, { what: `the start of ${name}` });
    return `http://127.0.0.1:${port}`;
  }

  #program(name: string): string {
    return join(this.#directory, 'node_modules/.bin', name);
  }
}
