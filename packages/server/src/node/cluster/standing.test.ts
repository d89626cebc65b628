import { expect, it } from 'vitest';
import { UNANSWERED_MS } from '../runtime/limits.ts';
import { type Grade, SLOW, VERY_SLOW, WELL } from './grade.ts';
import { LinkMonitor } from './link-monitor.ts';
import type { Peer } from './peer.ts';
import { Standing } from './standing.ts';

const peerIn = (region: string, link: Grade, links: Grade = WELL) =>
  ({ node: `${region}-1`, region, isUp: true, link: new LinkMonitor(true), reportedGrades: { link, links } }) as Peer;

it.each([
  [69, [1, 900, 10], WELL],
  [70, [1, 900, 10], SLOW],
  [900, [900, 900], WELL],
  [900, [], WELL],
])('gives commits of %i ms, beside %j at other stores, the grade %i', (ms, othersMs, grade) => {
  const standing = new Standing();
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
  const standing = new Standing();
  standing.gradeLinks(peers, 0, processor);
  expect(standing.grade).toBe(grade);
});

it('keeps the blame for its last bad link until that peer takes it, and knows that others learn of it later', () => {
  const standing = new Standing();
  standing.gradeLinks([peerIn('eu', SLOW), peerIn('ap', SLOW)], 0, WELL);
  standing.gradeLinks([peerIn('eu', SLOW), peerIn('ap', WELL)], 1, WELL);
  expect(standing).toMatchObject({ links: SLOW, lateUntilMs: Infinity });
  for (const nowMs of [2, 3]) standing.gradeLinks([peerIn('eu', SLOW, SLOW), peerIn('ap', WELL)], nowMs, WELL);
  expect(standing).toMatchObject({ links: WELL, lateUntilMs: 2 + UNANSWERED_MS, doubtedUntilMs: Infinity });
});

it('names the other ends of its bad links, unless it takes the blame for them', () => {
  const standing = new Standing();
  standing.gradeLinks([peerIn('eu', SLOW), peerIn('ap', WELL)], 0, WELL);
  expect(standing.slowLinks).toEqual(['eu-1']);
  standing.gradeLinks([peerIn('eu', SLOW), peerIn('ap', SLOW)], 1, WELL);
  expect(standing.slowLinks).toEqual([]);
});
