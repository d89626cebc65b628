// @module-tag release/clients

import { once } from 'node:events';
import { cp, readFile, writeFile } from 'node:fs/promises';
import { createServer, request, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { cacheFolder } from '../../support/cache-folder.ts';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { ROOT, runProgram } from '../../support/installed-packages.ts';
import { requireSystemPackage } from '../../support/system-packages.ts';

let cluster: Cluster;
/** Stands in front of the node in Washington. It passes everything on, but loses the answers to transactions. */
let proxy: Server;
let lostAnswers = 0;

beforeAll(async () => {
  cluster = await newCluster({ virginia: ['virginia-1'], tokyo: ['tokyo-1'] });
  await cluster.startAll();
  proxy = createServer((asked, reply) => {
    const { method, headers, url = '' } = asked;
    const passed = request(cluster.url('virginia-1') + url, { method, headers }, (answer) => {
      if (url.endsWith('/transaction')) {
        if (answer.statusCode === 200) lostAnswers += 1;
        answer.resume();
        reply.destroy();
      } else answer.pipe(reply.writeHead(answer.statusCode as number, answer.headers));
    });
    asked.pipe(passed.on('error', () => reply.destroy()));
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
});
afterAll(async () => {
  proxy?.close();
  await cluster?.remove();
});

it.each([
  ['python', 'python3', ['shop.py']],
  ['go', 'go', ['run', 'shop.go']],
] as const)('runs the examples in %s, which print what their comments say', async (language, program, args) => {
  requireSystemPackage(program);
  const guide = await readFile(join(ROOT, 'docs/guide/python-and-go.md'), 'utf8');
  const blocks = [...guide.matchAll(/^```(\w+)\n(.*?)^```/gms)].filter(([, name]) => name === language);
  const source = blocks
    .map(([, , block]) => block)
    .join('\n')
    .replace('127.0.0.1:8001', `127.0.0.1:${(proxy.address() as AddressInfo).port}`)
    .replace('127.0.0.1:8003', cluster.place('tokyo-1').http);
  const comments = [...source.matchAll(/(?:print|Println)\(.*\) +(?:#|\/\/) (.*)/g)].map(([, line]) => `${line}\n`);
  expect(comments).toHaveLength(7);
  await writeFile(join(cluster.folder, args.at(-1) as string), source);
  lostAnswers = 0;

  const env = { ...process.env, GOCACHE: cacheFolder('go-build') };
  expect(await runProgram(cluster.folder, program, args, env)).toBe(comments.join(''));

  // The transaction was applied in Washington and sent again to Tokyo, yet took only one of the three lamps.
  expect(lostAnswers).toBeGreaterThan(0);
  expect(await cluster.client('tokyo-1', { namespace: 'exact' }).get('stock')).toMatchObject({ value: 2 });
});

it('serves a client that was generated from its description', async () => {
  const alone = await newCluster({ us: ['us-1'] });
  try {
    const folder = join(alone.folder, 'generated');
    await cp(join(ROOT, 'test/generated-client'), folder, { recursive: true });
    await Promise.all([alone.startAll(), runProgram(folder, 'npm', ['ci', '--ignore-scripts', '--no-audit'])]);
    await writeFile(join(folder, 'openapi.json'), await (await fetch(`${alone.url('us-1')}/openapi.json`)).text());
    const generator = 'node_modules/.bin/openapi-ts';
    await runProgram(folder, process.execPath, [generator, '--input', './openapi.json', '--output', 'client']);
    await runProgram(folder, join(ROOT, 'node_modules/.bin/tsc'), ['--typeRoots', join(ROOT, 'node_modules/@types')]);
    const printed = await runProgram(folder, process.execPath, ['compiled/program.mjs', alone.url('us-1')]);
    expect(printed).toBe('The generated client works.\n');
  } finally {
    await alone.remove();
  }
});
