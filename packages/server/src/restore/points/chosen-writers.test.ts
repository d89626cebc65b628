import { expect, it } from 'vitest';
import { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import type { Segment } from '../../node/backup/listing.ts';
import { stub } from '../../node/store/context.testing.ts';
import type { Observer } from '../contract/dependencies.ts';
import type { RestoreRejected } from '../contract/restore-errors.ts';
import { keepOneWriterPerStore } from './chosen-writers.ts';

/** Each segment is named by its time, which is also its last sequence. */
const segments = (store: string, copy: number, ...times: number[]) =>
  times.map((atMs) => stub<Segment>({ store, copy, upTo: atMs, atMs }));

// An entry of the writer log is named: time, id, parent, rival, and the copy, sequence and time from which it continues.
const FIRST = 'us.a/1-first-0-0-1-0-0';
/** The original writes 10 and 20. Its clone writes 30 in a copy of its own. The original reports that, and writes 40. */
const CLONED = {
  log: [FIRST, 'us.a/25-clone-first-0-2-0-0', 'us.a/35-own-first-clone-1-20-20'],
  listed: [...segments('us.a', 1, 10, 20, 40), ...segments('us.a', 2, 30)],
};
/** The clone continues the original's copy with 30. The original reports that at this position, and starts another copy. */
const continued = (at: number) => ({
  log: [FIRST, 'us.a/25-clone-first-0-1-20-20', `us.a/35-own-first-clone-1-${at}-${at}`, 'us.a/36-next-own-0-2-0-0'],
  listed: [...segments('us.a', 1, 10, 20, 30), ...segments('us.a', 2, 40)],
});
/** A second machine starts at 25 without the first one's history, and the first one continues. */
const replacedBy = (store: string) => ({
  log: [FIRST, `${store}/25-new-0-0-2-0-0`, 'us.a/35-own-first-new-1-20-20', 'us.a/excluded-1-own-new'],
  listed: [...segments('us.a', 1, 10, 20, 40), ...segments(store, 2, 30)],
});
const RESOLVED = { ...CLONED, log: [...CLONED.log, 'us.a/excluded-1-clone-own'] };

/** The segments to read and the warnings, or why the restore is rejected. */
async function chosen({ log, listed }: typeof CLONED, without: string[] = [], timeMs = 99, denied = {}) {
  const target = Object.assign(new SimulatedTarget(), { denied });
  for (const name of log) target.objects.set(`writers/${name}`, Buffer.from(''));
  const warnings: string[] = [];
  const observer = stub<Observer>({ warn: async ({ kind }) => void warnings.push(kind) });
  return keepOneWriterPerStore(target, listed, timeMs, observer, without).then(
    (found) => [...found.map(({ atMs }) => atMs).sort((a, b) => a - b), ...warnings].join(' '),
    (error: RestoreRejected) => error.rejection?.kind ?? error.message,
  );
}

it.each<[string, Parameters<typeof chosen>, string]>([
  ['is rejected', [CLONED], 'two-writers'],
  ['is rejected although the original has been idle since', [CLONED, [], 30], 'two-writers'],
  ['works for a time before the second one started', [CLONED, [], 29], '10 20 30 40'],
  ['works without the whole store', [CLONED, ['us']], '10 20 30 40'],
  ['works without the clone', [CLONED, ['us@clone']], '10 20 40'],
  ['works without the original', [CLONED, ['us@own']], '10 20 30'],
  ['rejects the name of an unknown writer', [CLONED, ['us@other']], 'no-such-store'],
  ['follows a stored exclusion, and warns', [RESOLVED], '10 20 40 writers-excluded'],
  ['does not warn of a writer that started later', [RESOLVED, [], 29], '10 20 40'],
  ['prefers a flag to a stored exclusion', [RESOLVED, ['us@own']], '10 20 30'],
  ['attributes the rest of a continued copy to the clone', [continued(20), ['us@clone']], '10 20 40'],
  ['keeps the rest of a continued copy with the clone', [continued(20), ['us@own']], '10 20 30'],
  ['omits segments in which both are mixed', [continued(22), ['us@own']], '10 20'],
  ['warns if it may not read the writer log', [CLONED, [], 99, { list: 'writers/' }], '10 20 30 40 writers-denied'],
  [
    'fails if it may not read the writer log, and a writer is named',
    [CLONED, ['us@clone'], 99, { list: 'writers/' }],
    'Access to writers/ is denied.',
  ],
  ['keeps what an excluded writer wrote before a new disk', [replacedBy('us.b')], '10 20 30 writers-excluded'],
  ['omits all of an excluded writer with the same store id', [replacedBy('us.a')], '30 writers-excluded'],
])('a restore of a store with two writers %s', async (_title, given, expected) => {
  expect(await chosen(...given)).toBe(expected);
});
