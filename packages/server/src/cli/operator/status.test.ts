import type { Health } from '@meridian/client/api/types';
import { describe, expect, it } from 'vitest';
import { TWO_REGIONS } from '../../node/simulated-node.testing.ts';
import { stub } from '../../node/store/context.testing.ts';
import { PLAIN } from '../fixtures.testing.ts';
import { ServedNode } from '../served-node.testing.ts';
import { jobLines } from './job-lines.ts';

const node = ServedNode.forEachTest();
const copy = (store: string, days: number) => ({ store, target: 'main', completeAtMs: Date.now() - days * 86_400_000 });

describe('meridian status', () => {
  it.each([
    ['all stores were backed up 3 d', 200, { stores: [copy('a', 1), copy('b', 3)], missing: [], targets: [] }],
    [
      'last backup to main is unknown for c, b',
      200,
      { stores: [copy('a', 1), { store: 'b', target: null }], missing: ['c'], targets: [] },
    ],
    [
      'all stores but c were backed up 3 d',
      200,
      {
        stores: [copy('a', 3)],
        missing: ['c'],
        targets: [{ target: 'main', restorableAtMs: copy('a', 3).completeAtMs }],
      },
    ],
    [
      'last backup to main is unknown for c (this affects far)',
      200,
      { stores: [copy('a', 1)], missing: ['c'], targets: [{ target: 'main', restorableAtMs: null, lacking: ['far'] }] },
    ],
    ['us-east-1 was backed up 20 s ago', 403, { code: 'FORBIDDEN' }],
  ])('calls a backup no newer than it knows: %s', async (line, status, body) => {
    await node.reportHealth({ backups: [{ target: 'main', ageSeconds: 20, problem: null }] });
    node.intercept = (_method, { pathname }) => (pathname === '/admin/backups' ? { status, body } : undefined);
    expect((await node.run('status')).out).toContain(line);
  });

  it('fails with --check if the node is degraded', async () => {
    await node.reportHealth({ status: 'degraded' });
    expect((await node.run('status --check')).code).toBe(1);
  });

  it('shows leases, and with --links the largest kinds of traffic and the links in trouble', async () => {
    const health = await (await fetch(`${node.endpoint}/health`)).json();
    const link = { sentBytes: { a: 1, b: 3, c: 2 }, bytesPerSecond: 5, queuedBytes: 7, fullForMs: 0, via: null };
    const peers = [{}, { fullForMs: 1 }, { via: 'ap-1' }, { isFailing: true }].map((trouble) => ({
      node: 'eu-1',
      reachable: true,
      link: { ...link, ...trouble },
    }));
    const body = {
      ...(health as object),
      peers,
      localReads: [
        { name: 'flags', regions: ['eu'] },
        { name: 'users', isAtHome: true, regions: ['us'] },
      ],
    };
    node.intercept = (_method, { pathname }) => (pathname === '/health' ? { status: 200, body } : undefined);
    const { out } = await node.run('status --links');
    expect(out).toContain('local reads of users (in the region that last wrote each key): read leases in us');
    expect(out).toMatch(/● eu-1 +5 B\/s +7 B +b 3 B, c 2 B\n(◐ eu-1.*\n){3}/);
    expect(out).toContain('local reads of flags: read leases in eu\n');
  });

  it('lists healthy jobs only with --jobs', async () => {
    expect((await node.run('status')).out).toContain('no background job of us-east-1 is behind');
    expect((await node.run('status --jobs')).out).toMatch(/\n● purge +idle +0 +– +–\n/);
  });

  it('shows a job that is behind, with its last error', async () => {
    const times = { lagMs: 600_000, lastSuccessAgeMs: null, lastErrorAgeMs: 20_000 };
    const job = { name: 'purge', backlog: 2, isBehind: true, failures: 9, lastError: 'the disk is full', ...times };
    await node.reportHealth({ jobs: [{ ...job, state: 'failing' }] });
    const { out } = await node.run('status');
    expect(out).toMatch(
      /◐ purge +failing, due 10 min 00 s +2 +– +20 s ago\n {2}last error of purge: the disk is full\n/,
    );
    expect(out).toContain('us-east-1: its background job purge is behind by 10 min');
  });

  it('shows with --ring where a key of a namespace lives', async () => {
    await node.reset({ regions: TWO_REGIONS });
    await node.putNamespace('eu', { placement: { 'eu-central': 1 } });
    const { out } = await node.run('status --ring cart --namespace eu');
    expect(out).toMatch(/^cart in namespace eu .*\n1 +● eu-central +eu-central-1 /s);
  });
});

it.each([
  [9_999, false, false],
  [10_000, false, true],
  [0, true, true],
])('a job that is due for %i ms, and behind (%s), gets a row: %s', (lagMs, isBehind, hasRow) => {
  const job = {
    name: 'purge',
    lagMs,
    isBehind,
    backlog: 0,
    lastSuccessAgeMs: null,
    lastErrorAgeMs: null,
    lastError: null,
  };
  const lines = jobLines(stub<Health>({ jobs: [{ ...job, state: 'failing' }] }), false, PLAIN);
  expect(lines.join().includes('◐ purge')).toBe(hasRow);
});
