// @module-tag release/clients

// The client takes its `Agent` from undici's global dispatcher, which a mere import of the npm package can replace.

import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { filledOnce } from '../../support/cache-directory.ts';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { runProgram } from '../../support/installed-packages.ts';
import { directoryOfNode } from '../../support/older-nodes.ts';
import { ROOT } from '../../tiers/tiers.ts';

const UNDICI = { 6: '6.29.2', 7: '7.30.5', 8: '8.14.1' } as const;
const WRAP_FETCH = 'const { fetch: inner } = globalThis; globalThis.fetch = (input, init) => inner(input, init);';
const USE_ITS_FETCH = "globalThis.fetch = (await import('undici')).fetch;";
/** What the application does before its first call, and between two rounds of calls. */
const SETUPS = {
  'is imported first': ["await import('undici');", ''],
  'is imported under a wrapped fetch': [`await import('undici'); ${WRAP_FETCH}`, ''],
  'supplies the global fetch': [USE_ITS_FETCH, ''],
  'is imported later': [WRAP_FETCH, "await import('undici');"],
  'supplies the global fetch later': ['', USE_ITS_FETCH],
};

let cluster: Cluster;
beforeAll(async () => {
  cluster = await newCluster({ us: ['us-1'] });
  await cluster.startAll();
  await cluster.client('us-1').putNamespace('exact', { mode: 'strong' });
});
afterAll(() => cluster?.remove());

function projectWith(undici: string): string {
  return filledOnce(`undici-${undici}`, (cwd) => {
    writeFileSync(join(cwd, 'package.json'), '{"private":true}');
    execFileSync('npm', ['install', '--no-audit', '--no-fund', `undici@${undici}`], { cwd, stdio: 'pipe' });
  });
}

const programOf = (before: string, between: string): string => `
  ${before}
  const { MeridianClient } = await import(${JSON.stringify(join(ROOT, 'packages/client/dist/client/src/index.js'))});
  const client = new MeridianClient({ endpoint: '${cluster.url('us-1')}', namespace: 'exact' });
  const text = 'a value that is worth compressing. '.repeat(100);
  async function round(prefix = crypto.randomUUID()) {
    const keys = [1, 2, 3, 4].map((at) => prefix + at);
    await Promise.all(keys.map((key) => client.put(key, text)));
    const entries = await Promise.all(keys.map((key) => client.get(key)));
    let events = 0;
    for await (const { type } of client.watch(prefix)) if (type === 'ready') break; else if (type !== 'reset') events++;
    return [entries.every(({ value }) => value === text), events];
  }
  const first = await round();
  ${between}
  console.log(JSON.stringify([first, await round()]));`;

describe.each(['20.20.2', '22.24.0', '24.24.0', '25.9.0', process.versions.node])('in Node %s', (version) => {
  // undici 8 needs Node 22.
  const majors = version.startsWith('20.') ? ([6, 7] as const) : ([6, 7, 8] as const);
  it.each(majors.flatMap((major) => Object.entries(SETUPS).map(([what, code]) => [major, what, code] as const)))(
    'calls and watches work if undici %i %s',
    async (major, _what, [before = '', between = '']) => {
      const directory = version === process.versions.node ? dirname(process.execPath) : directoryOfNode(version);
      const args = ['--input-type=module', '-e', programOf(before, between)];
      const output = await runProgram(projectWith(UNDICI[major]), join(directory, 'node'), args);
      expect(JSON.parse(output)).toEqual(Array(2).fill([true, 4]));
    },
  );
});
