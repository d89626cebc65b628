import { describe, expect, it } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import type { CacheReads } from '../../ports/machine.ts';
import { metricsSummary } from '../metrics-summary.ts';
import { OperationTimes } from '../operation-times.ts';
import type { PolledMetrics } from './facts.ts';
import { cacheReadsIn, HISTORY_EVENTS_MAX, HISTORY_PERIODS_MAX, History } from './history.ts';

const peer = (reachable: boolean, lagMs = 0, version: string | null = '1.1.0') => ({
  peers: [{ node: 'eu-1', region: 'eu', reachable, lagMs, version }],
});

function started(cache?: CacheReads) {
  const meter = new OperationTimes();
  const node = {
    figures: {
      ...peer(true),
      isWritable: true,
      isFilled: true,
      isCorrupt: false,
      clockAheadMs: 0,
      layout: { phase: 'stable' },
      namespaces: [{ name: 'default' }],
      quotas: [],
      backups: [],
    },
    refused: 0,
    cache,
  };
  let nowMs = 0;
  let due: { readonly atMs: number; readonly fire: () => void } | undefined;
  const timer = (delayMs: number, fire: () => void) => {
    due = { atMs: nowMs + delayMs, fire };
    return () => {
      due = undefined;
    };
  };
  const history = new History({
    clock: { wallMs: () => nowMs, monotonicMs: () => nowMs, timer },
    log: { error: (_fields, event) => expect.unreachable(event) },
    metrics: () => node.figures as unknown as PolledMetrics,
    counts: () => ({
      buckets: meter.buckets(),
      sumMs: meter.sumMs(),
      outcomes: meter.outcomes(),
      refused: node.refused,
      cache: node.cache,
    }),
  });
  history.start();
  /** Changes the metrics of the node, and lets time pass. */
  const pass = (seconds: number, change: object = {}): void => {
    Object.assign(node.figures, change);
    const untilMs = nowMs + 1_000 * seconds;
    for (let next = due; next && next.atMs <= untilMs; next = due) {
      nowMs = next.atMs;
      next.fire();
    }
    nowMs = untilMs;
  };
  const texts = () => history.read().events.map(({ text }) => text);
  const summary = () =>
    metricsSummary(
      { node: 'us-1', region: 'us', engine: 'postgres' },
      node.figures as unknown as PolledMetrics,
      history.lastMinute(),
    );
  return { history, meter, node, pass, texts, summary };
}

describe('the history of a node', () => {
  it('has the operations of each period, their times, and the failures that clients did not cause', () => {
    const { history, meter, node, pass } = started();
    for (let at = 0; at < 97; at++) meter.recordOperation('get', 'eventual', 'ok', 0.7);
    meter.recordOperation('get', 'eventual', 'KEY_NOT_FOUND', 0.7);
    meter.recordOperation('put', 'quorum', 'QUORUM_UNAVAILABLE', 200);
    meter.recordOperation('transaction', 'strong', 'OUTCOME_UNKNOWN', 200);
    node.refused = 5;
    pass(20);
    meter.recordOperation('put', 'quorum', 'ok', 60_000);
    pass(10);
    expect(history.read().periods).toMatchObject([
      { endMs: 10_000, lengthMs: 10_000, operations: 100, failed: 2, refused: 5, meanMs: 4.69, p99Ms: 250 },
      { endMs: 20_000, operations: 0, failed: 0, refused: 0, meanMs: null, p99Ms: null },
      { operations: 1, meanMs: 60_000, p99Ms: 10_000 },
    ]);
  });

  it('has the highest lag of each period, and none for a silent peer that nothing waits for', () => {
    const { history, pass } = started();
    pass(1, peer(true, 700));
    pass(9, peer(true, 20));
    pass(10, peer(false, 0));
    pass(10, peer(false, 9_000));
    expect(history.read().periods.map(({ lagMs }) => lagMs)).toEqual([{ eu: 700 }, {}, { eu: 9_000 }]);
  });

  it('tells each change once, the newest first', () => {
    const { pass, texts } = started();
    pass(3, peer(false, 0, null));
    pass(3, peer(true, 0, '1.0.0'));
    pass(3, peer(false, 0, '1.0.0'));
    pass(3, peer(true));
    pass(3, { isWritable: false, namespaces: [{ name: 'default' }, { name: 'carts' }] });
    pass(3, { isWritable: true, namespaces: [{ name: 'default' }] });
    expect(texts().toReversed()).toEqual([
      'This node has started.',
      'eu-1 is reachable.',
      'eu-1 is unreachable.',
      'eu-1 is reachable.',
      'eu-1 runs version 1.1.0.',
      'This store cannot accept writes.',
      'The namespace carts was created.',
      'This store accepts writes again.',
      'The namespace carts was dropped.',
    ]);
  });

  it('forgets the oldest periods and events, and ends with the node', () => {
    const { history, pass } = started();
    for (let at = 0; at < 400; at++) pass(10, peer(at % 2 === 0));
    history.stop();
    pass(60);
    const { periods, events } = history.read();
    expect([periods.length, periods.at(-1)?.endMs]).toEqual([HISTORY_PERIODS_MAX, 4_000_000]);
    expect([events.length, events[0]?.atMs]).toEqual([HISTORY_EVENTS_MAX, 3_991_000]);
  });
});

it.each([
  ['problem', 'Store files are corrupt.', { isCorrupt: true }],
  ['problem', "This node's clock is out of sync.", { clockAheadMs: -2_000 }],
  [
    'problem',
    'The namespace n9 has reached its quota.',
    { quotas: [8, 9].map((bytes) => ({ name: `n${bytes}`, bytes, quotaBytes: 9 })) },
  ],
  ['problem', 'The backup to b is failing.', { backups: [{ target: 'b', problem: 'refused' }] }],
  ['change', 'Bootstrapping: copying data from other replicas.', { isFilled: false }],
  ['change', 'A layout change is in progress.', { layout: { phase: 'copying' } }],
])('tells of a %s, and of a problem also if the node starts with it: %s', (kind, text, change) => {
  const [running, starting] = [started(), started()];
  running.pass(1);
  for (const { pass } of [running, starting]) pass(1, change);
  expect(running.history.read().events.slice(0, -1)).toMatchObject([{ kind, text }]);
  expect(starting.texts().includes(text)).toBe(kind === 'problem');
});

describe('the metrics summary', () => {
  it('includes operations at once, and keeps them for a minute', () => {
    const { meter, node, pass, summary } = started();
    const idle = {
      operations: 0,
      operationsPerSecond: 0,
      latencyMs: { mean: null, p50: null, p95: null, p99: null },
      failed: 0,
      refused: 0,
      errors: {},
    };
    expect(summary().lastMinute).toEqual({ ...idle, seconds: 0 });
    pass(8);
    meter.recordOperation('get', 'eventual', 'ok', 0.7, 90);
    meter.recordOperation('create', 'eventual', 'KEY_EXISTS', 4, 8);
    meter.recordOperation('put', 'quorum', 'QUORUM_UNAVAILABLE', 200, 2);
    node.refused = 5;
    expect(summary().lastMinute).toEqual({
      seconds: 8,
      operations: 100,
      operationsPerSecond: 12.5,
      latencyMs: { mean: 4.95, p50: 1, p95: 5, p99: 250 },
      failed: 2,
      refused: 5,
      errors: { KEY_EXISTS: 8, QUORUM_UNAVAILABLE: 2 },
    });
    pass(60);
    expect(summary().lastMinute).toMatchObject({ seconds: 68, operations: 100 });
    pass(2);
    expect(summary().lastMinute).toEqual({ ...idle, seconds: 60 });
    expect(summary().operationsTotal).toBe(100);
  });

  it('has the highest lag per region, and does not show an unreachable region as up to date', () => {
    const { pass, summary } = started();
    const peers = [
      { node: 'eu-1', region: 'eu', reachable: false, lagMs: 900 },
      { node: 'eu-2', region: 'eu', reachable: true, lagMs: 40 },
      { node: 'ap-1', region: 'ap', reachable: false, lagMs: 0 },
      { node: 'sa-1', region: 'sa', reachable: true, lagMs: 0 },
    ];
    pass(0, { peers });
    expect(summary()).toMatchObject({
      replicationLagMs: { eu: 900, ap: null, sa: 0 },
      unreachablePeers: ['eu-1', 'ap-1'],
    });
  });

  it("has the engine, and the cache's hit rate of the last minute", () => {
    expect(started().summary()).toMatchObject({ engine: 'postgres', cache: null });
    const { node, pass, summary } = started({ reads: 10, hits: 0 });
    node.cache = { reads: 14, hits: 3 };
    expect(summary().cache).toEqual({ reads: 4, hits: 3, hitRate: 0.75 });
    pass(80);
    expect(summary().cache).toEqual({ reads: 0, hits: 0, hitRate: null });
  });

  it('adds up the namespaces once all are counted', () => {
    const { pass, summary } = started();
    const counted = { keys: 2, bytes: 30 };
    pass(0, { namespaces: [counted, { keys: null, bytes: null }] });
    expect(summary()).toMatchObject({ keys: null, dataBytes: null });
    pass(0, { namespaces: [counted, { keys: 1, bytes: 5 }] });
    expect(summary()).toMatchObject({ keys: 3, dataBytes: 35 });
  });
});

it.each([
  [
    { reads: 2, hits: 1 },
    { reads: 7, hits: 3 },
    { reads: 5, hits: 2 },
  ],
  [undefined, { reads: 7, hits: 3 }, undefined],
  [{ reads: 2, hits: 1 }, undefined, undefined],
])('counts cache reads only between two readings that have a cache: %j, %j', (before, now, expected) => {
  expect(cacheReadsIn(stub({ before: { cache: before }, now: { cache: now } }))).toEqual(expected);
});
