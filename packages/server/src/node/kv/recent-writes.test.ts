import { MeridianError } from '@meridian/core/base/errors';
import { parseWriteId } from '@meridian/core/base/write-id';
import { expect, it } from 'vitest';
import { optionsOf } from '../cluster.testing.ts';
import { ReusedWriteId, UnknownWrite } from '../service/key-values.ts';
import type { RequestOptions } from '../service/request.ts';
import { manualClock } from '../store/context.testing.ts';
import type { CommitResult } from './commit.ts';
import { RECENT_WRITES_MIN, RecentWrites } from './recent-writes.ts';

function node(outcome: object = {}) {
  const clock = { nowMs: 0, monotonicMs: () => clock.nowMs };
  const recent = new RecentWrites(clock);
  const isApplied = async ({ sequence = 0, nonce = 1, key = 'k', namespace = 'n', principal = 'app' } = {}) => {
    let hasRun = false;
    const writeId = parseWriteId(`application/json;write-id=abcdefgh.0.${sequence}.${nonce}`, principal);
    await recent.commitOnce(
      namespace,
      [{ key, action: { kind: 'delete' }, context: undefined }],
      optionsOf({ writeId }),
      async () => {
        hasRun = true;
        return { outcomes: [outcome as never] };
      },
    );
    return hasRun;
  };
  return { clock, isApplied };
}

it.each([{ sequence: 1 }, { nonce: 2 }, { key: 'x' }, { namespace: 'x' }, { principal: 'x' }])(
  'applies a duplicate once, but a write with %o anew',
  async (other) => {
    const { isApplied } = node();
    expect(await Promise.all([isApplied(), isApplied(), isApplied(other)])).toEqual([true, false, true]);
  },
);

it.each([
  ['RATE_LIMITED', true],
  ['OUTCOME_UNKNOWN', false],
  ['KEY_EXISTS', false],
] as const)('after %s, a duplicate is applied: %s', async (code, expected) => {
  const { isApplied } = node(new MeridianError(code, ''));
  expect([await isApplied(), await isApplied()]).toEqual([true, expected]);
});

it('a lookup waits for a running write, but gets no earlier rejection that invited a retry', async () => {
  const recent = new RecentWrites({ monotonicMs: () => 0 });
  const writeId = parseWriteId('write-id=abcdefgh.0.1.1', '');
  const write = ['n', [{ key: 'k', action: { kind: 'delete' } }], optionsOf({ writeId })] as const;
  await recent.commitOnce(...write, async () => ({ outcomes: [new MeridianError('RATE_LIMITED', '')] }));
  expect(() => recent.findResult(...write)).toThrow(UnknownWrite);
  const { promise, resolve } = Promise.withResolvers<CommitResult>();
  void recent.commitOnce(...write, () => promise);
  const lookup = recent.findResult(...write);
  const result = { outcomes: [new MeridianError('KEY_EXISTS', '')] };
  resolve(result);
  expect(await lookup).toBe(result);
});

it('remembers a write that is sent again after a rejection from then on', async () => {
  const clock = { nowMs: 0, monotonicMs: () => clock.nowMs };
  const recent = new RecentWrites(clock);
  const writeId = parseWriteId('write-id=abcdefgh.0.1.1', '');
  const write = ['n', [{ key: 'k', action: { kind: 'delete' } }], optionsOf({ writeId })] as const;
  await recent.commitOnce(...write, async () => ({ outcomes: [new MeridianError('RATE_LIMITED', '')] }));
  clock.nowMs = 230_000;
  const result = await recent.commitOnce(...write, async () => ({ outcomes: [new MeridianError('KEY_EXISTS', '')] }));
  clock.nowMs = 350_000;
  expect(await recent.findResult(...write)).toBe(result);
});

it('forgets writes by their number and their age', async () => {
  const { clock, isApplied } = node();
  for (let sequence = 0; sequence < 2 * RECENT_WRITES_MIN; sequence++) await isApplied({ sequence });
  expect([await isApplied({ sequence: RECENT_WRITES_MIN }), await isApplied()]).toEqual([false, true]);
  clock.nowMs = 120_000;
  expect(await isApplied()).toBe(false);
  clock.nowMs = 240_000;
  expect(await isApplied()).toBe(true);
});

const FIRST = { client: 'c', lane: 0, sequence: 1, nonce: 1, ticket: undefined, isRetry: false };
const TICKETED = { ...FIRST, ticket: { timeMs: 0, epoch: 'e' } };
const RETRY = { ...TICKETED, isRetry: true };
const PART = { writeId: FIRST, batchOffset: 0 };

/** A node that records which places of a request it has applied. The outcome of each is its place, or else `failure`. */
function recording(kind = 'put', failure?: object) {
  const clock = manualClock();
  const recent = new RecentWrites(clock);
  const applied: unknown[] = [];
  const request = (options: Partial<RequestOptions>, places = [0]) =>
    ['n', places.map((at) => ({ key: `k${at}`, at, action: { kind } as never })), optionsOf(options)] as const;
  const send = (...sent: Parameters<typeof request>) =>
    recent.commitOnce(...request(...sent), async (operations) => {
      applied.push(operations.map(({ at }) => at));
      return { outcomes: operations.map(({ at }) => (failure ?? { at }) as never) };
    });
  const lookUp = async (...sent: Parameters<typeof request>) => recent.findResult(...request(...sent));
  return { clock, applied, send, lookUp };
}

const EXPIRED_ID = new MeridianError('INVALID_PARAMETER', '', { parameter: 'write-id' });

it.each([
  ['a write without an id', 2, undefined, undefined, 'put', undefined],
  ['a put without a ticket', 1, FIRST, FIRST, 'put', undefined],
  ['a put with a ticket, which its key remembers,', 2, TICKETED, TICKETED, 'put', undefined],
  ['a delete with a ticket', 1, TICKETED, TICKETED, 'delete', undefined],
  ['a failed put with a ticket', 1, TICKETED, TICKETED, 'put', new MeridianError('KEY_EXISTS', '')],
  ['a retry after an unknown outcome', 2, TICKETED, RETRY, 'put', new MeridianError('OUTCOME_UNKNOWN', '')],
  ['a write whose id had expired', 2, FIRST, FIRST, 'put', EXPIRED_ID],
])('%s that arrives twice is passed on %i times', async (_name, times, first, second, kind, failure) => {
  const { send, applied } = recording(kind, failure);
  for (const writeId of [first, second]) await send({ writeId });
  expect(applied).toHaveLength(times);
});

it('a late first attempt does not get the result of its retry', async () => {
  const { send, applied } = recording('delete');
  for (const writeId of [RETRY, TICKETED]) await send({ writeId });
  expect(applied).toHaveLength(2);
});

it('rejects an id that comes again with other content', async () => {
  const { send } = recording();
  await send({ writeId: { ...FIRST, fingerprint: 1 } });
  expect(() => send({ writeId: { ...FIRST, fingerprint: 2 } })).toThrow(ReusedWriteId);
});

it('remembers both of two writes that share a sequence', async () => {
  const { send, applied } = recording();
  for (const nonce of [1, 2, 1, 2]) await send({ writeId: { ...FIRST, nonce } });
  expect(applied).toHaveLength(2);
});

it('forgets a write after a long time without requests', async () => {
  const { send, lookUp, clock } = recording();
  await send({ writeId: FIRST });
  clock.nowMs = 240_000;
  await expect(lookUp({ writeId: FIRST })).rejects.toThrow(UnknownWrite);
});

it.each([{}, { writeId: RETRY }, { writeId: FIRST, conditions: { idempotencyKey: 'i' } }])(
  'a lookup with %j finds no result',
  async (options) => {
    const { send, lookUp } = recording();
    await send({ writeId: FIRST });
    await expect(lookUp(options)).rejects.toThrow(UnknownWrite);
  },
);

it('applies each write of a batch once, however its duplicate is divided', async () => {
  const { send, lookUp, applied } = recording();
  await send(PART, [1, 2]);
  await expect(lookUp(PART, [0, 1])).rejects.toThrow(UnknownWrite);
  const results = [await send(PART, [0, 1]), await send(PART, [0, 1]), await lookUp(PART, [0, 1])];
  for (const { outcomes } of results) expect(outcomes).toEqual([{ at: 0 }, { at: 1 }]);
  expect(applied).toEqual([[1, 2], [0]]);
});
