import { beforeEach, describe, expect, it } from 'vitest';
import { EventOrder } from './event-order.ts';
import { tokenOf } from './watched-node.testing.ts';

describe('a key that a reset does not name', () => {
  let nowMs: number;
  let order: EventOrder;
  const take = (type: string, data: object) =>
    order
      .take({ type, data: JSON.stringify(data), id: 'cursor' })
      .map(({ type, key }) => (key ? `${type} ${key}` : type));
  const put = (key: string) => take('put', { key, value: 1, version: 1 });

  beforeEach(() => {
    nowMs = 0;
    order = new EventOrder(JSON.parse, undefined, () => nowMs);
    take('reset', { reason: 'start' });
    put('flag');
    take('ready', { stalenessMs: null });
    nowMs = 10_000;
  });

  it('is gone at once if the node has all writes up to the time when it was seen', () => {
    take('reset', { reason: 'removed' });
    expect(take('ready', { stalenessMs: 9_000 })).toEqual(['delete flag', 'ready']);
  });

  // The reason `namespace` also follows a change of the conflict rule, which keeps all keys.
  it.each(['removed', 'namespace'])('stays while the node lags, if the reason was %s', (reason) => {
    take('reset', { reason });
    expect(take('ready', { stalenessMs: 11_000 })).toEqual(['progress']);
    expect(take('progress', { stalenessMs: 2_000 })).toEqual(['delete flag', 'ready']);
  });

  it.each([null, 11_000])('stays if it arrives late at a node whose staleness is %s', (stalenessMs) => {
    take('reset', { reason: 'no-cut' });
    expect(take('ready', { stalenessMs })).toEqual(['progress']);
    expect(put('flag')).toEqual(['put flag']);
    expect(take('progress', { stalenessMs })).toEqual(['ready']);
    expect(take('progress', { stalenessMs })).toEqual(['progress']);
  });

  it('keeps the watcher without a cursor and a staleness until the node has caught up', () => {
    take('reset', { reason: 'no-cut' });
    const [held] = order.take({ type: 'ready', data: '{"stalenessMs":11000}', id: 'cursor' });
    expect(held).toEqual({ type: 'progress', stalenessMs: null, cursor: undefined });
    expect(take('progress', { stalenessMs: 2_000 })).toEqual(['delete flag', 'ready']);
  });

  it('is gone after 30 seconds if the node does not catch up', () => {
    take('reset', { reason: 'no-cut' });
    take('ready', { stalenessMs: null });
    nowMs += 29_000;
    expect(take('progress', { stalenessMs: null })).toEqual(['progress']);
    nowMs += 1_000;
    expect(take('progress', { stalenessMs: null })).toEqual(['delete flag', 'ready']);
  });

  it('is not gone before the end of a further reset', () => {
    take('reset', { reason: 'no-cut' });
    take('ready', { stalenessMs: null });
    take('reset', { reason: 'no-cut' });
    nowMs += 60_000;
    expect(take('progress', { stalenessMs: null })).toEqual(['progress']);
    expect(take('ready', { stalenessMs: 0 })).toEqual(['delete flag', 'ready']);
  });
});

describe('an event of a key', () => {
  const at = (...writes: Parameters<typeof tokenOf>) => ({ context: tokenOf(...writes) });
  const isPassedOn = (order: EventOrder, type: string, data: object) =>
    order.take({ type, data: JSON.stringify({ key: 'k', ...data }), id: undefined }).length > 0;

  it.each([
    ['a repetition', false, at({ us: 2 }), at({ us: 2 })],
    ['an older write', false, at({ us: 2, eu: 1 }), at({ us: 2 })],
    ['a newer write', true, at({ us: 2 }), at({ us: 3 })],
    ['a concurrent write', true, at({ us: 2 }), at({ eu: 1 })],
    ['a write that its context names apart', true, at({ us: 2 }), at({ us: 1 }, { us: 3 })],
    ['what is left after a sibling has expired', true, at({ us: 2 }), { ...at({ us: 2 }), value: 'rest' }],
    ['the same strong version', false, { ...at({ us: 2 }), version: 2 }, { ...at({ us: 2 }), version: 2 }],
    ['an older strong version', false, { ...at({ us: 2 }), version: 2 }, { ...at({ eu: 1 }), version: 1 }],
    ['a newer strong version', true, { ...at({ us: 2 }), version: 2 }, { ...at({ eu: 3 }), version: 3 }],
  ])('that is %s is passed on: %s', (_what, expected, first, second) => {
    const order = new EventOrder(JSON.parse);
    expect([first, second].map((data) => isPassedOn(order, 'put', data))).toEqual([true, expected]);
  });

  it('does not bring back a value that has expired', () => {
    const order = new EventOrder(JSON.parse);
    expect(
      ['put', 'delete', 'put'].map((type) => isPassedOn(order, type, { ...at({ us: 1 }), expired: type === 'delete' })),
    ).toEqual([true, true, false]);
  });

  it.each([undefined, 'stored'])(
    'that was deleted before a reset matters only if the watch began at a cursor: %s',
    (cursor) => {
      const order = new EventOrder(JSON.parse, cursor);
      order.take({ type: 'reset', data: '{}', id: undefined });
      expect(isPassedOn(order, 'delete', at({ us: 1 }))).toBe(cursor !== undefined);
    },
  );
});
