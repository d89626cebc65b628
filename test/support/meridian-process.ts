import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { WAIT_MS_MAX } from './timeouts.ts';

const EXECUTABLE = fileURLToPath(new URL('../../bin/meridian', import.meta.url));

export interface MeridianOptions {
  /** The working directory. meridian.yaml is read from here. */
  readonly folder: string;
  readonly env?: Readonly<Record<string, string>>;
  /** A command with arguments that runs the process, for example with its own disk. */
  readonly under?: readonly string[];
  /** Replaces the `bin/meridian` of this checkout. */
  readonly executable?: string | undefined;
}

export interface Ended {
  readonly code: number | null;
  readonly signal: string | null;
}

const running = new Set<ChildProcessByStdio<null, Readable, Readable>>();
// Kill all processes when the tests end for any reason. The nodes of a demo stop when the demo ends.
process.on('exit', () => {
  for (const child of running) child.kill('SIGKILL');
});
process.once('SIGTERM', () => process.exit(143));

/**
 * Tests use no load balancer, so nodes need not keep serving after SIGTERM. Nor do they reject requests when they are slow,
 * because other work on the machine must not change a result.
 */
const FOR_TESTS = { MERIDIAN_STOP_DELAY_MS: '0', MERIDIAN_QUEUE_MS_MAX: '0' };

/** Runs `bin/meridian`, and keeps its output. */
export class MeridianProcess {
  readonly #child: ChildProcessByStdio<null, Readable, Readable>;
  readonly #ended: Promise<Ended>;
  readonly #watchers = new Set<() => void>();
  readonly stdout: string[] = [];
  readonly stderr: string[] = [];
  end: Ended | undefined;

  constructor(
    args: readonly string[],
    { folder: directory, env = {}, under = [], executable = EXECUTABLE }: MeridianOptions,
  ) {
    const [program = executable, ...more] = [...under, executable, ...args];
    this.#child = spawn(program, more, {
      cwd: directory,
      env: {
        ...withoutSettings(process.env),
        NO_COLOR: '1',
        ...FOR_TESTS,
        ...env,
      },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    running.add(this.#child);
    this.#keep(this.#child.stdout, this.stdout);
    this.#keep(this.#child.stderr, this.stderr);
    this.#ended = new Promise((resolve) => {
      this.#child.once('close', (code, signal) => {
        running.delete(this.#child);
        this.end = { code, signal };
        resolve(this.end);
        this.#tell();
      });
    });
  }

  get pid(): number {
    return this.#child.pid as number;
  }

  get ended(): Promise<Ended> {
    return this.#ended;
  }

  /** The log events of a node, in order. `name` is the message of the events. */
  events(name?: string): readonly Record<string, unknown>[] {
    return [...this.stdout, ...this.stderr]
      .filter((line) => line.startsWith('{'))
      .map((line) => JSON.parse(line) as Record<string, unknown>)
      .filter(({ msg }) => name === undefined || msg === name);
  }

  /** Waits until `condition` is true. It is checked after each line of output. Rejects if the process ends first. */
  async waitFor(what: string, condition: () => boolean, withinMs = WAIT_MS_MAX): Promise<void> {
    if (condition()) return;
    await new Promise<void>((resolve, reject) => {
      const finish = (settle: () => void) => {
        clearTimeout(timer);
        this.#watchers.delete(look);
        settle();
      };
      const fail = (why: string) => finish(() => reject(new Error(`${why} before ${what}:\n${this.tail()}`)));
      const look = () => {
        if (condition()) finish(resolve);
        else if (this.end) fail(`the process ended (${JSON.stringify(this.end)})`);
      };
      const timer = setTimeout(() => fail(`${withinMs} ms passed`), withinMs);
      this.#watchers.add(look);
      look();
    });
  }

  /** The last lines of its output, for error messages. */
  tail(): string {
    return [...this.stdout.slice(-20), ...this.stderr.slice(-20)].join('\n');
  }

  signal(signal: 'SIGTERM' | 'SIGKILL' | 'SIGHUP' | 'SIGSTOP' | 'SIGCONT'): void {
    this.#child.kill(signal);
  }

  /** Sends SIGTERM, and waits for the end. */
  stop(): Promise<Ended> {
    this.signal('SIGTERM');
    return this.#ended;
  }

  /** Sends SIGKILL, and waits for the end. */
  kill(): Promise<Ended> {
    this.signal('SIGKILL');
    return this.#ended;
  }

  #keep(stream: Readable, lines: string[]): void {
    createInterface({ input: stream }).on('line', (line) => {
      lines.push(line);
      this.#tell();
    });
  }

  #tell(): void {
    for (const watcher of [...this.#watchers]) watcher();
  }
}

/** Runs a command, and waits for its end. */
export async function runMeridian(
  args: readonly string[],
  options: MeridianOptions,
): Promise<Ended & { stdout: string[]; stderr: string[] }> {
  const process = new MeridianProcess(args, options);
  const ended = await process.ended;
  return { ...ended, stdout: process.stdout, stderr: process.stderr };
}

function withoutSettings(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(env).filter(([name]) => !name.startsWith('MERIDIAN_')));
}
