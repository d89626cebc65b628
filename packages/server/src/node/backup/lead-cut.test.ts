import type { NodeName } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { BUSY_REMARK, leadCut, PREPARE_MS } from './lead-cut.ts';

/** Leads a cut of two nodes. The calls in `lost` get no response, once for each time that they are listed. */
async function cut(lost: string[], lastCuts: Record<string, string> = {}, callMs = 0) {
  const calls: string[] = [];
  const members = await leadCut(
    ['a', 'b'] as NodeName[],
    async (node, step) => {
      calls.push(`${step} ${node}`);
      if (lost[0] !== calls.at(-1)) return { isDone: true, remark: lastCuts[node] ?? null };
      lost.shift();
      return undefined;
    },
    () => callMs * calls.length,
    (nodes) => nodes.length === 2,
  );
  return [members.join(' '), calls.slice(2).join(', ')];
}

it.each([
  [[], 'a b', 'hold a, hold b, copy a, copy b, release a, release b'],
  [['prepare b'], 'a', 'hold a, copy a, release a'],
  [['hold b'], 'a', 'hold a, hold b, copy a, release a, abandon b'],
  [['copy b'], 'a', 'hold a, hold b, copy a, copy b, release a, abandon b'],
  [['release b'], 'a b', 'hold a, hold b, copy a, copy b, release a, release b, release b'],
  [['release b', 'release b'], 'a', 'hold a, hold b, copy a, copy b, release a, release b, release b'],
])('a cut that loses the calls %j has the stores %s, and ends every hold', async (lost, members, calls) => {
  expect(await cut([...lost])).toEqual([members, calls]);
});

it.each([
  [['prepare b'], /^prepare a, hold a/],
  [[], /^(prepare a, prepare b, ){2}hold a/],
])('after a long wait, the stores catch up again before they are held, without %j', async (lost, calls) => {
  expect((await cut([...lost], {}, 600))[1]).toMatch(calls);
});

it('holds no writes only if all stores are unchanged since the same cut', async () => {
  expect(await cut([], { a: '1', b: '1' })).toEqual(['a b', '']);
  expect(await cut([], { a: '1', b: '2' })).toEqual(['a b', expect.stringContaining('hold a')]);
});

it.each([
  [1, 2, 'a b'],
  [3, 2, ''],
  [3, 1, 'a'],
])('with a store that is busy %i times, and %i needed, a cut has the stores "%s"', async (times, needed, members) => {
  let left = times;
  const held = await leadCut(
    ['a', 'b'] as NodeName[],
    async (node, step) =>
      node === 'b' && step === 'prepare' && left-- > 0
        ? { isDone: false, remark: BUSY_REMARK }
        : { isDone: true, remark: null },
    () => 0,
    (nodes) => nodes.length >= needed,
  );
  expect(held.join(' ')).toBe(members);
});

it('waits for a store that needs all its time to catch up', async () => {
  const held = await leadCut(
    ['a', 'b'] as NodeName[],
    async (node, step, timeoutMs) =>
      node === 'b' && step === 'prepare' && timeoutMs <= PREPARE_MS ? undefined : { isDone: true, remark: null },
    () => 0,
    (nodes) => nodes.length > 0,
  );
  expect(held).toEqual(['a', 'b']);
});
