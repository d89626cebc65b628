import { join } from 'node:path';
import { expect } from 'vitest';
import { REDIS_PORT_OFFSET } from '../../support/demo.ts';
import { freeBasePort } from '../../support/free-ports.ts';
import { MeridianProcess } from '../../support/meridian-process.ts';

const PEER_PORT_OFFSET = 1_000;

/** Runs the demo of the package that is installed in `project` until `use` ends. */
export async function demoFrom(
  project: string,
  regions: readonly string[],
  env: Readonly<Record<string, string>>,
  use: (endpoints: readonly string[]) => Promise<void>,
): Promise<void> {
  const port = await freeBasePort(regions.length, PEER_PORT_OFFSET, REDIS_PORT_OFFSET);
  const args = ['demo', '--regions', regions.join(), '--base-port', String(port), '--data-dir', 'data', '--no-wan'];
  const executable = join(project, 'node_modules/.bin/meridian');
  const demo = new MeridianProcess(args, { folder: project, env, executable });
  try {
    await demo.waitFor('ready', () => demo.stdout.includes('ready'));
    expect(demo.stdout.join('\n')).toContain('\nnpx meridian status');
    const endpoints = regions.map((_region, at) => `http://127.0.0.1:${port + at}`);
    // After `ready`, strong reads work in every region. This key does not exist.
    for (const endpoint of endpoints) expect((await fetch(`${endpoint}/kv/any?consistency=strong`)).status).toBe(404);
    await use(endpoints);
  } finally {
    await demo.stop();
  }
}
