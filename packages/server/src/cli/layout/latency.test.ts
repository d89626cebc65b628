// @module-tag ci

import { worldRttMs } from '@meridian/core/cluster/placement/placement-cost.testing';
import { beforeEach, describe, expect, it } from 'vitest';
import { ServedNode } from '../served-node.testing.ts';

const REGIONS = ['us', 'eu', 'ap', 'sa'];
const COMMAND = 'meridian namespace create shop --update --placement us=1,eu=1,ap=1';
const TABLE = `FROM    READ  FIRST WRITE  READ WITH THREE  FIRST WRITE WITH THREE
us    115 ms       230 ms            90 ms                   90 ms
eu    205 ms       410 ms            90 ms                   90 ms
ap    230 ms       460 ms           165 ms                  165 ms
sa    205 ms       410 ms           205 ms                  205 ms`;

const node = ServedNode.forEachTest({ regions: Object.fromEntries(REGIONS.map((region) => [region, 1])) });

/** All nodes have one address, so they respond in turn. `change` is about the links of sa. */
function respondToHealth(change: object = {}, answering = REGIONS): void {
  let count = 0;
  node.intercept = (_method, { pathname }) => {
    if (!/^\/health\/?$/.test(pathname)) return undefined;
    const region = REGIONS[count++ % REGIONS.length] as string;
    if (!answering.includes(region)) return { status: 200, body: { status: 'ok' } };
    const peers = REGIONS.filter((other) => other !== region).map((other) => ({
      node: `${other}-1`,
      region: other,
      reachable: true,
      link: { via: null },
      // One end of each link is busy.
      rttMs: (worldRttMs(region, other) as number) + (region < other ? 40 : 0),
      ...([region, other].includes('sa') && change),
    }));
    return { status: 200, body: { status: 'ok', node: `${region}-1`, region, peers, store: {}, nearQuota: [] } };
  };
}

beforeEach(() => respondToHealth());

describe('a strong namespace in four regions', () => {
  it('is created with its costs, and with a command that ends the advice', async () => {
    const { out, err } = await node.run('namespace create shop --mode strong');
    expect(out).toBe('Created shop.\n');
    expect(err).toContain(TABLE);
    expect(err).toContain(`To use the three fastest regions: ${COMMAND}\n`);
    const moved = await node.run(COMMAND.replace('meridian ', ''));
    expect([moved.code, moved.err]).toEqual([0, expect.not.stringContaining('FIRST WRITE')]);
  });

  it.each(['namespace create other --mode strong', 'layout plan'])('has its costs in "%s --json"', async (line) => {
    await node.putNamespace('shop', { mode: 'strong' });
    const { out, err } = await node.run(`${line} --json`);
    const [{ costs, quickest }] = JSON.parse(out).latency;
    expect([err, quickest.placement]).toEqual(['', { us: 1, eu: 1, ap: 1 }]);
    expect(costs[1]).toMatchObject({ region: 'eu', wait: { readMs: 205, firstWriteMs: 410 } });
  });

  it('has its costs in a plan', async () => {
    await node.putNamespace('shop', { mode: 'strong' });
    expect((await node.run('layout plan')).out).toContain(TABLE);
  });

  it.each([{ rttMs: null }, { rttMs: undefined }, { reachable: false }, { link: { via: 'eu-1' } }])(
    'gets only bounds where they depend on a link with %o',
    async (change) => {
      respondToHealth(change);
      const { err } = await node.run('namespace create shop --mode strong');
      expect(err).toMatch(/^eu +at least 90 ms +at least 180 ms +90 ms +90 ms$/m);
      expect(err).toMatch(/^sa +unknown +unknown +at least 90 ms +at least 90 ms$/m);
      expect(err).toContain(`To use the three fastest regions with known round trips: ${COMMAND}\n`);
    },
  );

  it('is created without a command if the nodes hide their round trips', async () => {
    respondToHealth({}, []);
    const { code, err } = await node.run('namespace create shop --mode strong');
    expect([code, err]).toEqual([0, expect.stringContaining('the latency estimates are incomplete')]);
    expect(err).not.toMatch(/\d ms|--placement/);
  });
});

it.each([
  'other',
  'other --mode strong --placement us=1,eu=1,sa=1',
  'other --mode strong --local-reads all',
  'shop --update --quota 1GiB',
])('says nothing of costs, and asks no other node, for "namespace create %s"', async (words) => {
  await node.putNamespace('shop', { mode: 'strong' });
  const { code, err } = await node.run(`namespace create ${words}`);
  expect([code, err.trim().split('\n').length]).toEqual([0, 1]);
  expect(node.requests.filter(({ path }) => path.startsWith('/health'))).toEqual([]);
});
