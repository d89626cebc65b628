import type { Dependencies } from '../dependencies.ts';
import { freeBasePort } from './free-ports.ts';

type Environment = Dependencies['env'];

/** Whether `make run` has started the demo. `make` would take a flag of the demo for one of its own, and refuse it. */
function isRunByMake(env: Environment): boolean {
  return env.MAKELEVEL !== undefined && env.npm_lifecycle_event === 'demo';
}

/** Whether `npm start` in a clone has started the demo. npm passes on only the flags after `--`. */
function isRunByNpmStart(env: Environment): boolean {
  return env.npm_package_name === 'meridian' && env.npm_lifecycle_event === 'start';
}

/** The same `make run` with more flags. `make` passes the variables of its command line on in the environment. */
function makeRun({ ENGINE, CACHE, FLAGS = '' }: Environment, flags: string): string {
  const all = `${FLAGS} ${flags}`.trim().replaceAll(/["$`\\]/g, '\\$&');
  return `make run ${ENGINE ? `ENGINE=${ENGINE} ` : ''}${CACHE ? `CACHE=${CACHE} ` : ''}FLAGS="${all}"`;
}

/** What to do if one of the demo's addresses is taken. */
export async function adviceOnPorts(addresses: readonly string[], basePort: number, env: Environment): Promise<string> {
  const free = await freeBasePort(addresses, basePort);
  if (free === undefined) return 'Choose other ports with --base-port.';
  const flag = `--base-port ${free}`;
  if (isRunByNpmStart(env)) return `To use free ports, run: npm start -- ${flag}`;
  return isRunByMake(env) ? `To use free ports, run: ${makeRun(env, flag)}` : `To use free ports, add ${flag}`;
}

/** Adds to a message that names a flag how `make run` or `npm start` takes flags. */
export function withAdviceOnFlags(message: string, env: Environment): string {
  if (!message.includes(' --') || /make run|npm start/.test(message)) return message;
  const sentence = message.replace(/\.$/, '');
  if (isRunByNpmStart(env)) return `${sentence}. With npm, flags follow two dashes: npm start -- ...`;
  return isRunByMake(env) ? `${sentence}. With make, flags go into a variable: ${makeRun(env, '...')}` : message;
}
