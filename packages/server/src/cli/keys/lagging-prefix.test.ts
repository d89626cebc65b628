// A prefix deletion at a node that lacks keys of another region, through each front end.

import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MeridianClient } from '@meridian/client/client';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { cutOffRegion } from '../../node/cluster.testing.ts';
import { TWO_REGIONS } from '../../node/simulated-node.testing.ts';
import { ServedNode } from '../served-node.testing.ts';

const node = ServedNode.forEachTest({ regions: TWO_REGIONS });
const LAG = expect.stringContaining('lags behind');
const keysLeft = async () => [...(await node.values()).keys()];
const remove = (query = '', init: RequestInit = {}) =>
  fetch(`${node.endpoint}/kv/?prefix=user:${query}`, { method: 'DELETE', ...init });

function newClient(): MeridianClient {
  const client = new MeridianClient({ endpoint: node.endpoint });
  onTestFinished(() => client.close());
  return client;
}

const fallBehind = () =>
  node.simulated.onCluster(async (cluster) => {
    cutOffRegion(cluster, 'eu-central');
    await cluster.put('eu-central-1', 'user:unseen', 'order');
    await cluster.time.sleep(20_000);
  });

beforeEach(async () => {
  await node.put('user:seen', '1');
  await node.simulated.onCluster((cluster) => cluster.settle());
});
afterEach(() => vi.restoreAllMocks());

describe('at a node that keeps up', () => {
  it('nothing is reported', async () => {
    const response = await remove('&dryRun=true&max-staleness=5s');
    expect([await response.json(), response.headers.get('meridian-warning')]).toEqual([
      { deleted: 1, more: false },
      null,
    ]);
    const onIncomplete = vi.fn();
    expect(await newClient().deletePrefix('user:', { dryRun: true, onIncomplete })).toBe(1);
    expect(onIncomplete).not.toHaveBeenCalled();
    expect(await node.run('delete --prefix user: --yes')).toMatchObject({ code: 0, err: '' });
  });

  it.each([{ context: 'read' }, { context: '' }, { ifMatch: '*' }, { end: 'user:m' }, { keys: ['user:other'] }])(
    'the body %j is rejected, because it would not limit the deletion',
    async (body) => {
      const response = await remove('', {
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify(body),
      });
      expect(await response.json()).toMatchObject({ code: 'INVALID_BODY' });
      expect(await keysLeft()).toEqual(['user:seen']);
    },
  );

  it('the command fails if the node is cut off after the count', { tags: 'ci' }, async () => {
    node.intercept = async (method, url) => {
      if (method === 'DELETE' && !url.searchParams.has('dryRun')) await fallBehind();
      return undefined;
    };
    expect(await node.run('delete --prefix user: --yes')).toEqual({
      code: 1,
      out: 'deleted 1 keys\n',
      err: expect.stringContaining('keys may be left'),
    });
  });
});

describe('at a node that lags', () => {
  beforeEach(fallBehind);

  it.each(['', '&dryRun=true'])('HTTP reports it in the body, a warning and the receipt (%j)', async (query) => {
    const response = await remove(query, { headers: { 'Meridian-Receipt': '1' } });
    expect(await response.json()).toEqual({ deleted: 1, more: false, mayMissKeys: true });
    expect(response.headers.get('meridian-warning')).toEqual(LAG);
    expect(JSON.parse(response.headers.get('meridian-receipt') ?? '').stalenessMs).toBeGreaterThan(5_000);
  });

  it('a staleness bound prevents the deletion', async () => {
    const responses = [
      await remove('&max-staleness=5s'),
      await remove('', { headers: { 'Meridian-Max-Staleness': '5s' } }),
    ];
    for (const response of responses) expect(await response.json()).toMatchObject({ code: 'TOO_STALE' });
    const client = newClient();
    await expect(client.deletePrefix('user:', { maxStalenessMs: 5_000, timeoutMs: 1_000 })).rejects.toMatchObject({
      code: 'TOO_STALE',
    });
    expect(await keysLeft()).toEqual(['user:seen']);
  });

  it('the client tells `onIncomplete`, or else logs a warning', async () => {
    const [onIncomplete, warn] = [vi.fn(), vi.spyOn(console, 'warn').mockReturnValue()];
    await newClient().deletePrefix('user:', { dryRun: true, onIncomplete });
    expect([onIncomplete.mock.calls, warn.mock.calls]).toEqual([[[LAG]], []]);
    expect(await newClient().deletePrefix('user:')).toBe(1);
    expect(warn.mock.calls).toEqual([[LAG]]);
  });

  it.each(['', '--save undo.ndjson'])('the command deletes nothing (%j)', { tags: 'ci' }, async (flags) => {
    const folder = mkdtempSync(join(tmpdir(), 'meridian-prefix-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const { code, err } = await node.run(`delete --prefix user: --yes ${flags}`, { folder });
    expect([code, err]).toEqual([1, expect.stringMatching(/Nothing was deleted.*--consistency eventual/)]);
    expect([await keysLeft(), readdirSync(folder)]).toEqual([['user:seen'], []]);
  });

  it('the command deletes what the region has with `--consistency eventual`', async () => {
    expect(await node.run('delete --prefix user: --yes --consistency eventual')).toMatchObject({ code: 0, err: '' });
    expect(await keysLeft()).toEqual([]);
  });
});
