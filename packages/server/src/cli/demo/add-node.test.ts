import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { lockFile } from '../../adapters/system/file-lock.ts';
import { runCommand } from '../command-line.testing.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { directoryWith } from '../fixtures.testing.ts';
import { type AddedNode, readControlFile, serveControlChannel } from './control.ts';

let directory: string;
let asked: string[];
beforeEach(() => {
  directory = directoryWith();
  asked = [];
});

const addNode = (...args: readonly string[]) => runCommand(['demo', 'add-node', ...args], { folder: directory });

function lockedDirectory(name: string): string {
  const dataDir = join(directory, '.meridian', name);
  mkdirSync(dataDir, { recursive: true });
  const lock = lockFile(join(dataDir, 'demo.lock'));
  onTestFinished(() => lock?.release());
  return dataDir;
}

async function runningDemo(name: string, basePort: number, more: Partial<AddedNode> = {}): Promise<string> {
  const dataDir = lockedDirectory(name);
  const control = await serveControlChannel({ dataDir, basePort }, async (region) => {
    asked.push(`${name} ${region}`);
    if (region === 'mars') throw new CommandFailure(EXIT.usage, 'no such region');
    return { node: 'a-2', url: 'http://a:2', endpoint: 'http://a:1', isSecure: false, ...more };
  });
  onTestFinished(() => control.close());
  return dataDir;
}

describe('demo add-node', () => {
  it('says that no demo runs, also if a killed one has left its files', async () => {
    expect(await addNode()).toMatchObject({ code: 2, err: expect.stringContaining('No demo runs in') });
    for (const name of ['demo.lock', 'demo.control']) writeFileSync(join(directory, name), '');
    expect(await addNode('--data-dir', '.')).toMatchObject({
      code: 2,
      err: expect.stringContaining('No demo runs in'),
    });
  });

  it('says that the demo is still starting', async () => {
    lockedDirectory('demo');
    expect(await addNode()).toMatchObject({ code: 1, err: expect.stringContaining('not ready') });
  });

  it('finds the demo of either engine, and tells two apart by their ports', async () => {
    await runningDemo('postgres', 7_101);
    expect((await addNode()).out).toContain('curl -X POST http://a:1/admin/rebalance');
    await runningDemo('demo', 7_001);
    expect((await addNode()).err).toContain('--base-port 7001 or --base-port 7101');
    await addNode('eu', '--base-port', '7001');
    expect(asked).toEqual(['postgres undefined', 'demo eu']);
  });

  it('does not use the only demo if another base port is named', async () => {
    await runningDemo('demo', 7_001);
    expect([(await addNode('--base-port', '7101')).err, asked]).toEqual([expect.stringContaining('port 7101'), []]);
  });

  it('suggests no curl to a secure demo, and no --endpoint at the default address', async () => {
    await runningDemo('demo', 8_001, { isSecure: true, endpoint: 'http://127.0.0.1:8001' });
    expect(await addNode()).toMatchObject({ out: expect.stringContaining('meridian layout plan\n'), err: '' });
  });

  it('tells a user at a terminal that it takes a while', async () => {
    await runningDemo('demo', 7_001);
    const { err } = await runCommand(['demo', 'add-node'], { folder: directory, isInteractive: true });
    expect(err).toContain('up to a minute');
  });

  it("rejects flags of a start, and passes on the demo's rejection", async () => {
    await runningDemo('demo', 7_001);
    expect(await addNode('--reset')).toMatchObject({ code: 2, err: expect.stringContaining("option '--reset'") });
    expect(await addNode('mars')).toMatchObject({ code: 2, err: 'meridian: no such region\n' });
    expect(asked).toEqual(['demo mars']);
  });

  it("adds no node without the token in the demo's directory", async () => {
    const port = readControlFile(await runningDemo('demo', 7_001))?.port;
    expect([(await fetch(`http://127.0.0.1:${port}`, { method: 'POST' })).status, asked]).toEqual([401, []]);
  });
});
