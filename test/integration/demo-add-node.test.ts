// @module-tag release/operations

import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { MeridianClient } from '@meridian/client/client';
import { expect, it } from 'vitest';
import { demoProject } from '../support/small-demo.ts';

it("adds a node to a demo in a user's project, moves keys to it, and keeps both over a restart", async () => {
  const { folder: directory, basePort, start, run, untracked } = await demoProject();
  const clientAt = (port: number) => new MeridianClient({ endpoint: `http://127.0.0.1:${port}`, session: false });
  const [first, added] = [clientAt(basePort), clientAt(basePort + 1)];
  const keys = Array.from({ length: 100 }, (_none, at) => `key-${at}`);
  writeFileSync(join(directory, 'notes.txt'), 'mine');
  const demo = await start('--data-dir', '.');
  for (const key of keys) await first.put(key, key);

  const { code, text } = await run(['demo', 'add-node', '--data-dir', '.']);
  expect([code, text]).toEqual([
    0,
    expect.stringContaining(`us-east-2 has joined the demo at http://127.0.0.1:${basePort + 1}`),
  ]);
  const { moves } = await first.planLayout();
  expect(moves).toMatchObject([{ from: { store: 'us-east-1' }, to: { store: 'us-east-2' } }]);
  expect(moves[0]?.keys).toBeGreaterThan(40);
  expect(await run(['layout', 'apply', '--yes', '--endpoint', `http://127.0.0.1:${basePort}`])).toMatchObject({
    code: 0,
  });
  expect(untracked()).toBe('?? notes.txt\n');

  await demo.stop();
  appendFileSync(join(directory, 'cluster.yaml'), 'links:\n  bulkMbitMax: 50\n');
  await start('--data-dir', '.');
  expect(readFileSync(join(directory, 'cluster.yaml'), 'utf8')).toContain('bulkMbitMax: 50');
  for (const key of keys) expect((await added.get(key))?.value).toBe(key);
  const plan = await added.planLayout();
  expect(plan.moves).toEqual([]);
  for (const store of plan.regions[0]?.before?.stores ?? [undefined]) expect(store?.keys).toBeLessThan(75);
});
