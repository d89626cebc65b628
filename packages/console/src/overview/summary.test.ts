import type { NodeStatus, RegionStatus, WanStatus } from '@meridian/client/api/types';
import { describe, expect, it } from 'vitest';
import { deriveRegionLinks, nodeReachability } from './links.ts';
import { listText, summarizeCluster } from './summary.ts';

const HERE = { node: 'us-1', region: 'us' };

/** A region with one node. `unreachable`: what its node cannot reach. */
function region(name: string, unreachable: readonly string[] = [], more: Partial<RegionStatus> = {}): RegionStatus {
  const standing = { reachable: true, rttMs: 90, lagMs: 0, keys: 1, bytes: 1, ...more };
  const node = {
    name: `${name}-1`,
    http: '',
    store: `${name}-1`,
    version: '1.2.3',
    load: null,
    engine: null,
    cache: null,
    state: null,
    problems: [],
    unreachable,
    troubledLinks: [],
    ...standing,
  };
  return { name, latitude: 0, longitude: 0, nodes: [node], ...standing };
}

const AWAY = { reachable: false, lagMs: 41_000 };
const summary = (...regions: readonly RegionStatus[]) =>
  summarizeCluster(regions, deriveRegionLinks(regions, 'us'), HERE);

describe('the summary', () => {
  it('says that all is well', () => {
    expect(summary(region('us'), region('eu'), region('ap'))).toEqual({
      tone: 'good',
      text: 'Healthy: 3 regions are connected.',
      detail: 'Seen from us-1 in us.',
    });
  });

  it('says less if there are warnings below it', () => {
    const textOf = (regions: readonly RegionStatus[], hasWarnings: boolean) =>
      summarizeCluster(regions, [], HERE, hasWarnings).text;
    expect(textOf([region('us'), region('eu')], true)).toBe('2 regions are connected.');
    expect([true, false].map((hasWarnings) => textOf([region('us')], hasWarnings))).toEqual([
      'All nodes are responding.',
      'Healthy: all nodes are responding.',
    ]);
  });

  it('names regions that cannot reach each other, and says how long changes have waited', () => {
    expect(summary(region('us', ['eu-1']), region('eu', ['us-1'], AWAY), region('ap'))).toEqual({
      tone: 'bad',
      text: 'us and eu cannot reach each other.',
      detail: 'Changes from us have waited for 41 s to reach eu.',
    });
  });

  it('knows of cut links between other regions', () => {
    const { text } = summary(region('us'), region('eu', ['ap-1']), region('ap', ['eu-1']));
    expect(text).toBe('eu and ap cannot reach each other.');
  });

  it('does not guess whether a region that nobody reaches is down or cut off', () => {
    expect(summary(region('us', ['eu-1']), region('eu', [], AWAY), region('ap', ['eu-1']))).toEqual({
      tone: 'bad',
      text: 'eu is not responding.',
      detail: 'eu is down, or cut off from all other regions. Changes from us have waited for 41 s to reach eu.',
    });
  });

  it('says that a region is cut off if the demo has cut its links', () => {
    const regions = [region('us', ['eu-1']), region('eu', [], AWAY), region('ap', ['eu-1'])];
    const wan = { rtt: {}, split: ['us', 'ap'].map((other) => ['eu', other]) } as unknown as WanStatus;
    expect(summarizeCluster(regions, deriveRegionLinks(regions, 'us', wan), HERE).text).toBe(
      'eu is cut off from all other regions.',
    );
  });

  it('does not guess how regions are connected that it cannot ask', () => {
    const regions = [region('us', ['eu-1', 'ap-1']), region('eu', [], AWAY), region('ap', [], AWAY)];
    expect(deriveRegionLinks(regions, 'us').map(({ state }) => state)).toEqual(['silent', 'silent', 'unknown']);
    expect(summary(...regions).text).toBe('us cannot reach any other region.');
  });

  it('names a store that does not respond, although its node does', () => {
    expect(summary(region('us'), region('eu', [], { keys: null }))).toMatchObject({
      tone: 'warn',
      text: 'The store eu-1 is not responding.',
    });
  });

  it('names a full link between two other regions', () => {
    const eu = region('eu');
    const nodes = eu.nodes.map((node) => ({ ...node, troubledLinks: [{ to: 'ap-1', fullForSeconds: 19, via: null }] }));
    expect(summary(region('us'), { ...eu, nodes }, region('ap')).text).toBe(
      'The link between eu and ap is full, so changes wait.',
    );
  });

  it('names a region that is late although it is connected', () => {
    const { tone, text } = summary(region('us'), region('eu', [], { lagMs: 4_000 }));
    expect([tone, text]).toEqual(['warn', 'All regions are connected, but eu is behind.']);
  });
});

it('links of the demo have the emulated round trip, and say whether they were cut', () => {
  const wan = { rtt: { 'ap|eu': 233 }, split: [['ap', 'eu']] } as unknown as WanStatus;
  const link = deriveRegionLinks([region('us'), region('eu'), region('ap')], 'us', wan)[2];
  expect([link?.rttMs, link?.isCutByDemo]).toEqual([233, true]);
});

it('a node is not taken for cut off because another node serves its store', () => {
  const eu = region('eu');
  const killed = { ...eu.nodes[0], name: 'eu-2', reachable: false } as NodeStatus;
  expect(nodeReachability(killed, [region('us'), { ...eu, nodes: [...eu.nodes, killed] }])).toBe('down');
});

it('warns of a node that is down in a region that responds', () => {
  const us = region('us');
  const nodes = [...us.nodes, ...region('spare', [], AWAY).nodes];
  expect(summary({ ...us, nodes })).toMatchObject({ tone: 'warn', text: 'spare-1 is not responding.' });
});

it('a link is full or detoured if either of its ends says so', () => {
  const eu = region('eu');
  const troubledLinks = [
    { to: 'us-1', fullForSeconds: 0, via: 'ap-1' },
    { to: 'ap-1', fullForSeconds: 1, via: null },
  ];
  const links = deriveRegionLinks(
    [region('us'), { ...eu, nodes: eu.nodes.map((node) => ({ ...node, troubledLinks })) }, region('ap')],
    'us',
  );
  expect(links.map(({ via }) => via)).toEqual(['ap', undefined, undefined]);
  expect(links.map(({ isSaturated }) => isSaturated)).toEqual([false, false, true]);
});

it('a list has at most four names', () => {
  expect(['abcd', 'abcde'].map((names) => listText(names.split('')))).toEqual([
    'a, b, c and d',
    'a, b, c, d and 1 more',
  ]);
});

it('measures the links of its own region, wherever that stands in the list', () => {
  const regions = [region('eu', [], { rttMs: 70 }), region('us', [], { rttMs: 0 }), region('ap', [], { rttMs: 200 })];
  expect(deriveRegionLinks(regions, 'us').map(({ rttMs }) => rttMs)).toEqual([70, null, 200]);
});

it.each([
  [1, 'The link between us and eu is down. Traffic goes through sa.'],
  [2, '2 links are down. Other regions relay their traffic.'],
])('warns of %i relayed links', (count, text) => {
  const regions = ['us', 'eu', 'ap', 'sa'].map((name) => region(name));
  const links = deriveRegionLinks(regions, 'us').map((link, at) => (at < count ? { ...link, via: 'sa' } : link));
  expect(summarizeCluster(regions, links, HERE)).toMatchObject({ tone: 'warn', text });
});
