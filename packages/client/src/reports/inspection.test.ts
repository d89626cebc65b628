import { expect, it } from 'vitest';
import { absenceText, type Copy, clockEntries, type Replica, ttlText, verdictOf } from './inspection.ts';

const copyOf = (fields: Partial<Copy> = {}) => ({ clock: {}, version: null, valueCount: 1, ...fields }) as Copy;
const replica = (state: Replica['state'], fields?: Partial<Copy>) =>
  ({ state, copy: state === 'unreachable' ? null : copyOf(fields) }) as Replica;

it('names a store in a clock by its id only if it has written from several disks', () => {
  const clock = { 'eu-1.a': 1, 'us-1.a': 1, 'us-1.b': 1 };
  const entries = clockEntries(copyOf({ clock }), [replica('current', { clock }), replica('unreachable')]);
  expect(entries.map(({ name }) => name)).toEqual(['eu-1', 'us-1.a', 'us-1.b']);
});

it.each<[Partial<Copy>, string]>([
  [{}, 'no record'],
  [{ version: 2 }, 'deleted or expired'],
  [{ clock: { 'us-1.a': 1 } }, 'deleted or expired'],
])('explains a missing value with %j as "%s"', (fields, text) => expect(absenceText(copyOf(fields))).toBe(text));

it.each([
  [null, 'none'],
  ['1970-01-01T00:00:59Z', '59 s'],
  ['1970-01-01T00:02:00Z', '2 min 00 s'],
])('shows the expiry %s as "%s"', (expiresAt, text) => expect(ttlText(expiresAt, 0)).toBe(text));

it.each([
  ['All replicas are current.', [replica('current')]],
  ['All replicas are current, and hold 2 concurrent values.', [replica('current', { valueCount: 2 })]],
  ['No replica has a value.', [replica('current', { valueCount: 0 })]],
  ['A write is pending.', [replica('current', { hasPendingWrite: true })]],
  ['1 replica is behind. 1 replica is unreachable.', [replica('behind'), replica('unreachable')]],
  [
    'The vector clocks are concurrent: replicas have different writes, and have not exchanged them yet.',
    [replica('concurrent')],
  ],
])('concludes "%s"', (text, replicas) => expect(verdictOf(replicas)).toBe(text));
