import { EventEmitter } from 'node:events';
import { PassThrough, Readable, Writable } from 'node:stream';
import { openBackup } from '@meridian/server/serve/open-backup-target';
import { lockFile } from '../adapters/system/file-lock.ts';
import type { Dependencies, Output } from './dependencies.ts';
import { run } from './program.ts';

export interface Outcome {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

export interface CommandOptions {
  readonly folder?: string;
  readonly env?: Readonly<Record<string, string>>;
  readonly stdin?: string | Uint8Array | Readable;
  readonly isTerminal?: boolean;
  /** Somebody sits at the terminal, and can answer questions. */
  readonly isInteractive?: boolean;
  readonly serve?: Dependencies['serve'];
  readonly openBackup?: Dependencies['openBackup'];
  readonly openLog?: NonNullable<Dependencies['openLog']>;
  readonly signals?: EventEmitter;
  /** Replaces the output that `runCommand` collects. */
  readonly stdout?: Output;
}

/** An output whose writes fail with `code`. It stays open after an error, as `process.stdout` does. */
export function failingOutput(code: string): Output {
  const error = Object.assign(new Error(code), { code });
  return new Writable({ autoDestroy: false, write: (_chunk, _encoding, done) => done(error) });
}

/** Runs one command line in this process, and returns its exit code and output. */
export async function runCommand(args: readonly string[], options: CommandOptions = {}): Promise<Outcome> {
  const streams = { out: new PassThrough(), err: new PassThrough() };
  const texts = { out: '', err: '' };
  for (const name of ['out', 'err'] as const) {
    if (options.isTerminal) Object.assign(streams[name], { isTTY: name === 'out', columns: 80 });
    streams[name].setEncoding('utf8').on('data', (text: string) => {
      texts[name] += text;
    });
  }
  if (options.isInteractive) Object.assign(streams.err, { isTTY: true });
  const stdin = Object.assign(stdinOf(options), { isTTY: options.isInteractive === true });
  const code = await run(args, {
    serve: options.serve ?? (() => Promise.reject(new Error('this test starts no node'))),
    stdout: options.stdout ?? (streams.out as Output),
    stderr: streams.err as Output,
    stdin,
    env: { NO_COLOR: '1', ...options.env },
    workingDirectory: options.folder ?? '/nonexistent',
    version: '1.2.3',
    selfCommand: [],
    signals: options.signals ?? new EventEmitter(),
    openBackup: options.openBackup ?? openBackup,
    ...(options.openLog && { openLog: options.openLog }),
    lockFile,
  });
  await new Promise((resolve) => setImmediate(resolve));
  return { code, ...texts };
}

function stdinOf({ stdin }: CommandOptions): Readable {
  if (stdin instanceof Readable) return stdin;
  return Readable.from(stdin === undefined ? [] : [Buffer.from(stdin)]);
}
