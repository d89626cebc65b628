// Adapts the demo's hints about flags to how it was started: directly, with `make run` or with `npm start`.

import type { Dependencies } from '../dependencies.ts';
import { findFreeBasePort } from './free-ports.ts';

type Environment = Dependencies['env'];

/** Whether the demo was started by `make run`. `make` would interpret a demo flag as its own, and reject it. */
function isRunByMake(env: Environment): boolean {
  return env.MAKELEVEL !== undefined && env.npm_lifecycle_event === 'demo';
}

/** Whether the demo was started by `npm start` in a clone of the repository. npm forwards only the flags after `--`. */
function isRunByNpmStart(env: Environment): boolean {
  return env.npm_package_name === 'meridian' && env.npm_lifecycle_event === 'start';
}

/** The current `make run` command with additional flags. `make` exports its command-line variables to the environment. */
function makeRunCommand({ ENGINE, CACHE, FLAGS = '' }: Environment, flags: string): string {
  const all = `${FLAGS} ${flags}`.trim().replaceAll(/["$`\\]/g, '\\$&');
  return `make run ${ENGINE ? `ENGINE=${ENGINE} ` : ''}${CACHE ? `CACHE=${CACHE} ` : ''}FLAGS="${all}"`;
}

/** The advice to print if one of the demo's addresses is in use. */
export async function adviceOnPorts(addresses: readonly string[], basePort: number, env: Environment): Promise<string> {
  const free = await findFreeBasePort(addresses, basePort);
  if (free === undefined) return 'Choose other ports with --base-port.';
  const flag = `--base-port ${free}`;
  if (isRunByNpmStart(env)) return `To use free ports, run: npm start -- ${flag}`;
  return isRunByMake(env) ? `To use free ports, run: ${makeRunCommand(env, flag)}` : `To use free ports, add ${flag}`;
}

/** If a message mentions a flag, appends how to pass flags through `make run` or `npm start`. */
export function withAdviceOnFlags(message: string, env: Environment): string {
  if (!message.includes(' --') || /make run|npm start/.test(message)) return message;
  const sentence = message.replace(/\.$/, '');
  if (isRunByNpmStart(env)) return `${sentence}. With npm, flags follow two dashes: npm start -- ...`;
  return isRunByMake(env) ? `${sentence}. With make, flags go into a variable: ${makeRunCommand(env, '...')}` : message;
}
