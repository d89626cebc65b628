import { describe, expect, it } from 'vitest';
import { merge, put, Replicas } from './replicas.testing.ts';

/** Store 1 takes a put whose client has read a merge that only store 2 has. `stale` is a context from before both. */
function afterPutAheadOfStore() {
  const replicas = new Replicas(true);
  replicas.write(0, put({ state: 'new' }));
  replicas.heal();
  const stale = replicas.context();
  replicas.write(2, merge({ state: 'paid' }));
  replicas.write(1, put({ state: 'packed' }, undefined, replicas.context(2)));
  return { replicas, stale };
}

describe('a last writer that wins over a put which was ahead of its store', () => {
  it.each([0, 1])('hides the merge that the put had replaced, if it writes at store %i', (at) => {
    const { replicas, stale } = afterPutAheadOfStore();
    replicas.write(at, put({ state: 'new', note: 'gift' }, undefined, stale));
    replicas.heal();
    expect(replicas.values()).toEqual([{ state: 'new', note: 'gift' }]);
    expect(replicas.hidden()).toEqual(expect.arrayContaining([{ state: 'packed' }, { state: 'paid', note: 'gift' }]));
  });

  it.each([0, 1])('does not undo a later merge of a field that it has left alone, if it writes at store %i', (at) => {
    const { replicas, stale } = afterPutAheadOfStore();
    replicas.write(2, merge({ state: 'shipped' }));
    replicas.write(at, put({ state: 'new', note: 'gift' }, undefined, stale));
    replicas.heal();
    expect(replicas.values()).toEqual([{ state: 'shipped', note: 'gift' }]);
  });

  it('keeps that put as a sibling only until the merge has arrived', () => {
    const { replicas, stale } = afterPutAheadOfStore();
    replicas.write(0, put({ state: 'new' }, undefined, stale));
    replicas.send(0, 1);
    replicas.write(1, merge({ note: 'gift' }));
    expect(replicas.record(1)?.siblings).toHaveLength(2);
    expect(replicas.hidden(1)).toMatchObject([{ state: 'packed' }, { state: 'new' }]);
    replicas.heal();
    replicas.write(1, merge({ note: 'urgent' }));
    expect(replicas.record(1)?.siblings).toHaveLength(1);
    expect(replicas.values(1)).toEqual([{ state: 'new', note: 'urgent' }]);
    expect(replicas.hidden(1)).toMatchObject([{ state: 'packed' }, { state: 'paid' }, { state: 'new' }]);
  });
});
