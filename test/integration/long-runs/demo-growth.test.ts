// @module-tag release/operations

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { MeridianClient } from '@meridian/client/client';
import { expect, it } from 'vitest';
import { demoProject } from '../../support/small-demo.ts';

const storesOf = async (client: MeridianClient) =>
  (await client.layout()).regions.flatMap(({ stores }) => stores.map(({ name }) => name));

it('adds a node with its own database, which is still there after the demo was killed', async () => {
  const { basePort, start, run } = await demoProject();
  const added = new MeridianClient({ endpoint: `http://127.0.0.1:${basePort + 1}`, session: false });
  const demo = await start('--engine', 'postgres');
  expect(await run(['demo', 'add-node', 'us-est'])).toMatchObject({
    code: 2,
    text: expect.stringContaining("'us-east'"),
  });
  expect(await run(['demo', 'add-node', 'us-east'])).toMatchObject({ code: 0 });
  await added.put('a', 1);
  await demo.kill();
  await start('--engine', 'postgres');
  expect([await storesOf(added), (await added.get('a'))?.value]).toEqual([['us-east-1', 'us-east-2'], 1]);
});

it('adds a node with TLS, and then a region, although the cluster file no longer defines the layout', async () => {
  const { folder: directory, basePort, start, run } = await demoProject();
  const read = (name: string) => readFileSync(join(directory, '.meridian/demo', name), 'utf8');
  const clientAt = (port: number) =>
    new MeridianClient({
      endpoint: `https://127.0.0.1:${port}`,
      ca: read('tls/ca.pem'),
      token: read('admin.token').trim(),
    });
  const demo = await start('--secure');
  await clientAt(basePort).put('a', 1);
  expect(await run(['demo', 'add-node'])).toMatchObject({ code: 0 });
  await demo.stop();
  await start('--secure', '--regions', 'eu-west,us-east');
  const added = clientAt(basePort + 2);
  expect([await storesOf(added), (await added.get('a'))?.value]).toEqual([['us-east-1', 'us-east-2', 'eu-west-1'], 1]);
});

it('adds a region to a demo whose layout never changed, and stays as it was if the layout cannot take a node', async () => {
  const { folder: directory, basePort, start, run } = await demoProject();
  const clientAt = (port: number) => new MeridianClient({ endpoint: `http://127.0.0.1:${port}`, session: false });
  const read = (name: string) => readFileSync(join(directory, '.meridian/demo', name), 'utf8');
  const demo = await start();
  await clientAt(basePort).put('a', 1);
  await demo.stop();
  await start('--regions', 'us-east,eu-west');
  expect((await clientAt(basePort + 1).get('a'))?.value).toBe(1);

  const [before, pid] = [read('cluster.yaml'), Number(read('eu-west-1.pid'))];
  process.kill(pid, 'SIGSTOP');
  try {
    await expect.poll(async () => (await clientAt(basePort).health()).status, { timeout: 30_000 }).not.toBe('ok');
    expect(await run(['demo', 'add-node'])).toMatchObject({
      code: 1,
      text: expect.stringContaining('could not be added to the layout'),
    });
  } finally {
    process.kill(pid, 'SIGCONT');
  }
  expect(read('cluster.yaml')).toBe(before);
});
