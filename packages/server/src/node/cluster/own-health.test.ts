import { expect, it } from 'vitest';
import { ONE_WAY_LINK_TIMEOUT_MS } from '../runtime/limits.ts';
import { type Grade, SLOW, VERY_SLOW, WELL } from './grade.ts';
import { LinkMonitor } from './link-monitor.ts';
import { OwnHealth } from './own-health.ts';
import type { Peer } from './peer.ts';

const peerIn = (region: string, link: Grade, links: Grade = WELL) =>
  ({ node: `${region}-1`, region, isUp: true, link: new LinkMonitor(true), reportedGrades: { link, links } }) as Peer;

it.each([
  [69, [1, 900, 10], WELL],
  [70, [1, 900, 10], SLOW],
  [900, [900, 900], WELL],
  [900, [], WELL],
])('gives commits of %i ms, beside %j at other stores, the grade %i', (ms, othersMs, grade) => {
  const standing = new OwnHealth();
  for (let tick = 0; tick < 4; tick++) standing.gradeDisk(ms, othersMs);
  expect([standing.grade, standing.isCommitLate]).toEqual([grade, grade !== WELL]);
});

it.each<[string, Peer[], Grade, Grade]>([
  [
    'takes the blame for bad links to most regions',
    [peerIn('eu', VERY_SLOW), peerIn('ap', VERY_SLOW)],
    WELL,
    VERY_SLOW,
  ],
  ['takes none for one large region', [peerIn('eu', SLOW), peerIn('eu', SLOW), peerIn('ap', WELL)], WELL, WELL],
  ['takes the blame for its CPU', [peerIn('eu', WELL)], SLOW, SLOW],
])('%s', (_title, peers, processor, grade) => {
  const standing = new OwnHealth();
  standing.gradeLinks(peers, 0, processor);
  expect(standing.grade).toBe(grade);
});

it('keeps the blame for its last bad link until that peer takes it, and knows that others learn of it later', () => {
  const standing = new OwnHealth();
  standing.gradeLinks([peerIn('eu', SLOW), peerIn('ap', SLOW)], 0, WELL);
  standing.gradeLinks([peerIn('eu', SLOW), peerIn('ap', WELL)], 1, WELL);
  expect(standing).toMatchObject({ links: SLOW, mayAppearSlowUntilMs: Infinity });
  for (const nowMs of [2, 3]) standing.gradeLinks([peerIn('eu', SLOW, SLOW), peerIn('ap', WELL)], nowMs, WELL);
  expect(standing).toMatchObject({
    links: WELL,
    mayAppearSlowUntilMs: 2 + ONE_WAY_LINK_TIMEOUT_MS,
    mayBeAvoidedUntilMs: Infinity,
  });
});

it('names the other ends of its bad links, unless it takes the blame for them', () => {
  const standing = new OwnHealth();
  standing.gradeLinks([peerIn('eu', SLOW), peerIn('ap', WELL)], 0, WELL);
  expect(standing.slowLinks).toEqual(['eu-1']);
  standing.gradeLinks([peerIn('eu', SLOW), peerIn('ap', SLOW)], 1, WELL);
  expect(standing.slowLinks).toEqual([]);
});
