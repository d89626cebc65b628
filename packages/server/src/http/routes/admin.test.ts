import { PROTOCOL_VERSION, PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { TWO_REGIONS } from '../../node/simulated-node.testing.ts';
import { JSON_HEADERS, type Opened, openHttp } from '../http.testing.ts';

let opened: Opened;
beforeAll(async () => {
  opened = await openHttp({ withWan: true, cluster: { regions: TWO_REGIONS } });
});
beforeEach(() => opened.reset());

const get = (url: string) => opened.call('GET', url);

describe('/health', () => {
  it('describes the node', async () => {
    const response = await get('/health/');
    expect(response.statusCode).toBe(200);
    expect(response.json()).toMatchObject({
      status: 'ok',
      node: 'us-east-1',
      region: 'us-east',
      store: { engine: 'simulated' },
      peers: [{ node: 'eu-central-1', reachable: true, rttMs: expect.closeTo(71, -1), lagMs: 0 }],
    });
    expect((await get('/health')).statusCode).toBe(200);
  });

  it('returns 503 with the same body if the node should not get requests', async () => {
    const { status } = opened.service;
    status.isReady = () => false;
    status.isReadyWithData = () => false;
    expect((await get('/health/')).statusCode).toBe(503);
    expect((await get('/health/')).json().node).toBe('us-east-1');
    expect((await get('/health/ready/')).statusCode).toBe(503);
    expect((await get('/health/ready')).json()).toEqual({ status: 'unavailable' });
    expect((await get('/health/live')).statusCode).toBe(200);
    status.isReady = () => true;
    status.isReadyWithData = () => true;
    expect((await get('/health/ready')).statusCode).toBe(200);
    expect((await get('/health/ready?data')).statusCode).toBe(200);
    status.isReadyWithData = () => false;
    expect((await get('/health/ready?data=0')).statusCode).toBe(200);
    expect((await get('/health/ready?data=no')).json().detail).toContain('one of "", true');
    for (const [query, code] of Object.entries({ '': 503, '?data': 503, '?data=true': 503, '?data=false': 200 }))
      expect((await get(`/health/ready${query}`)).statusCode, query).toBe(code);
    await opened.node.onCluster(async (cluster) => {
      cluster.crash('eu-central-1');
      await cluster.settle();
    });
    const degraded = await get('/health/');
    expect([degraded.statusCode, degraded.json().status]).toEqual([200, 'degraded']);
    await opened.node.onCluster((cluster) => cluster.node('us-east-1').drain());
    const stopping = await get('/health/');
    expect([stopping.statusCode, stopping.json().status]).toEqual([503, 'stopping']);
  });
});

describe('/metrics and /admin', () => {
  it('return metrics as Prometheus text and as JSON', async () => {
    const text = await get('/metrics/');
    expect([text.payload, text.headers['content-type']]).toEqual(['meridian_up 1\n', 'text/plain; version=0.0.4']);
    expect((await get('/admin/metrics')).json()).toEqual([{ name: 'meridian_up' }]);
  });

  it('return an indented summary on request, and reject other formats', async () => {
    expect((await get('/admin/metrics?format=summary')).payload).toBe('{\n  "keys": 1\n}\n');
    expect((await get('/admin/metrics?format=series')).payload).toBe('[{"name":"meridian_up"}]');
    expect((await get('/admin/metrics?format=short')).json()).toMatchObject({ status: 400, parameter: 'format' });
  });

  it("return the node's history under its name", async () => {
    expect((await get('/admin/history')).json()).toMatchObject({ node: 'us-east-1', events: [{ kind: 'change' }] });
  });

  it('return the regions and the replicas of a key', async () => {
    expect((await get('/admin/regions/')).json().regions[0]).toMatchObject({
      name: 'us-east',
      latitude: 0,
      nodes: [{ name: 'us-east-1' }],
    });
    expect((await get('/admin/ring/?key=a%2Fb')).json()).toMatchObject({
      key: 'a/b',
      namespace: 'default',
      partition: expect.any(Number),
      preferenceList: [{ store: 'us-east-1' }, { store: 'eu-central-1' }],
    });
    expect((await get('/admin/ring?key=a&namespace=none')).json().code).toBe('NAMESPACE_NOT_FOUND');
    expect((await get('/admin/ring')).json()).toMatchObject({ code: 'INVALID_PARAMETER', parameter: 'key' });
    expect((await get('/admin/ring?key=..')).json().code).toBe('INVALID_KEY');
  });
});

describe('/admin/wan', () => {
  const post = (body: string) => opened.call('POST', '/admin/wan', { headers: JSON_HEADERS, payload: body });

  it.each(['{"split":[["us-east","eu-central"]]}', '{"heal":true}', '{"rtt":{"us-east|eu-central":120},"loss":0.01}'])(
    'accepts %s',
    async (body) => {
      expect((await post(body)).json()).toEqual({ changes: 1 });
      expect(JSON.parse(JSON.stringify(opened.wanChanges[0]))).toEqual(JSON.parse(body));
      expect((await get('/admin/wan/')).json()).toEqual({ changes: 1 });
    },
  );

  it.each([
    '{}',
    '{"split":[["us-east"]]}',
    '{"split":[["us-east","moon"]]}',
    '{"split":[["us-east","us-east"]]}',
    '{"heal":false}',
    '{"rtt":{"us-east":1}}',
    '{"rtt":{"us-east|eu-central":-1}}',
    '{"rtt":{"us-east|eu-central":"9"}}',
    '{"loss":2}',
    '{"loss":1}',
    '{"join":true}',
  ])('rejects %s', async (body) => {
    const response = await post(body);
    expect([response.statusCode, response.json().code]).toEqual([400, 'INVALID_BODY']);
    expect(opened.wanChanges).toEqual([]);
  });

  it('rejects a change that is too long to pass on to the other nodes', async () => {
    const pair = ['a'.repeat(60), 'b'.repeat(60)];
    await opened.reset({ regions: Object.fromEntries(pair.map((region) => [region, 1])) });
    const split = Array.from({ length: 1_000 }, () => pair);
    expect((await post(JSON.stringify({ split, everywhere: true }))).json().detail).toContain('Send it in parts');
    expect(opened.wanChanges).toEqual([]);
    expect((await post(JSON.stringify({ split }))).statusCode).toBe(200);
  });

  it('does not exist without --wan-lab', async () => {
    const without = await openHttp();
    const posted = without.call('POST', '/admin/wan', { headers: JSON_HEADERS, payload: '{"heal":true}' });
    for (const response of [await without.call('GET', '/admin/wan'), await posted]) {
      expect([response.statusCode, response.json().code]).toEqual([404, 'NO_SUCH_PATH']);
      expect(response.json().detail).toContain('--wan-lab');
    }
  });
});

describe('/admin/upgrade', () => {
  const post = (payload: string) => opened.call('POST', '/admin/upgrade', { headers: JSON_HEADERS, payload });

  it('names the nodes that an upgrade waits for, and finishes it once there are none', async () => {
    await opened.reset({
      prepare: (cluster) => {
        cluster.member('eu-central-1').protocol = PROTOCOL_VERSION_MIN;
      },
    });
    const waiting = { isFinished: false, waitingFor: ['eu-central-1'] };
    expect((await get('/admin/upgrade')).json()).toEqual({ version: 'simulated', ...waiting });
    expect((await get('/health/')).json().upgrade).toEqual(waiting);
    const rejected = await post('{"action":"finish"}');
    expect([rejected.statusCode, rejected.json()]).toMatchObject([
      409,
      { code: 'UPGRADE_NOT_READY', waitingFor: ['eu-central-1'] },
    ]);
    await opened.node.onCluster(async (cluster) => {
      cluster.crash('eu-central-1');
      cluster.member('eu-central-1').protocol = PROTOCOL_VERSION;
      await cluster.start('eu-central-1');
      await cluster.settle();
    });
    const headers = { ...JSON_HEADERS, 'meridian-timeout': '700' };
    await opened.call('POST', '/admin/upgrade', { headers, payload: '{"action":"finish"}' });
    expect(opened.node.argumentsOf('upgrade.finish').at(-1)).toMatchObject([{ timeoutMs: 700 }]);
    expect((await post('{"action":"finish"}')).json()).toMatchObject({ isFinished: true });
  });

  it.each(['{}', '{"action":"start"}', '{"action":"finish","force":true}'])('rejects %s', async (body) => {
    expect((await post(body)).json().code).toBe('INVALID_BODY');
  });
});

describe('the plan of a layout', () => {
  const plan = (payload: string) => opened.call('POST', '/admin/rebalance', { headers: JSON_HEADERS, payload });

  it('is for the layout of the request, or for the present one', async () => {
    const stores = [{ name: 'us-east-1' }, { name: 'us-2', capacity: 2, joined: 2 }];
    const layout = {
      version: 1,
      regions: [
        { name: 'us-east', stores },
        { name: 'af', stores: [{ name: 'af-1', joined: 2 }] },
      ],
    };
    const planned = () => opened.node.argumentsOf('layout.plan').map(([regions]) => regions);
    const response = await plan(JSON.stringify({ dryRun: true, layout }));
    expect(response.json()).toMatchObject({ version: 1, measuredAt: 'us-east-1' });
    expect(response.json().regions).toContainEqual(expect.objectContaining({ name: 'af', before: null }));
    expect(planned()[0]).toMatchObject([
      {
        stores: [
          { name: 'us-east-1', region: 'us-east', capacity: 1, joined: 1 },
          { name: 'us-2', capacity: 2, joined: 2 },
        ],
        formerStores: [],
      },
      { name: 'af' },
    ]);
    expect((await plan('{"dryRun":true}')).statusCode).toBe(200);
    expect(planned().slice(1)).toEqual([undefined]);
  });

  it.each([
    '{"dryRun":true,"layout":{}}',
    '{"dryRun":true,"layout":{"regions":[{"name":"us-east","stores":[]}]}}',
    '{"dryRun":true,"layout":{"regions":[{"name":"us-east","stores":[{"name":"us-east-1","capacity":0}]}]}}',
  ])('rejects %s', async (payload) => {
    expect((await plan(payload)).json().code).toBe('INVALID_BODY');
  });
});
