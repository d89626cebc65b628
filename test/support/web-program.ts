import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { eventually } from './eventually.ts';
import { freeBasePort } from './free-ports.ts';

export interface Command {
  readonly program: string;
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

/** Another program that serves HTTP on a free loopback port. */
export interface WebProgram {
  readonly url: string;
  stop(): Promise<void>;
}

/** Starts the command for a `HOST:PORT`, and waits until it responds there. */
export async function startWebProgram(commandFor: (address: string) => Command): Promise<WebProgram> {
  const address = `127.0.0.1:${await freeBasePort(1)}`;
  const url = `http://${address}`;
  const { program, args, env } = commandFor(address);
  const child = spawn(program, args, { env: { ...process.env, ...env }, stdio: ['ignore', 'ignore', 'pipe'] });
  let errors = '';
  child.stderr.on('data', (chunk) => {
    errors += chunk;
  });
  const kill = () => child.kill('SIGKILL');
  process.once('exit', kill);
  const closed = once(child, 'close').finally(() => process.off('exit', kill));
  const isUpOrEnded = async () => child.exitCode !== null || (await (await fetch(url)).text()) !== undefined;
  await eventually(isUpOrEnded, { what: `an answer of ${program}`, everyMs: 50 });
  if (child.exitCode !== null) {
    await closed;
    throw new Error(`${program} has ended: ${errors}`);
  }
  return {
    url,
    async stop() {
      kill();
      await closed;
    },
  };
}
