// @module-tag ci

import { execSync } from 'node:child_process';
import { MeridianClient } from '@meridian/client/client';
import { expect, it } from 'vitest';
import { demoProject } from '../support/small-demo.ts';

it('starts three replicas in three zones, which survive the crash that the demo suggests', async () => {
  const { folder, basePort, start, run } = await demoProject();
  const endpoint = `http://127.0.0.1:${basePort}`;
  const client = new MeridianClient({ endpoint });
  const demo = await start('--zones', '3');
  expect((await client.namespace('default')).placement).toEqual({ 'us-east': 3 });
  await client.put('cart', 'tea');

  const crash = 'kill -9 $(cat .meridian/zones/us-east-3.pid)';
  expect(demo.stdout).toContain(crash);
  execSync(crash, { cwd: folder });
  await demo.waitFor('the crash', () => demo.stdout.some((line) => line.startsWith('us-east-3 ended')));
  expect((await client.get('cart', { consistency: 'quorum' }))?.value).toBe('tea');

  expect(await run(['demo', 'add-node', 'mars'])).toEqual({ code: 2, text: expect.stringContaining('it has us-east') });
});
