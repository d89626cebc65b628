// @module-tag ci

import { EventEmitter } from 'node:events';
import type { NodeName, RegionName, StoreName } from '@meridian/core/base/ids';
import { PROTOCOL_VERSION, PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import { beforeEach, describe, expect, it } from 'vitest';
import type { RegionStatus } from '../../node/service/status.ts';
import { runCommand } from '../command-line.testing.ts';
import { widthOf } from '../output/table.ts';
import { ServedNode } from '../served-node.testing.ts';

const us = ServedNode.forEachTest({ regions: { 'us-east': 1, 'eu-central': 1 } });
/** Only `wan` asks a second node, and only about its links. So that node need not be in the same cluster. */
const eu = ServedNode.forEachTest({ regions: { 'eu-central': 1, 'us-east': 1 } });
const nodes = [us, eu];

type NodeStatus = RegionStatus['nodes'][number];

function nodeStatus(name: string, http: string, more: Partial<NodeStatus> = {}): NodeStatus {
  const figures = { reachable: true, rttMs: 0, lagMs: 0, keys: 0, bytes: 4_096 };
  return {
    name: name as NodeName,
    store: name as StoreName,
    http,
    version: null,
    state: 'serving',
    problems: [],
    warnings: [],
    unreachable: [],
    troubledLinks: [],
    load: null,
    engine: null,
    cache: null,
    ...figures,
    ...more,
  };
}

/** A region with the metrics of its first node. */
function regionStatus(name: string, ...its: readonly [NodeStatus, ...NodeStatus[]]): RegionStatus {
  const [{ reachable, rttMs, lagMs, keys, bytes }] = its;
  return { name: name as RegionName, latitude: -33, longitude: 151, nodes: its, reachable, rttMs, lagMs, keys, bytes };
}

const usNode = (more?: Partial<NodeStatus>) => nodeStatus('us-east-1', us.address, more);
const euNode = (more?: Partial<NodeStatus>) => nodeStatus('eu-central-1', eu.address, more);
const usEast = () => regionStatus('us-east', usNode());
const euCentral = (more?: Partial<NodeStatus>) => regionStatus('eu-central', euNode(more));
/** `fetch` refuses the port 9 without trying it. */
const MARS = regionStatus(
  'mars',
  nodeStatus('m', '127.0.0.1:9', { reachable: false, rttMs: null, lagMs: 86_000_000, keys: null, bytes: null }),
);

/** Makes the first node report these regions, with metrics and addresses that a simulated cluster does not have. */
function reportRegions(...regions: readonly RegionStatus[]): void {
  us.simulated.service.status.regions = async () => regions;
}

beforeEach(() =>
  reportRegions(usEast(), euCentral({ rttMs: 91.2, lagMs: 46.1, keys: 138_398, bytes: 73_400_320 }), MARS),
);

/** Starts the cluster again with the previous release at eu-central-1. */
const beginUpgrade = () =>
  us.reset({
    prepare: (cluster) => {
      cluster.member('eu-central-1').protocol = PROTOCOL_VERSION_MIN;
    },
  });

const upgradeLastNode = () =>
  us.simulated.onCluster(async (cluster) => {
    cluster.crash('eu-central-1');
    cluster.member('eu-central-1').protocol = PROTOCOL_VERSION;
    await cluster.start('eu-central-1');
    await cluster.settle();
  });

const meridian = (...args: readonly string[]) => runCommand(args, { env: { MERIDIAN_ENDPOINT: us.endpoint } });
const wanChanges = (node: ServedNode) =>
  node.requests.filter(({ path }) => path === '/admin/wan').map(({ body }) => JSON.parse(body) as unknown);

/** Waits until the node got so many requests that two responses were printed. */
const twoResponsesPrinted = () =>
  expect.poll(() => us.requests.filter(({ path }) => path.startsWith('/admin/regions')).length).toBeGreaterThan(2);

const OPEN = {
  regions: ['us-east', 'eu-central', 'ap-northeast'],
  rtt: { 'eu-central|us-east': 91, 'ap-northeast|us-east': 150, 'ap-northeast|eu-central': 229.5 },
  split: [],
  oneWay: [],
  loss: 0,
};

/** Makes the node report open links, except for `change`. */
function reportLinks(node: ServedNode, change: object): void {
  node.links = { ...OPEN, region: node.simulated.service.region, ...change };
}

describe('upgrade finish', () => {
  it('says what it means, and what is missing', async () => {
    await beginUpgrade();
    expect(await meridian('upgrade', 'finish')).toMatchObject({
      code: 4,
      err: expect.stringMatching(/eu-central-1 .*earlier version/),
    });
    await upgradeLastNode();
    const { code, out } = await meridian('upgrade', 'finish');
    expect([code, out]).toEqual([
      0,
      'Finished the upgrade to simulated. Nodes can no longer be rolled back to the previous release.\n',
    ]);
    expect(JSON.parse((await meridian('upgrade', 'finish', '--json')).out)).toMatchObject({ isFinished: true });
  });

  it('asks a person first, because no node can go back', async () => {
    const env = { MERIDIAN_ENDPOINT: us.endpoint };
    const finish = (stdin: string, ...flags: readonly string[]) =>
      runCommand(['upgrade', 'finish', ...flags], { env, stdin, isInteractive: true });
    expect(await finish('n\n')).toMatchObject({ code: 1, err: expect.stringContaining('This prevents rollback') });
    expect(us.requests).toEqual([]);
    expect([(await finish('y\n')).code, (await finish('', '--yes')).code]).toEqual([0, 0]);
  });
});

describe('status', () => {
  it('does not call a region up to date that cannot be reached', async () => {
    reportRegions(usEast(), euCentral({ reachable: false, lagMs: 0, keys: null, bytes: null }));
    expect((await meridian('status')).out).toMatch(/eu-central .* down +– +– +–$/m);
  });

  it('prints a table that fits into 80 columns', async () => {
    const { code, out } = await meridian('status');
    expect(code).toBe(0);
    const lines = out.split('\n');
    for (const line of lines) expect(widthOf(line)).toBeLessThanOrEqual(80);
    expect(lines[2]).toMatch(/^ {2}REGION +PLACE +NODES +RTT +LAG +KEYS +BYTES$/);
    expect(lines[3]).toMatch(/^● us-east +Washington DC +1\/1 +here +– +0 +4\.0 KiB$/);
    expect(lines[4]).toMatch(/^● eu-central +Frankfurt +1\/1 +91 ms +46 ms +138,398 +70 MiB$/);
    expect(lines[5]).toMatch(/^○ mars +33\.0°S 151\.0°E +0\/1 +down +23 h 53 min +– +–$/);
    expect(out).toContain('2 of 3 regions respond');
    expect(out).not.toContain('\u001b');
  });

  it('marks a region whose store does not respond', async () => {
    reportRegions(usEast(), euCentral({ keys: null, bytes: null }));
    await us.reportHealth({ access: 'enforce' });
    const { out } = await meridian('status', '--nodes');
    const lines = out.split('\n');
    expect(lines[3]).toMatch(/^● us-east /);
    expect(lines[5]).toMatch(/^◐ eu-central .* no store +–$/);
    expect(lines[6]).toMatch(/^ +◐ eu-central-1 .* no store +–$/);
    expect(out).toContain('\neu-central-1: its store does not respond\nall 2 regions respond · ');
  });

  it('says what is wrong with a node that responds, also if it is in no region', async () => {
    reportRegions(euCentral({ problems: ['its disk is full', 'its clock is slow'] }));
    await us.reportHealth({ problems: ['it has left the cluster'] });
    const { out } = await meridian('status');
    expect(out.split('\n')[3]).toMatch(/^◐ eu-central /);
    expect(out).toContain(
      '\nus-east-1: it has left the cluster\neu-central-1: its disk is full\neu-central-1: its clock is slow\n',
    );
  });

  it('ends with exit code 1 with --check if a line is red', async () => {
    const codeWith = async (more: Partial<NodeStatus>) => {
      reportRegions(regionStatus('us-east', usNode(), euNode(more)));
      return (await meridian('status', '--check')).code;
    };
    expect(await codeWith({})).toBe(0);
    expect(await codeWith({ reachable: false })).toBe(1);
    expect(await codeWith({ problems: ['its disk is full'] })).toBe(1);
    expect(await codeWith({ keys: null })).toBe(1);
    await us.reportHealth({ nearQuota: [{ name: 'carts', bytes: 10, quotaBytes: 10 }] });
    expect(await codeWith({})).toBe(1);
  });

  it('shows the version of each node, and what an upgrade waits for', async () => {
    await beginUpgrade();
    reportRegions(regionStatus('us-east', usNode({ version: '1.2.3' })));
    const { out } = await meridian('status', '--nodes');
    expect(out).toMatch(/us-east-1 +127\.0\.0\.1:\d+ · 1\.2\.3 /);
    expect(out).toContain('eu-central-1 cannot be reached or runs an earlier version');
    await upgradeLastNode();
    expect((await meridian('status')).out).toContain('"meridian upgrade finish"');
    await us.reportHealth({ upgrade: { isFinished: false, waitingFor: ['eu-1', 'ap-1'] as NodeName[] } });
    expect((await meridian('status')).out).toContain('eu-1, ap-1 cannot be reached or runs an earlier version');
  });

  it('shows which namespaces are large', async () => {
    const carts = { name: 'carts', keys: 1_200, bytes: 4_096 };
    await us.reportHealth({ namespaces: [carts, { name: 'new', keys: null, bytes: null }] });
    expect((await meridian('status')).out).not.toContain('carts');
    await us.reportHealth({ namespaces: [carts, { name: 'default', keys: 3, bytes: 90 }] });
    expect((await meridian('status')).out).toContain(
      '\nkeys in the store of us-east-1: carts 1,200 (4.0 KiB), default 3 (90 B)\n',
    );
  });

  it.each([
    ['open', 'no access control: anyone who can reach a node has full access'],
    ['log', 'access control only logs what it would reject'],
  ] as const)('says that the access is "%s"', async (access, line) => {
    await us.reportHealth({ access: 'enforce' });
    expect((await meridian('status')).out).not.toContain('access');
    await us.reportHealth({ access });
    expect((await meridian('status')).out).toContain(`\n${line}\n`);
  });

  it('prints again with --watch until a signal comes', async () => {
    const signals = new EventEmitter();
    const running = runCommand(['status', '--watch', '0.1'], {
      signals,
      env: { MERIDIAN_ENDPOINT: us.endpoint },
    });
    await twoResponsesPrinted();
    signals.emit('SIGINT');
    const { code, out } = await running;
    expect(code).toBe(0);
    expect(out.split('REGION').length).toBeGreaterThan(2);
  });

  it('prints lines of JSON with --watch --json, on a terminal too', async () => {
    const signals = new EventEmitter();
    const running = runCommand(['status', '--watch', '0.1', '--json'], {
      signals,
      isTerminal: true,
      env: { MERIDIAN_ENDPOINT: us.endpoint },
    });
    await twoResponsesPrinted();
    signals.emit('SIGINT');
    for (const line of (await running).out.trimEnd().split('\n')) expect(JSON.parse(line)).toHaveProperty('regions');
  });

  it('prints data as JSON', async () => {
    expect(JSON.parse((await meridian('status', '--json')).out)).toMatchObject({
      health: { node: 'us-east-1' },
      regions: [{ name: 'us-east' }, {}, {}],
    });
  });
});

describe('wan', () => {
  it('says how to start nodes that can emulate links', async () => {
    reportRegions(usEast());
    const problem = { status: 404, body: { code: 'NO_SUCH_PATH', detail: 'There are no links.' } };
    us.intercept = (_method, { pathname }) => (pathname === '/admin/wan' ? problem : undefined);
    const { code, err } = await meridian('wan', 'heal');
    expect([code, err]).toEqual([
      1,
      expect.stringMatching(/1 of 1 nodes did not .* --wan-lab.* without --no-wan\.\n$/),
    ]);
  });

  it('sends a change to every node, and shows which nodes did not respond', async () => {
    const { code, out, err } = await meridian('wan', 'split', 'us-east', 'eu-central');
    expect(code).toBe(1);
    for (const node of nodes) expect(wanChanges(node)).toEqual([{ split: [['us-east', 'eu-central']] }]);
    expect(out).toMatch(
      /● us-east-1 +us-east ╳ eu-central\n● eu-central-1 +us-east ╳ eu-central\n○ m +http:\/\/127\.0\.0\.1:9 does not answer/,
    );
    expect(err).toMatch(/^meridian: 1 of 3 nodes did not apply the change: http\S+ does not answer.*\n$/);
  });

  it('cuts all links of one region, sets a round trip and a loss, and heals', async () => {
    reportRegions(usEast(), euCentral());
    expect((await meridian('wan', 'split', 'us-east')).code).toBe(0);
    expect((await meridian('wan', 'rtt', 'us-east', 'eu-central', '250')).code).toBe(0);
    expect((await meridian('wan', 'loss', '0.05')).code).toBe(0);
    expect((await meridian('wan', 'heal')).code).toBe(0);
    expect(wanChanges(eu)).toEqual([
      { split: [['us-east', 'eu-central']] },
      { rtt: { 'us-east|eu-central': 250 } },
      { loss: 0.05 },
      { heal: true },
    ]);
  });

  it('cuts a direct link, and limits its bandwidth in bits but never in bytes', async () => {
    reportRegions(usEast(), euCentral());
    const limit = async (rate: string) => (await meridian('wan', 'limit', 'us-east', 'eu-central', rate)).code;
    expect((await meridian('wan', 'cut', 'us-east', 'eu-central')).code).toBe(0);
    for (const rate of ['10Mbit', '500kbps', 'none']) expect(await limit(rate)).toBe(0);
    for (const rate of ['10', '10MB', '10MBps']) expect(await limit(rate)).toBe(2);
    expect(wanChanges(eu)).toEqual([
      { cut: [['us-east', 'eu-central']] },
      ...[10, 0.5, 0].map((mbit) => ({ mbit: { 'us-east|eu-central': mbit } })),
    ]);
  });

  it('shows the links in a table that fits into 80 columns, and which nodes did not respond', async () => {
    reportLinks(us, { split: [['eu-central', 'us-east']], loss: 0.05 });
    reportLinks(eu, { split: [['eu-central', 'us-east']], oneWay: [['ap-northeast', 'eu-central']], loss: 0.05 });
    const { code, out, err } = await meridian('wan', 'status');
    const lines = out.split('\n');
    for (const line of lines) expect(widthOf(line)).toBeLessThanOrEqual(80);
    expect(lines).toEqual([
      'Emulated links reported by 2 of 3 nodes',
      '',
      '  LINK                          RTT  LOSS  STATE',
      '○ us-east ╳ eu-central        91 ms    5%  split',
      '● us-east ↔ ap-northeast     150 ms    5%  open',
      '◐ eu-central → ap-northeast  230 ms    5%  one way',
      '',
      '1 of 3 links is open',
      expect.stringMatching(/^○ m {2}http:\/\/127\.0\.0\.1:9 does not answer/),
      '',
    ]);
    expect([code, err]).toEqual([1, expect.stringContaining('1 of 3 nodes did not answer: http')]);
    expect(nodes.map(({ requests }) => requests.filter(({ path }) => path === '/admin/wan').length)).toEqual([1, 1]);
  });

  it('shows that the nodes at the ends of a link report different values', async () => {
    reportRegions(usEast(), euCentral());
    reportLinks(us, { rtt: { 'us-east|eu-central': 250 }, split: [['us-east', 'eu-central']] });
    reportLinks(eu, {});
    const { code, out } = await meridian('wan', 'status');
    expect(code).toBe(0);
    expect(out).toMatch(/^○ us-east ╳ eu-central +250 ms \/ 91 ms +0% +split at us-east-1 only$/m);
    expect(out).toMatch(/^● us-east ↔ ap-northeast +0 ms +0% +open$/m);
  });

  it('prints the report of each node as JSON', async () => {
    reportLinks(us, { loss: 0.25 });
    reportLinks(eu, {});
    const { code, out } = await meridian('wan', 'status', '--json');
    expect(code).toBe(1);
    expect(JSON.parse(out)).toEqual([
      { node: 'us-east-1', region: 'us-east', ok: true, answer: { ...OPEN, region: 'us-east', loss: 0.25 } },
      { node: 'eu-central-1', region: 'eu-central', ok: true, answer: { ...OPEN, region: 'eu-central' } },
      { node: 'm', region: 'mars', ok: false, error: expect.stringContaining('does not answer') },
    ]);
  });

  it('rejects a split of the only region', async () => {
    reportRegions(usEast());
    const err = 'meridian: A split needs two regions, and the cluster has only us-east.\n';
    expect(await meridian('wan', 'split', 'us-east')).toEqual({ code: 2, out: '', err });
  });

  it('rejects an unknown region, and suggests a known one', async () => {
    expect(await meridian('wan', 'split', 'us-est', 'mars')).toEqual({
      code: 2,
      out: '',
      err: "meridian: us-est: unknown region, did you mean 'us-east'?\n",
    });
    expect(wanChanges(us)).toEqual([]);
  });
});
