// @module-tag release/operations

import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, expect, it, vi } from 'vitest';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { filesBelow } from '../../support/files-below.ts';
import { writeLayoutFiles } from '../../support/joining-region.ts';
import { runMeridian } from '../../support/meridian-process.ts';

/** Texts that no file contains by chance. */
const KEY_MARK = 'distinctive-key-7c41e9d2ab06';
const VALUE_MARK = 'distinctive-value-e3b80f5517d4';
const MOVED_MARK = 'distinctive-key-58d0a4bc91fe';
const STAYING = ['us-1', 'eu-1', 'ap-1'] as const;
const NAMESPACES = ['default', 'strong'] as const;
const PAUSE_MS = 100;

let cluster: Cluster | undefined;
afterEach(async () => {
  await cluster?.remove();
  cluster = undefined;
});

it('takes a region into the running cluster and out again, without a failed request or data left behind', async () => {
  const started = await newCluster({ us: ['us-1'], eu: ['eu-1'], ap: ['ap-1'], af: ['af-1'] });
  cluster = started;
  const files = await writeLayoutFiles(started, 'af');
  await Promise.all(STAYING.map((node) => started.start(node, { args: ['--cluster', files.without] })));
  await started.waitUntilConnected(STAYING);
  await started.client('us-1').putNamespace('strong', { mode: 'strong' });
  const changeTo = async (file: string) => {
    const command = ['layout', 'apply', file, '--yes', '--endpoint', started.url('us-1')];
    const { code, stdout, stderr } = await runMeridian(command, { folder: started.directory });
    expect([code, stderr.join('\n')]).toEqual([0, expect.anything()]);
    expect(stdout.at(-1)).toContain('The cluster has the new layout');
  };

  const writers = STAYING.map((node) => new Writer(started, node));
  await started.start('af-1', { args: ['--cluster', files.with] });
  await changeTo(files.with);
  expect(marksOn(started.storeDirectory('af-1'))).toEqual([KEY_MARK, VALUE_MARK]);
  expect((await started.client('us-1').ring(KEY_MARK)).preferenceList.map(({ store }) => store)).toContain('af-1');
  await changeTo(files.without);
  expect(marksOn(started.storeDirectory('af-1'))).toEqual([]);

  const moved = started.client('us-1', { namespace: 'moved' });
  await started.client('us-1').putNamespace('moved', {});
  for (let at = 0; at < 100; at++) await moved.put(`${MOVED_MARK}-${at}`, 'value');
  await expect.poll(() => marksOn(started.storeDirectory('ap-1'), [MOVED_MARK])).toEqual([MOVED_MARK]);
  await started.client('us-1').putNamespace('moved', { placement: { us: 1, eu: 1 } });
  await vi.waitUntil(async () => (await started.client('us-1').layoutChange()).phase === 'stable', {
    timeout: 300_000,
    interval: 500,
  });
  expect(marksOn(started.storeDirectory('ap-1'), [MOVED_MARK])).toEqual([]);
  expect(marksOn(started.storeDirectory('eu-1'), [MOVED_MARK])).toEqual([MOVED_MARK]);
  await Promise.all(writers.map((writer) => writer.stop()));

  expect(writers.flatMap(({ failures }) => failures)).toEqual([]);
  for (const namespace of NAMESPACES) {
    const written = writers.flatMap((writer) => [...writer.written[namespace]]);
    expect(written.length).toBeGreaterThan(0);
    for (const node of STAYING) {
      const found = new Map<string, unknown>();
      const options = { consistency: 'quorum' } as const;
      for await (const { key, value } of started.client(node, { namespace }).list({ values: true }, options))
        found.set(key, value);
      expect(written.filter(([key, value]) => found.get(key) !== value)).toEqual([]);
    }
  }
});

/** Writes new keys through one node, and reads each at once. */
class Writer {
  readonly failures: string[] = [];
  /** What was acknowledged. */
  readonly written = { default: new Map<string, string>(), strong: new Map<string, string>() };
  readonly #working: Promise<void>;
  #isOver = false;

  constructor(started: Cluster, node: string) {
    this.#working = this.#work(started, node);
  }

  async #work(started: Cluster, node: string): Promise<void> {
    for (let at = 0; !this.#isOver; at++) {
      const namespace = NAMESPACES[at % 2] as (typeof NAMESPACES)[number];
      const client = started.client(node, { namespace });
      const [key, value] = [`${KEY_MARK}-${node}-${at}`, `${VALUE_MARK}-${at}`];
      try {
        await client.put(key, value);
        this.written[namespace].set(key, value);
        const read = await client.get(key);
        if (read?.value !== value) this.failures.push(`${key}: ${String(read?.value)} instead of ${value}`);
      } catch (error) {
        this.failures.push(`${key}: ${(error as Error).message}`);
      }
      await sleep(PAUSE_MS);
    }
  }

  stop(): Promise<void> {
    this.#isOver = true;
    return this.#working;
  }
}

/** The marks that some file in the directory contains. */
function marksOn(directory: string, marks = [KEY_MARK, VALUE_MARK]): readonly string[] {
  const files = [...filesBelow(directory).values()];
  return marks.filter((mark) => files.some((file) => file.includes(mark)));
}
