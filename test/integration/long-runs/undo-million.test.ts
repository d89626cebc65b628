// @module-tag release/storage

import { hash } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { runCommand } from '@meridian/server/cli/command-line.testing';
import { expect, it, onTestFinished } from 'vitest';
import { newCluster } from '../../support/cluster.ts';

const KEYS = 1_000_000;

it('undoes the deletion of a million keys in three regions', { timeout: 1_800_000 }, async () => {
  const cluster = await newCluster({ us: ['us-1'], eu: ['eu-1'], ap: ['ap-1'] });
  onTestFinished(() => cluster.remove());
  await cluster.startAll();
  const run = async (args: readonly string[]) => {
    const { code, out, err } = await runCommand(args, { folder: cluster.directory });
    expect(code, err).toBe(0);
    return out;
  };
  const at = (node: string, line: string) => run([...line.split(' '), '--endpoint', cluster.url(node)]);
  const digestAt = async (node: string) => {
    await at(node, 'export all.ndjson --consistency quorum');
    return hash('sha256', await readFile(join(cluster.directory, 'all.ndjson')));
  };
  const rows = Array.from({ length: KEYS }, (_, index) => `{"key":"t1/${index}","value":{"n":${index}}}\n`);
  await writeFile(join(cluster.directory, 'rows.ndjson'), rows.join(''));
  await at('us-1', 'import rows.ndjson');
  const before = await digestAt('us-1');

  const { deleted, undo } = JSON.parse(await at('us-1', 'delete --prefix t1/ --yes --json --save undo.ndjson'));
  expect(deleted).toBe(KEYS);
  await run(undo.split(' ').slice(1));
  expect(await digestAt('us-1')).toBe(before);
});
