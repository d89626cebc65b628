import { beforeEach, describe, expect, it } from 'vitest';
import { EventOrder } from './event-order.ts';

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

  it('is gone at once if its namespace was replaced', () => {
    take('reset', { reason: 'namespace' });
    expect(take('ready', { stalenessMs: null })).toEqual(['delete flag', 'ready']);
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
