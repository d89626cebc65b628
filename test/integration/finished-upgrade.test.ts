// @module-tag ci

import { runCommand } from '@meridian/server/cli/command-line.testing';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { releasedProgram } from '../released/program.ts';
import { NEWEST } from '../released/releases.ts';
import { type Cluster, type NodeStore, newCluster } from '../support/cluster.ts';
import { PostgresServer } from '../support/postgres/postgres.ts';

const NODE = 'us-1';

let executable: string;
let server: PostgresServer;
beforeAll(async () => {
  [executable, server] = await Promise.all([releasedProgram(NEWEST), PostgresServer.start()]);
});
afterAll(() => server?.remove());

describe.each([
  ['an embedded store', 'written by another version (format 13)', (): string => NODE],
  [
    'a store on PostgreSQL',
    'made by a newer version (0012_protocol_20)',
    async (): Promise<NodeStore> => ({ name: NODE, store: server.url(await server.newDatabase()) }),
  ],
] as const)(`${NEWEST} rejects %s in one line`, (_what, line, place) => {
  async function oneNode(): Promise<Cluster> {
    const cluster = await newCluster({ 'us-east': [await place()] });
    onTestFinished(() => cluster.remove());
    return cluster;
  }

  async function expectRejection(cluster: Cluster): Promise<void> {
    const back = cluster.spawn(NODE, { executable });
    expect((await back.ended).code).not.toBe(0);
    expect(back.stderr.filter((text) => text.startsWith('meridian: '))).toEqual([expect.stringContaining(line)]);
  }

  it('if this version has created its cluster, also after a crash', async () => {
    const cluster = await oneNode();
    const node = await cluster.start(NODE);
    await cluster.client(NODE).increment('n');
    await node.kill();
    await expectRejection(cluster);
  });

  it('once the upgrade is finished', async () => {
    const cluster = await oneNode();
    const meridian = (...args: string[]) =>
      runCommand([...args, '--endpoint', cluster.url(NODE)], { folder: cluster.directory });
    const released = await cluster.start(NODE, { executable });
    await cluster.client(NODE).put('k', 'written by the release');
    await released.stop();
    const upgraded = await cluster.start(NODE);
    expect((await meridian('status')).out).toContain('"meridian upgrade finish"');
    expect(await meridian('upgrade', 'finish')).toMatchObject({ code: 0, err: '' });
    await upgraded.stop();
    await expectRejection(cluster);
    await cluster.start(NODE);
    expect((await cluster.client(NODE).get('k'))?.value).toBe('written by the release');
  });
});
