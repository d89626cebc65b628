import type { RegionName, StoreId, StoreName } from '@meridian/core/base/ids';
import type { Replica } from '@meridian/core/cluster/placement/by-distance';
import type { Members } from '@meridian/core/consensus/paxos/messages';
import { describe, expect, it } from 'vitest';
import { UNAVAILABLE, WELL } from '../../../cluster/grade.ts';
import { ALL_HEALTHY } from '../../../cluster/peer.ts';
import type { NodeContext } from '../../../store/context.ts';
import { Distances } from './distances.ts';

const NAMES = ['us-1', 'eu-1', 'ap-1'] as const;
const MEMBERS: Members = NAMES.map((name) => ({ name: name as StoreName, id: `${name}.a` as StoreId }));
const PLACES: readonly Replica[] = NAMES.map((name) => ({
  store: name as StoreName,
  region: name as string as RegionName,
}));

/** Seen from us-1. What is not named was never measured. */
function seen(rtts: Record<string, number>) {
  const away = new Set<string>();
  const time = { nowMs: 0 };
  const peerOf = (name: string) =>
    rtts[name] === undefined
      ? { name, reportedGrades: ALL_HEALTHY }
      : { name, reportedGrades: ALL_HEALTHY, rttMs: rtts[name], nearestRttMs: rtts[name] };
  const context = {
    self: { store: 'us-1' },
    clock: { monotonicMs: () => time.nowMs },
    peers: {
      bestNodeOfStore: (name: string) => (name === 'us-1' ? undefined : peerOf(name)),
      gradeOf: ({ name }: { name: string }) => (away.has(name) ? UNAVAILABLE : WELL),
    },
  };
  return { distances: new Distances(context as unknown as NodeContext), away, time, rtts };
}

const namesOf = (members: Members) => members.map(({ name }) => name);

describe('distances', () => {
  it('choose the nearest replicas if all are near, this store first', () => {
    const { distances } = seen({ 'eu-1': 3, 'ap-1': 1 });
    expect(namesOf(distances.replicasToAskFirst(MEMBERS, 2))).toEqual(['us-1', 'ap-1']);
    expect(distances.replicasToAskFirst(MEMBERS, 3)).toBe(MEMBERS);
  });

  it('choose all replicas if one is far away, not measured or not live', () => {
    expect(seen({ 'eu-1': 3, 'ap-1': 80 }).distances.replicasToAskFirst(MEMBERS, 2)).toBe(MEMBERS);
    expect(seen({ 'eu-1': 3 }).distances.replicasToAskFirst(MEMBERS, 2)).toBe(MEMBERS);
    const { distances, away } = seen({ 'eu-1': 3, 'ap-1': 1 });
    away.add('eu-1');
    expect(distances.replicasToAskFirst(MEMBERS, 2)).toBe(MEMBERS);
  });

  it('give the round trip to the farthest replica that was measured', () => {
    expect(seen({ 'eu-1': 3, 'ap-1': 80 }).distances.farthestMs(PLACES)).toBe(80);
    expect(seen({}).distances.farthestMs(PLACES)).toBe(0);
  });

  it('give the shortest time in which so many replicas can reply', () => {
    const { distances } = seen({ 'eu-1': 90, 'ap-1': 160 });
    expect(distances.nearestQuorumMs(PLACES, 2)).toBe(90);
    expect(distances.nearestQuorumMs(PLACES.slice(0, 1), 1)).toBe(0);
  });

  it('are kept for a moment', () => {
    const { distances, time, rtts, away } = seen({ 'eu-1': 3, 'ap-1': 1 });
    distances.replicasToAskFirst(MEMBERS, 2);
    distances.farthestMs(PLACES);
    rtts['eu-1'] = 4;
    away.add('ap-1');
    time.nowMs = 9;
    expect([distances.replicasToAskFirst(MEMBERS, 2).length, distances.farthestMs(PLACES)]).toEqual([2, 3]);
    time.nowMs = 10;
    expect([distances.replicasToAskFirst(MEMBERS, 2).length, distances.farthestMs(PLACES)]).toEqual([3, 4]);
  });
});
