import { writeFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { zstdCompressSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { Collector, SAMPLED } from '../../support/collector.ts';
import { pathOfMachine } from '../../support/installed-packages.ts';
import { runMeridian } from '../../support/meridian-process.ts';
import { directoryOfNode, OLDEST_NODE } from '../../support/node-versions.ts';

const NODE = 'us-1';

/** Runs an installed package on the oldest version of Node that it accepts. */
export function itRunsOnOldestNode(executableOfPackage: () => string): void {
  describe(`on Node ${OLDEST_NODE}`, () => {
    let cluster: Cluster;
    const collector = new Collector();
    const on = (version: string) => ({
      executable: executableOfPackage(),
      env: {
        PATH: [directoryOfNode(version), pathOfMachine()].join(delimiter),
        OTEL_EXPORTER_OTLP_ENDPOINT: collector.url,
      },
    });
    const run = (version: string, ...args: readonly string[]) =>
      runMeridian([...args, '--endpoint', cluster.url(NODE)], { folder: cluster.directory, ...on(version) });

    async function imported(file: string, content: Uint8Array | string, ...flags: readonly string[]) {
      await writeFile(join(cluster.directory, file), content);
      return run(OLDEST_NODE, 'import', file, ...flags);
    }

    beforeAll(async () => {
      await collector.listen();
      cluster = await newCluster({ us: [NODE] });
      await cluster.start(NODE, on(OLDEST_NODE));
    });
    afterAll(() => cluster?.remove().finally(() => collector.close()));

    it('rejects an earlier version', async () => {
      const { code, stderr } = await run('26.9.0', 'status');
      expect([code, stderr.join()]).toEqual([1, expect.stringContaining('Node 26.10 or newer is needed')]);
    });

    it('sends spans', async () => {
      const headers = { traceparent: SAMPLED, 'x-request-id': 'traced-request' };
      await fetch(`${cluster.url(NODE)}/kv/absent`, { headers });
      await expect.poll(() => collector.text).toContain('traced-request');
    });

    it('takes a whole frame of zstd, and none that is cut', async () => {
      const statusOf = async (...parts: readonly Uint8Array[]) => {
        const headers = { 'content-type': 'text/plain', 'content-encoding': 'zstd' };
        const request = { method: 'PUT', headers, body: Buffer.concat(parts) };
        return (await fetch(`${cluster.url(NODE)}/kv/${crypto.randomUUID()}`, request)).status;
      };
      const frame = zstdCompressSync(Buffer.alloc(16_384, 'leave at the door '));
      const statuses = [statusOf(frame), statusOf(frame.subarray(0, -1)), statusOf(frame, frame.subarray(0, 3))];
      expect(await Promise.all(statuses)).toEqual([201, 400, 400]);
    });

    it('imports all frames of a file of zstd, and rejects one that is cut', async () => {
      const frames = Buffer.concat(['a', 'b'].map((key) => zstdCompressSync(`{"key":"${key}","value":1}\n`)));
      expect((await imported('rows.zst', frames)).code).toBe(0);
      expect((await cluster.client(NODE).get('b'))?.value).toBe(1);
      expect((await imported('rows.zst', frames.subarray(0, -1))).stderr.join()).toContain('is incomplete');
    });

    it('imports field names that differ only in escapes', async () => {
      const values = [
        { a: 1, '\\': 1 },
        { a: 1, '\n': 1 },
      ];
      const rows = values.map((value, at) => JSON.stringify({ id: `escapes/${at}`, ...value })).join('\n');
      expect((await imported('escapes.ndjson', rows, '--key', 'id', '--value', 'all')).code).toBe(0);
      for (const [at, value] of values.entries())
        expect((await cluster.client(NODE).get(`escapes/${at}`))?.value).toEqual(value);
    });
  });
}
