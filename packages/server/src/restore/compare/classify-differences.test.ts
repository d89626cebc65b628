import { Readable } from 'node:stream';
import type { Sequence, StoreId } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import type { Segment } from '../../node/backup/listing.ts';
import { stub } from '../../node/store/context.testing.ts';
import type { StorePoint } from '../points/restore-point.ts';
import { classifyDifferences, type Difference, type DifferenceFinding } from './classify-differences.ts';
import type { RunningCluster, RunningStore } from './running-cluster.ts';

const [COPIED_UP_TO, COPIED_MS] = [10 as Sequence, 100_000];
const valuesOf = (kind: Difference['kind']) => (kind === 'extra' ? [] : [{ value: 1, expiresAtMs: null }]);

/** A store whose feed has two pages. `story` says what has happened to it, or to the key, since its copy. */
function storeOf(id: string, story: string, kind: Difference['kind']): RunningStore | undefined {
  if (story === 'down') return undefined;
  const sequence = /written|removed/.test(story) ? COPIED_UP_TO + 2 : COPIED_UP_TO;
  return {
    id: story === 'new' ? 'another' : id,
    read: async () => [story === 'lagging' ? [{ value: 0, expiresAtMs: null }] : valuesOf(kind)],
    async changes(_namespace, since) {
      if (story.includes('forgetful') && since === COPIED_UP_TO) return undefined;
      const isComplete = since > COPIED_UP_TO;
      const upTo = COPIED_UP_TO + (isComplete ? 2 : 1);
      const change = { key: 'key', sequence, isRemoved: story === 'removed' };
      return { changes: sequence > since && sequence <= upTo ? [change] : [], upTo, isComplete };
    },
  };
}

it.each<[Difference['kind'], string, DifferenceFinding, { layoutVersion?: number; writtenMs?: number }?]>([
  ['missing', 'quiet quiet', 'missing'],
  ['missing', 'quiet quiet', 'missing', { layoutVersion: 2 }],
  ['missing', 'quiet quiet', 'changed', { writtenMs: COPIED_MS - 1 }],
  ['missing', 'new new', 'undecided'],
  ['missing', 'new quiet', 'missing'],
  ['different', 'quiet written', 'changed'],
  ['different', 'quiet lagging', 'changed'],
  ['different', 'forgetful forgetful', 'different'],
  ['different', 'quiet forgetful,written', 'changed'],
  ['extra', 'quiet removed', 'extra'],
  ['extra', 'quiet forgetful', 'extra'],
  ['extra', 'removed no-replica', 'changed'],
  ['extra', 'removed down', 'changed'],
  ['extra', 'forgetful no-replica', 'perhapsDeleted'],
  ['extra', 'quiet down', 'undecided'],
  ['extra', 'quiet quiet', 'undecided', { layoutVersion: 2 }],
])('a key that seems %s, at stores that are "%s", is %s', async (kind, told, finding, more = {}) => {
  const { layoutVersion = 1, writtenMs = 0 } = more;
  const stories = told.split(' ');
  const cluster = stub<RunningCluster>({
    stores: async () => new Map(stories.map((story, at) => [`${at}`, storeOf(`${at}`, story, kind)])),
    replicasOf: async () => stories.flatMap((story, at) => (story === 'no-replica' ? [] : `${at}`)),
    layoutVersion: async () => layoutVersion,
  });
  const segments = [stub<Segment>({ upTo: COPIED_UP_TO })];
  const point = stories.map((_story, at) => stub<StorePoint>({ id: `${at}` as StoreId, atMs: COPIED_MS, segments }));
  const difference = { key: 'key', kind, values: valuesOf(kind), writtenMs, bytes: 1 };
  const copied = { namespace: 'orders', mayBeStrong: true, point, layoutVersion: 1 };
  expect(await Readable.from(classifyDifferences([difference], copied, cluster)).toArray()).toEqual([['key', finding]]);
});
