import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { layoutOf } from '../../node/cluster.testing.ts';
import { startNew } from '../../node/layout/rebalance/changing-cluster.testing.ts';
import { JSON_HEADERS, type Opened, openHttp } from '../http.testing.ts';

let opened: Opened;
beforeAll(async () => {
  opened = await openHttp();
});
beforeEach(() => opened.reset());

const LAYOUT = {
  regions: [
    {
      name: 'us-east',
      stores: [{ name: 'us-east-1' }, { name: 'us-east-2', joined: 2 }],
      nodes: [
        { name: 'us-east-1', store: 'us-east-1', http: 'us-east-1:8001', peer: 'us-east-1:9001' },
        { name: 'us-east-2', store: 'us-east-2', http: '[::1]:8002', peer: '10.0.0.2:9002' },
      ],
    },
  ],
};
const post = (body: object) =>
  opened.call('POST', '/admin/rebalance', { headers: JSON_HEADERS, payload: JSON.stringify(body) });
const put = (headers: Record<string, string>, body: object = LAYOUT) =>
  opened.call('PUT', '/admin/layout', { headers: { ...JSON_HEADERS, ...headers }, payload: JSON.stringify(body) });

/** The layouts that the node was asked to change to. */
const wanted = () => opened.node.argumentsOf('layout.change').map(([regions]) => regions);

describe('a change of the layout', () => {
  it('begins with the version of its plan, and says how far it is and what it waits for', async () => {
    expect((await opened.call('GET', '/admin/rebalance')).json()).toMatchObject({ phase: 'stable', waitingFor: [] });
    const { version } = (await post({ dryRun: true, layout: LAYOUT })).json();
    const begun = await post({ dryRun: false, version, layout: LAYOUT });
    const state = {
      phase: 'announced',
      step: 1,
      steps: 6,
      waitingFor: expect.arrayContaining([{ store: 'us-east-2', reachable: false }]),
    };
    expect([begun.statusCode, begun.json()]).toEqual([202, expect.objectContaining(state)]);
    expect(wanted()[0]).toMatchObject([
      {
        name: 'us-east',
        stores: [{ capacity: 1, joined: 1 }, { joined: 2 }],
        nodes: [{}, { name: 'us-east-2', region: 'us-east', store: 'us-east-2', peer: '10.0.0.2:9002' }],
      },
    ]);
    expect((await opened.call('GET', '/admin/rebalance')).json()).toMatchObject(state);
    expect((await opened.call('GET', '/health/')).json().layout).toMatchObject(state);
  });

  it('takes a correction for a store that joins almost empty', async () => {
    const withCorrection = (correction: number) => ({
      regions: [
        { ...LAYOUT.regions[0], stores: [{ name: 'us-east-1' }, { name: 'us-east-2', joined: 2, correction }] },
      ],
    });
    expect((await post({ layout: withCorrection(0) })).statusCode).toBe(400);
    expect((await post({ layout: withCorrection(0.01) })).statusCode).toBe(200);
    expect(opened.node.argumentsOf('layout.plan').at(-1)?.[0]).toMatchObject([{ stores: [{}, { correction: 0.01 }] }]);
  });

  it('evens out the stores if no layout is given', async () => {
    const { version } = (await post({})).json();
    expect((await post({ dryRun: false, version })).json()).toMatchObject({ phase: 'stable' });
    // One store is even already, so the node has nothing to change.
    expect(wanted()).toEqual([undefined]);
  });

  it('says in words whether anything would move, and how to begin', async () => {
    const summaryOf = async (body: object) => (await post(body)).json().summary;
    expect((await opened.call('POST', '/admin/rebalance')).json().summary).toMatch(
      /^No data would move, so there is nothing/,
    );
    const begin = 'send {"dryRun":false,"version":1} with the same "layout".';
    expect(await summaryOf({ layout: (await opened.call('GET', '/admin/layout')).json() })).toBe(
      `No data would move. This is only a plan: to change the layout, ${begin}`,
    );
    for (let at = 0; at < 20; at++) await opened.put(`/kv/${at}`, { value: at });
    const { moves, summary } = (await post({ layout: LAYOUT })).json();
    expect(summary).toBe(
      `Data would move: about ${moves[0].keys} keys, to 1 store. This is only a plan: to begin, ${begin}`,
    );
  });

  it('can be paused, resumed and cancelled', async () => {
    await opened.node.onCluster((cluster) => startNew(cluster, layoutOf({ 'us-east': 2 }).regions));
    await post({ dryRun: false, version: 1, layout: LAYOUT });
    expect((await post({ action: 'pause' })).json()).toMatchObject({ phase: 'announced', isPaused: true });
    expect((await post({ action: 'resume' })).json()).toMatchObject({ isPaused: false });
    expect((await post({ action: 'cancel' })).json()).toMatchObject({ isCancelled: true });
    await opened.node.onCluster((cluster) => cluster.time.sleep(30_000));
    expect((await opened.call('GET', '/admin/rebalance')).json()).toMatchObject({ phase: 'stable' });
  });

  it('is rejected without a plan, or if the layout is another one by now', async () => {
    for (const body of [
      { dryRun: false },
      { dryRun: false, layout: LAYOUT },
      { action: 'pause', dryRun: false },
      { action: 'stop' },
    ])
      expect([body, (await post(body)).json().code]).toEqual([body, 'INVALID_BODY']);
    expect((await post({ dryRun: false, version: 7, layout: LAYOUT })).json().code).toBe('LAYOUT_CONFLICT');
    expect(wanted()).toHaveLength(1);
    expect((await opened.call('GET', '/admin/layout')).json()).toMatchObject({ version: 1, phase: 'stable' });
  });

  it.each(['ü', 'x y', 'US-1', ''])('is rejected with a name that no cluster file could have: %j', async (name) => {
    const [region] = LAYOUT.regions;
    for (const regions of [[{ ...region, name }], [{ ...region, stores: [{ name }] }]])
      expect((await post({ dryRun: false, version: 1, layout: { regions } })).json().code).toBe('INVALID_BODY');
    expect(wanted()).toEqual([]);
  });

  it('is only planned if the body does not say more', async () => {
    expect((await post({ layout: LAYOUT })).json()).toMatchObject({ measuredAt: 'us-east-1' });
    expect((await opened.call('POST', '/admin/rebalance', { payload: '' })).json()).toMatchObject({ version: 1 });
    expect(wanted()).toEqual([]);
  });

  it.each(['us-east-2', 'http://us-east-2:1', 'us-east-2:x', 'us 2:9002', ''])(
    'is rejected for a node at %j',
    async (peer) => {
      const nodes = [{ name: 'us-east-1', store: 'us-east-1', http: 'us-east-1:8001', peer }];
      const layout = { regions: [{ name: 'us-east', stores: [{ name: 'us-east-1' }], nodes }] };
      expect((await post({ dryRun: false, version: 1, layout })).json().code).toBe('INVALID_BODY');
    },
  );
});

describe('PUT /admin/layout', () => {
  it('replaces the layout that the client has read', async () => {
    const read = await opened.call('GET', '/admin/layout');
    const changed = await put({ 'if-match': read.headers.etag as string }, { ...read.json(), ...LAYOUT });
    expect([changed.statusCode, changed.json().phase]).toEqual([202, 'announced']);
    expect(changed.headers.etag).toBe('"2"');
    expect(wanted()[0]).toMatchObject([{ name: 'us-east' }]);
  });

  it('accepts what GET returns', async () => {
    const read = await opened.call('GET', '/admin/layout');
    expect((await put({ 'if-match': '"1"' }, read.json())).statusCode).toBe(202);
  });

  it('needs the version of the present layout', async () => {
    expect((await put({ 'if-match': '"7"' })).json()).toMatchObject({ code: 'CONDITION_FAILED', version: 1 });
    for (const headers of [{}, { 'if-match': '*' }, { 'if-match': 'W/"1"' }] as Record<string, string>[])
      expect((await put(headers)).json().code).toBe('INVALID_PARAMETER');
    expect((await opened.call('GET', '/admin/layout')).json()).toMatchObject({ version: 1, phase: 'stable' });
  });
});
