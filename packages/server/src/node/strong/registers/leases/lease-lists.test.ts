import type { NamespaceId, NodeName, StoreId, StoreName } from '@meridian/core/base/ids';
import type { Call } from '@meridian/core/protocol/calls';
import type { LeaseList } from '@meridian/core/protocol/calls/consensus';
import { expect, it } from 'vitest';
import { SeededRandom } from '../../../../../../../test/simulation/ports/seeded-random.ts';
import { LeaseLists } from './lease-lists.ts';
import { LeaseRequests } from './lease-requests.ts';

const PEER = { node: 'us-1' } as never;

const listOf = (all: readonly string[], home: readonly string[] = ['home'], view = 'view'): LeaseList => ({
  reader: 'eu-1.a' as StoreId,
  run: 'run',
  view,
  groups: [
    { scope: ['eu-1' as StoreName], namespaces: home as NamespaceId[] },
    { scope: null, namespaces: all as NamespaceId[] },
  ],
});

/** A reader and a grantor. A lease has the name of its namespace as its number, unless it is `ended`. */
function pair() {
  const state = { nowMs: 0, ended: '', rejectsHome: false, bytes: 0, arrival: Promise.resolve() };
  const onLease = (_from: NodeName, { view, namespaces: ids }: Call<'lease'>, scope: unknown) =>
    view !== 'view' || (scope !== 'all' && state.rejectsHome) ? [] : ids.map((id) => (id === state.ended ? null : id));
  const lists = new LeaseLists({ monotonicMs: () => state.nowMs } as never, { onLease }, new SeededRandom(1));
  const call = async (_to: string, _id: string, _ms: number, sent: Call<'renewLeases'>) => {
    const { arrival } = state;
    const result = await lists.onRenew('eu-1' as NodeName, sent);
    state.bytes = JSON.stringify([sent, result]).length;
    await arrival;
    return result;
  };
  const requests = new LeaseRequests({ calls: { call } } as never, new SeededRandom(2));
  return { state, lists, ask: (list: LeaseList) => requests.requestLeases(PEER, list) };
}

it('renews a thousand leases with as many bytes as one, also while one of them is rejected', async () => {
  const sizes = new Set<number>();
  for (const [count, ended] of [
    [1, ''],
    [1_000, ''],
    [1_000, 'n7'],
  ] as const) {
    const { state, ask } = pair();
    const ids = Array.from({ length: count }, (_none, at) => `n${at}`);
    await ask(listOf(ids));
    state.ended = ended;
    await ask(listOf(ids));
    expect(await ask(listOf([...ids]))).toEqual(['home', ...ids.map((id) => (id === ended ? null : id))]);
    sizes.add(state.bytes);
  }
  expect(sizes.size).toBe(1);
});

it('follows a change of the namespaces or of the view', async () => {
  const { ask } = pair();
  await ask(listOf(['a']));
  expect(await ask(listOf(['b']))).toEqual(['home', 'b']);
  expect(await ask(listOf(['b'], ['home'], 'other'))).toEqual([null, null]);
});

it('keeps the places of the other leases when those of one scope are rejected', async () => {
  const { state, ask } = pair();
  state.rejectsHome = true;
  expect(await ask(listOf(['a']))).toEqual([null, 'a']);
});

it('learns of an ended lease although the first reply about it was lost', async () => {
  const { state, ask } = pair();
  await ask(listOf(['a', 'b']));
  Object.assign(state, { ended: 'a', arrival: Promise.reject(new Error('lost')) });
  expect(await ask(listOf(['a', 'b']))).toEqual([]);
  state.arrival = Promise.resolve();
  expect(await ask(listOf(['a', 'b']))).toEqual(['home', null, 'b']);
});

it('does not take "unchanged" for an older reply that has arrived late', async () => {
  const { state, ask } = pair();
  const askSlowly = async () => {
    const { promise, resolve } = Promise.withResolvers<void>();
    state.arrival = promise;
    const asking = ask(listOf(['a']));
    state.arrival = Promise.resolve();
    await new Promise(setImmediate);
    return () => {
      resolve();
      return asking;
    };
  };
  const older = await askSlowly();
  state.ended = 'a';
  await ask(listOf(['a']));
  const unchanged = await askSlowly();
  expect(await older()).toEqual(['home', 'a']);
  expect(await unchanged()).toEqual(['home', null]);
});

it('forgets a list after a minute without renewals, and then gets it again', async () => {
  const { state, lists, ask } = pair();
  const replies = [];
  for (state.nowMs of [0, 60_000, 120_001, 120_500]) {
    lists.onTick();
    replies.push((await ask(listOf(['a']))).length);
  }
  expect(replies).toEqual([2, 2, 0, 2]);
});

it('follows a list that only gains a namespace', async () => {
  const { ask } = pair();
  await ask(listOf(['a']));
  expect(await ask(listOf(['a', 'b']))).toEqual(['home', 'a', 'b']);
});

it('renews no lease for a call that names another list than the last one', async () => {
  const { lists, ask } = pair();
  await ask(listOf(['a']));
  expect(
    await lists.onRenew('eu-1' as NodeName, { kind: 'renewLeases', listId: 'other', answerId: null, list: null }),
  ).toEqual({ answerId: null, numbers: [] });
  expect(await ask(listOf(['a']))).toEqual(['home', 'a']);
});
