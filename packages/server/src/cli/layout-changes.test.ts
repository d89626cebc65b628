import { EventEmitter } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Writable } from 'node:stream';
import type { LayoutChange, LayoutPlan, WantedLayout } from '@meridian/client/types';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { runCommand } from './command-line.testing.ts';
import { FakeNode } from './fake-node.testing.ts';
import { planLines } from './output/layout-plan.ts';
import { startLayoutProgress } from './output/layout-progress.ts';

const nodeOf = (name: string, port: number) =>
  `{ name: ${name}, http: 127.0.0.1:${port}, peer: 127.0.0.1:${port + 1}, store: ./${name} }`;
const regionOf = (name: string, port: number) =>
  `  - { name: ${name}, latitude: 5, longitude: 6, nodes: [${nodeOf(`${name}-1`, port)}] }\n`;
const FILE = `cluster: test\nsecretFile: secret\nregions:\n${regionOf('us', 1)}${regionOf('af', 3)}`;
const BEFORE: WantedLayout['regions'] = [
  {
    name: 'us',
    stores: [{ name: 'us-1', capacity: 1, joined: 1 }],
    nodes: [{ name: 'us-1', store: 'us-1', http: '127.0.0.1:1', peer: '127.0.0.1:2' }],
  },
];
const EVENED = BEFORE.map((region) => ({ ...region, stores: region.stores.map((store) => ({ ...store, joined: 2 })) }));
const PLAN: LayoutPlan = {
  version: 3,
  measuredAt: 'us-1',
  moves: [
    {
      from: { store: 'us-1', region: 'us' },
      to: { store: 'af-1', region: 'af' },
      partitions: 1_024,
      keys: 500,
      bytes: 51_200,
    },
  ],
  refill: { keys: 500, bytes: 51_200, seconds: 1, keysPerSecond: 20_000, bytesPerSecond: 12_500_000 },
  thinner: [],
  regions: [],
  uncounted: [],
};
const STEPS = ['announced', 'copying', 'cleaning'] as const;

/** A cluster whose change is one phase further with each question. */
class ChangingCluster {
  regions = BEFORE;
  version = 3;
  step = 0;
  isCancelled = false;
  #wanted = BEFORE;
  readonly #node: FakeNode;

  constructor(node: FakeNode) {
    this.#node = node;
    node.intercept = (method, url, body) => {
      if (url.pathname === '/admin/layout') return { status: 200, body: this.#layout() };
      if (url.pathname !== '/admin/rebalance') return undefined;
      if (method === 'GET') return { status: 200, body: this.#next() };
      const asked = JSON.parse(body);
      if (asked.dryRun) return { status: 200, body: PLAN };
      if (asked.action) return { status: 200, body: this.change() };
      this.#wanted = asked.layout?.regions ?? EVENED;
      this.step = 1;
      return { status: 202, body: this.change() };
    };
  }

  #layout() {
    const regions = this.regions.map((region) => ({ formerStores: [], ...region }));
    return { version: this.version, phase: this.change().phase, regions, retired: [], differingNodes: [] };
  }

  change(): LayoutChange {
    const phase = STEPS[this.step - 1] ?? 'stable';
    const waitingFor = phase === 'copying' ? [{ store: 'af-1', reachable: false }] : [];
    const copied = phase === 'copying' ? { keys: 200, bytes: 20_480 } : { keys: 0, bytes: 0 };
    const planned = phase === 'stable' ? null : { keys: 500, bytes: 51_200 };
    const steering = { isPaused: false, isCancelled: false };
    return { version: this.version, phase, ...steering, step: this.step, steps: 3, copied, planned, waitingFor };
  }

  #next(): LayoutChange {
    this.step++;
    if (this.change().phase === 'stable' && !this.isCancelled) this.regions = this.#wanted;
    return this.change();
  }

  /** What was asked for, without reads. */
  asked() {
    return this.#node.requests.filter(({ method }) => method === 'POST').map(({ body }) => JSON.parse(body));
  }
}

let node: FakeNode;
let cluster: ChangingCluster;
let folder: string;
beforeEach(async () => {
  node = new FakeNode();
  await node.start();
  cluster = new ChangingCluster(node);
  folder = mkdtempSync(join(tmpdir(), 'meridian-apply-'));
  writeFileSync(join(folder, 'changed.yaml'), FILE);
});
afterEach(async () => {
  rmSync(folder, { recursive: true });
  await node.stop();
});
const meridian = (args: readonly string[], stdin?: string, signals = new EventEmitter()) =>
  runCommand(args, {
    folder,
    env: { MERIDIAN_ENDPOINT: node.endpoint },
    signals,
    ...(stdin === undefined ? {} : { stdin }),
  });

describe('layout apply', () => {
  it('shows the plan, asks, and returns when the new layout stands', async () => {
    const { code, out, err } = await meridian(['layout', 'apply', 'changed.yaml'], 'y\n');
    expect(code).toBe(0);
    expect(out).toContain('us us-1  af af-1       1,024   500  50 KiB\n');
    expect(out.endsWith('The cluster has the new layout, version 3.\n')).toBe(true);
    expect(err).toBe(`Change the layout? Requests go on meanwhile. [y/N] step 1 of 3: connecting the new nodes
step 2 of 3: copying data to its new stores (200 of about 500 keys, 20 KiB)
step 3 of 3: deleting what has moved
`);
    expect(cluster.asked()[1]).toMatchObject({
      dryRun: false,
      version: 3,
      layout: {
        regions: [
          { name: 'us' },
          { name: 'af', latitude: 5, nodes: [{ name: 'af-1', store: 'af-1', peer: '127.0.0.1:4' }] },
        ],
      },
    });
  });

  it('evens out the stores if it gets no file', async () => {
    const { code, out } = await meridian(['layout', 'apply', '--yes']);
    expect([code, out]).toEqual([0, expect.stringMatching(/The cluster has the new layout, version 3\.\n$/)]);
    expect(cluster.asked()).toEqual([{ dryRun: true }, { dryRun: false, version: 3 }]);
  });

  it('changes nothing without a yes', async () => {
    const { code, err } = await meridian(['layout', 'apply', 'changed.yaml'], 'n\n');
    expect([code, err]).toEqual([1, expect.stringContaining('Nothing was changed.')]);
    expect(cluster.asked()).toMatchObject([{ dryRun: true }]);
  });

  it('asks with --json in JSON, with the plan that is asked about', async () => {
    const { code, err } = await meridian(['layout', 'apply', 'changed.yaml', '--json'], 'n\n');
    const [question, error] = err.split('\n');
    expect(JSON.parse(question ?? '')).toMatchObject({
      question: expect.any(String),
      plan: { version: 3, moves: [{}] },
    });
    expect([code, JSON.parse(error ?? '')]).toEqual([1, expect.objectContaining({ exitCode: 1 })]);
  });

  it('does nothing if the cluster has this layout already', async () => {
    expect((await meridian(['layout', 'apply', 'changed.yaml', '--yes'])).code).toBe(0);
    const again = await meridian(['layout', 'apply', 'changed.yaml', '--yes']);
    expect([again.code, again.out]).toEqual([0, 'The cluster has this layout already, version 3.\n']);
    expect(cluster.asked()).toHaveLength(2);
  });

  it('prints only JSON with --json', async () => {
    const { out, err } = await meridian(['layout', 'apply', 'changed.yaml', '--yes', '--json']);
    expect(JSON.parse(out)).toMatchObject({ version: 3, phase: 'stable' });
    expect(err).toBe('');
  });

  it('says that the change goes on if it is interrupted', async () => {
    const signals = new EventEmitter();
    const kill = vi.spyOn(process, 'kill').mockReturnValue(true);
    const running = meridian(['layout', 'apply', 'changed.yaml', '--yes'], '', signals);
    await expect.poll(() => signals.listenerCount('SIGINT')).toBeGreaterThan(0);
    signals.emit('SIGINT', 'SIGINT');
    expect((await running).err).toContain('The change goes on.');
    expect(kill).toHaveBeenCalledWith(process.pid, 'SIGINT');
    kill.mockRestore();
  });

  it('fails if somebody cancels the change', async () => {
    cluster.isCancelled = true;
    const { code, err } = await meridian(['layout', 'apply', 'changed.yaml', '--yes']);
    expect([code, err]).toEqual([1, expect.stringContaining('The change was cancelled.')]);
  });
});

describe('a change that is under way', () => {
  it('can be paused, resumed and cancelled', async () => {
    cluster.step = 2;
    for (const action of ['pause', 'resume', 'cancel'])
      expect((await meridian(['layout', action])).out).toMatch(/^The (change|cluster)/);
    expect(cluster.asked()).toEqual([{ action: 'pause' }, { action: 'resume' }, { action: 'cancel' }]);
    cluster.step = 0;
    expect((await meridian(['layout', 'cancel'])).out).toBe('The layout is not changing.\n');
  });

  it('shows in layout show what it waits for', async () => {
    cluster.step = 2;
    node.layoutChange = cluster.change();
    expect((await meridian(['layout', 'show'])).out).toContain(
      'Layout 3 copying\nstep 2 of 3: copying data to its new stores (200 of about 500 keys, 20 KiB), waits for af-1 (down)\n',
    );
  });
});

it('the progress names the stores that hold up the change, once that takes long', () => {
  let shown = '';
  const stderr = new Writable({
    write: (text, _encoding, done) => {
      shown += String(text);
      done();
    },
  });
  let nowMs = 0;
  const progress = startLayoutProgress({ stderr, signals: new EventEmitter() }, () => nowMs);
  cluster.step = 2;
  for (nowMs of [0, 2_000, 4_000, 5_000]) progress.update(cluster.change());
  progress.stop();
  const line = 'step 2 of 3: copying data to its new stores (200 of about 500 keys, 20 KiB)';
  expect(shown).toBe(`${line}\n${line}, waits for af-1 (down)\n`);
});

it('a plan for a running cluster says what is copied, and which copies are gone for good', () => {
  const thinner = [{ namespaces: ['default'], partitions: 1_024, replicasBefore: 3, replicasAfter: 2 }];
  expect(planLines({ ...PLAN, thinner }, (_look, text) => text).slice(-3)).toEqual([
    'Afterwards, 1,024 partitions of default have 2 replicas instead of 3.',
    'Every old replica sends its copy: 500 keys, 50 KiB in all. The change takes about 21 s, and longer under load.',
    'Meanwhile all present copies stay in use, so none is missing. A store that fails holds up the change, but no requests.',
  ]);
});
