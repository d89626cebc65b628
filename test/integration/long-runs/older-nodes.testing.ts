import { createHash } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { zstdCompressSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { bundleInto } from '../../support/bundle.ts';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { Collector, SAMPLED } from '../../support/collector.ts';
import { pathOfMachine, ROOT, runProgram } from '../../support/installed-packages.ts';
import { runMeridian } from '../../support/meridian-process.ts';
import { directoryOfNode, OLDER_NODES } from '../../support/older-nodes.ts';

const nameOf = (version: string) => `node-${Number.parseInt(version, 10)}`;
const NODES = OLDER_NODES.map(nameOf);
/** Together they fill several blocks. Each is too small to be packed, but for the last. */
const VALUES = [
  ...Array.from({ length: 600 }, (_, at) => `${at} ${'leave at the door '.repeat(50)}`),
  'packed '.repeat(50_000),
];

/** Asks a server that never responds, while garbage is collected. */
const UNANSWERED_CALL = `
  const { createReceiverCaller } = await import(process.argv[1]);
  const server = (await import('node:net')).createServer().listen(0, '127.0.0.1');
  await new Promise((resolve) => server.on('listening', resolve));
  setInterval(gc, 20);
  setTimeout(() => process.exit(), 20_000);
  const call = createReceiverCaller('http://127.0.0.1:' + server.address().port, 500);
  await call(new AbortController().signal).catch(({ message }) => console.log(message));
  process.exit();`;

/** Prints how many frames are not as they should be. Some of these inputs shrink to exactly half their length. */
const FULL_BUFFERS = `
  const { compress, expand } = await import(process.argv[1]);
  const { zstdCompressSync } = await import('node:zlib');
  const noise = Buffer.from(Array.from({ length: 200 }, (_, at) => at));
  let wrong = 0;
  for (let zeros = 100; zeros < 400; zeros++) {
    const bytes = Buffer.concat([noise, Buffer.alloc(zeros)]);
    for (const isChecked of [false, true])
      if (Buffer.from(compress(bytes, 'zstd', isChecked)).lastIndexOf('28b52ffd', 'hex') !== 0) wrong++;
    if (expand(zstdCompressSync(bytes, { chunkSize: bytes.length >> 1 }), 'zstd', 1000) === 'damaged') wrong++;
  }
  console.log(wrong);`;

/** Returns what a script prints on each version of Node. Its argument is a bundle of this adapter. */
async function printedOn(versions: readonly string[], script: string, adapter: string): Promise<string[]> {
  const directory = await mkdtemp(join(ROOT, 'node_modules/.cache/older-nodes-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const module = await bundleInto(directory, join(ROOT, 'packages/server/src/adapters', adapter));
  await writeFile(join(directory, 'package.json'), '{"type":"module"}');
  const args = ['--expose-gc', '--input-type=module', '--eval', script, module];
  return Promise.all(versions.map((version) => runProgram(directory, join(directoryOfNode(version), 'node'), args)));
}

/** Runs an installed package as one cluster, with another version of Node in each region. */
export function itRunsOnOlderNodes(executableOfPackage: () => string): void {
  describe(`on Node ${OLDER_NODES.join(', ')}`, () => {
    let cluster: Cluster;
    const collector = new Collector();
    const on = (version: string) => ({
      executable: executableOfPackage(),
      env: {
        PATH: [directoryOfNode(version), pathOfMachine()].join(delimiter),
        OTEL_EXPORTER_OTLP_ENDPOINT: collector.url,
      },
    });
    const client = (node: string, namespace = 'default') => cluster.client(node, { namespace, timeoutMs: 30_000 });

    /** How many keys a namespace has, and a hash of them and their values. */
    async function contentsAt(node: string, namespace?: string): Promise<readonly [number, string]> {
      const items: unknown[] = [];
      for await (const { key, value } of client(node, namespace).list()) items.push([key, value]);
      return [items.length, createHash('sha256').update(JSON.stringify(items)).digest('hex')];
    }

    beforeAll(async () => {
      await collector.listen();
      cluster = await newCluster(Object.fromEntries(NODES.map((node) => [node, [node]])));
      await Promise.all(OLDER_NODES.map((version) => cluster.start(nameOf(version), on(version))));
      await cluster.waitUntilConnected();
    });
    afterAll(() => cluster?.remove().finally(() => collector.close()));

    it.each(NODES)('sends spans: %s', async (node) => {
      const headers = { traceparent: SAMPLED, 'x-request-id': `traced-at-${node}` };
      await fetch(`${cluster.url(node)}/kv/absent`, { headers });
      await expect.poll(() => collector.text).toContain(`traced-at-${node}`);
    });

    it('replicates full blocks, makes a backup, and restores it', async () => {
      for (const node of NODES)
        await client(node).batch(VALUES.map((value, at) => ({ op: 'put', key: `${node}:${at}`, value })));
      const problems = () =>
        NODES.flatMap((node) => cluster.process(node).stdout.filter((line) => line.includes('a block that')));
      for (const node of NODES) {
        const hasEnded = async () =>
          problems().length > 0 || (await contentsAt(node))[0] === NODES.length * VALUES.length;
        await expect.poll(hasEnded, { interval: 500 }).toBe(true);
      }
      expect(problems()).toEqual([]);
      const [first = ''] = NODES;
      const written = await contentsAt(first);

      const backup = async (version: string, ...args: readonly string[]) => {
        const target = [`file://${join(cluster.directory, 'backup')}`, '--endpoint', cluster.url(nameOf(version))];
        const { code, stderr } = await runMeridian(['backup', ...args, ...target], {
          folder: cluster.directory,
          ...on(version),
        });
        expect(code, stderr.join('\n')).toBe(0);
      };
      // Each node writes the objects of its own store, and each restore reads those of all.
      await backup(OLDER_NODES[0], 'create');
      for (const version of OLDER_NODES) {
        const node = nameOf(version);
        await backup(version, 'restore', '--namespace', 'default', '--as', node, '--yes');
        expect([await contentsAt(node), await contentsAt(node, node)]).toEqual([written, written]);
      }
    });

    it.each(NODES.slice(1))('takes a whole frame of zstd of any length, and nothing else: %s', async (node) => {
      await client(node).putNamespace('bodies', {});
      const statusOf = async (...parts: readonly Uint8Array[]) => {
        const headers = { 'content-type': 'text/plain', 'content-encoding': 'zstd' };
        const request = { method: 'PUT', headers, body: Buffer.concat(parts) };
        return (await fetch(`${cluster.url(node)}/namespaces/bodies/kv/${crypto.randomUUID()}`, request)).status;
      };
      // At these lengths, the content ends where a buffer for it ends.
      for (const length of [16_384, 16_385, 8 * 16_384, 8 * 16_385]) {
        const frame = zstdCompressSync(VALUES.join().slice(0, length));
        const statuses = [statusOf(frame), statusOf(frame.subarray(0, -1)), statusOf(frame, frame.subarray(0, 3))];
        expect(await Promise.all(statuses), `${length} bytes`).toEqual([201, 400, 400]);
      }
    });

    it.each(OLDER_NODES.slice(1))(
      'imports all frames of a file of zstd, and rejects one that is cut: %s',
      async (version) => {
        const node = nameOf(version);
        const frames = ['a', 'b'].map((key) => zstdCompressSync(`{"key":"${node}/${key}","value":1}\n`));
        const imported = async (bytes: Uint8Array) => {
          await writeFile(join(cluster.directory, 'rows.zst'), bytes);
          return runMeridian(['import', 'rows.zst', '--endpoint', cluster.url(node)], {
            folder: cluster.directory,
            ...on(version),
          });
        };
        expect((await imported(Buffer.concat(frames))).code).toBe(0);
        expect((await client(node).get(`${node}/b`))?.value).toBe(1);
        expect((await imported(Buffer.concat(frames).subarray(0, -1))).stderr.join()).toContain('is incomplete');
      },
    );

    it.each(OLDER_NODES)('imports field names that differ only in escapes on Node %s', async (version) => {
      const values = [
        { a: 1, '\\': 1 },
        { a: 1, '\n': 1 },
      ];
      const file = join(cluster.directory, 'escapes.ndjson');
      await writeFile(file, values.map((value, at) => JSON.stringify({ id: `${version}/${at}`, ...value })).join('\n'));
      const node = nameOf(version);
      const args = ['import', file, '--key', 'id', '--value', 'all', '--endpoint', cluster.url(node)];
      expect((await runMeridian(args, { folder: cluster.directory, ...on(version) })).code).toBe(0);
      for (const [at, value] of values.entries())
        expect((await client(node).get(`${version}/${at}`))?.value).toEqual(value);
    });

    it('writes one zstd frame and reads it, also if it ends exactly with its buffer', async () => {
      expect(await printedOn(OLDER_NODES.slice(1), FULL_BUFFERS, 'compression/codings.ts')).toEqual(['0\n', '0\n']);
    });

    it('gives up a call that gets no response, also if garbage is collected meanwhile', async () => {
      const printed = await printedOn(OLDER_NODES, UNANSWERED_CALL, 'alerts/call-receiver.ts');
      expect(printed).toEqual(OLDER_NODES.map(() => 'the alert receiver did not respond in time\n'));
    });
  });
}
