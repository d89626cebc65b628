import { expect, it } from 'vitest';
import { SLOW, WELL } from '../../cluster/grade.ts';
import type { Peer } from '../../cluster/peer.ts';
import { stub } from '../context.testing.ts';
import { listNodeProblems, type ProblemSources } from './problems.ts';

const HEALTHY = {
  aheadMs: 0,
  recordsCorruptRecently: 0,
  filesCorrupt: 0,
  corruptFiles: [],
  isFailing: false,
  isDiskSlow: false,
  isLinkSlow: false,
  isStarved: false,
  isStoreWorking: true,
};

it.each([
  [{}, []],
  [{ aheadMs: 119_000 }, ['119 s ahead of']],
  [{ aheadMs: -120_000 }, ['2 min behind']],
  [{ aheadMs: 7_200_000 }, ['2 h ahead of']],
  [{ recordsCorruptRecently: 1 }, ['has returned corrupt data']],
  [{ filesCorrupt: 1 }, ['has returned corrupt data']],
  [{ corruptFiles: ['a', 'b', 'c', 'd'] }, ['a, b, c and 1 more']],
  [{ isFailing: true }, ['do not get through its network link to eu-1']],
  [{ isDiskSlow: true, isLinkSlow: true }, ['its disk is much slower', 'link to eu-1 is unsteady']],
  [{ isDiskSlow: true, isStoreWorking: false }, []],
  [{ isDiskSlow: true, isLinkSlow: true, isStarved: true }, ['CPU is overloaded']],
])('a node with %j reports %j', (changes, phrases) => {
  const facts = { ...HEALTHY, ...changes };
  const { corruptFiles, isStarved } = facts;
  const peer = stub<Peer>({ node: 'eu-1', link: { grading: { hasLastingProblem: facts.isLinkSlow } } });
  const ownHealth = {
    disk: { hasLastingProblem: facts.isDiskSlow },
    links: isStarved ? SLOW : WELL,
    processor: { hasLastingProblem: isStarved },
  };
  const sources = stub<ProblemSources>({
    incompleteStores: { ids: () => [] },
    membership: { problems: () => [] },
    splitStore: {},
    adapterProblems: () => [],
    clusterClock: { localClockSkewMs: () => facts.aheadMs },
    links: { healthOf: () => facts },
    metrics: facts,
    peers: { all: () => [peer].values(), count: 1, ownHealth },
    status: { abnormalStates: corruptFiles.length > 0 ? ['damaged'] : [], isStoreWorking: facts.isStoreWorking },
    store: { corruptFiles, metadataEntry: () => undefined },
  });
  expect(listNodeProblems(sources)).toEqual(phrases.map((phrase) => expect.stringContaining(phrase)));
});

type Phrases = 'rejection' | 'problem' | 'otherPrimary' | 'cacheProblem' | 'incomplete' | 'state';

it.each<[Partial<Record<Phrases, string> & { abnormalStates: string[]; isLive: boolean }>, string | undefined]>([
  [{ abnormalStates: ['incomplete'] }, 'refill us-1'],
  [{ abnormalStates: ['no-database'], rejection: 'wrong password' }, 'wrong password'],
  [{ abnormalStates: ['incomplete'], rejection: 'wrong password' }, 'refill us-1'],
  [{ abnormalStates: ['other-cluster'], rejection: 'wrong password' }, 'one and another'],
  [{ problem: 'two databases' }, 'two databases'],
  [{ otherPrimary: 'two primaries' }, 'two primaries'],
  [{ cacheProblem: 'no cache' }, 'no cache'],
  [{ incomplete: 'eu-1.a' }, 'refill eu-1'],
  [{ incomplete: 'eu-1.old' }, undefined],
  [{ incomplete: 'eu-1.a', isLive: false }, undefined],
  [{ incomplete: 'eu-1.a', state: 'incomplete' }, undefined],
  [{ incomplete: 'eu-1.a', state: 'majority-lost' }, undefined],
])('a node of a shared store with %j reports %j', (changes, phrase) => {
  const given = { abnormalStates: [], incomplete: '', cacheProblem: '', isLive: true, state: 'ready', ...changes };
  const sources = stub<ProblemSources>({
    incompleteStores: { ids: () => [given.incomplete], has: (id) => id === given.incomplete },
    membership: { problems: () => [], describeClusterMismatch: () => 'one and another' },
    splitStore: given,
    adapterProblems: () => [],
    cacheProblem: () => given.cacheProblem,
    clusterClock: { localClockSkewMs: () => 0 },
    metrics: HEALTHY,
    peers: {
      all: () => [].values(),
      otherStores: () => [['eu-1']],
      bestNodeOfStore: () => ({ storeId: 'eu-1.a', state: given.state }),
      isLive: () => given.isLive,
      ownHealth: { disk: {}, links: WELL, processor: {} },
    },
    status: given,
    store: { id: 'us-1.a', shared: given, metadataEntry: () => undefined },
  });
  expect(listNodeProblems(sources)).toEqual(phrase ? [expect.stringContaining(phrase)] : []);
});
