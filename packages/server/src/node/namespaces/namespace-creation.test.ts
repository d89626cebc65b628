import { describe, expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { isAccept, isReadResult } from '../strong/registers/register-messages.testing.ts';

const REGIONS = Object.keys(THREE_REGIONS);

/** Creates `acme` at the node of a region, with its only replica there. */
function createIn(cluster: TestCluster, region: string, timeoutMs = 10_000) {
  const settings = { mode: 'strong', placement: { [region]: 1 } } as const;
  return cluster.node(`${region}-1`).service.namespaces.create('acme', settings, optionsOf({ timeoutMs }));
}

async function expectEverywhere(cluster: TestCluster, id: string, region: string | undefined): Promise<void> {
  for (const at of REGIONS) {
    const found = await cluster.node(`${at}-1`).service.namespaces.find('acme', optionsOf());
    expect([found.id, found.placement]).toEqual([id, { [String(region)]: 1 }]);
  }
}

/** Has all regions create `acme`, each `apartMs` after the one before, and returns the only one that succeeds. */
async function race(cluster: TestCluster, apartMs: number): Promise<string | undefined> {
  const outcomes = await Promise.allSettled(
    REGIONS.map((region, at) => cluster.time.sleep(at * apartMs).then(() => createIn(cluster, region))),
  );
  const codes = outcomes.flatMap((outcome) => (outcome.status === 'rejected' ? [outcome.reason.code] : []));
  expect(codes).toEqual(['CONDITION_FAILED', 'CONDITION_FAILED']);
  return REGIONS[outcomes.findIndex(({ status }) => status === 'fulfilled')];
}

describe('creating a namespace', () => {
  it.each([0, 20, 80, 250])('succeeds in one of three regions that try %i ms apart', (apartMs) =>
    onCluster(THREE_REGIONS, async (cluster) => expectEverywhere(cluster, 'acme.1', await race(cluster, apartMs))),
  );

  it.each([1, 2, 3, 4, 5, 6])('succeeds in one region although response number %i is lost', (lost) =>
    onCluster(THREE_REGIONS, async (cluster) => {
      let responses = 0;
      let isProposed = false;
      cluster.passes = (_from, _to, message) => {
        isProposed ||= isAccept(message);
        return !(isProposed && isReadResult(message) && ++responses === lost);
      };
      await expectEverywhere(cluster, 'acme.1', await race(cluster, 0));
      expect(responses).toBeGreaterThanOrEqual(lost);
    }),
  );

  it('rejects a retry and a rival after a try whose outcome was unknown', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      let isProposed = false;
      cluster.passes = (from, to, message) => {
        isProposed ||= from === 'us-1' && isAccept(message);
        return !(isProposed && to === 'us-1' && isReadResult(message));
      };
      expect(await codeOf(createIn(cluster, 'us', 300))).toBe('OUTCOME_UNKNOWN');
      cluster.passes = () => true;
      for (const region of ['eu', 'us']) expect(await codeOf(createIn(cluster, region))).toBe('CONDITION_FAILED');
      await expectEverywhere(cluster, 'acme.1', 'us');
    }));

  it('is not decided by a node that is cut off, and has not learned of the namespace', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      for (const other of ['eu-1', 'ap-1']) cluster.split('us-1', other);
      await createIn(cluster, 'eu');
      expect(await codeOf(createIn(cluster, 'us'))).toBe('QUORUM_UNAVAILABLE');
      cluster.heal();
      await cluster.settle();
      expect(await codeOf(createIn(cluster, 'us'))).toBe('CONDITION_FAILED');
      await expectEverywhere(cluster, 'acme.1', 'eu');
    }));

  it('is rejected by a node that has lost its disk', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await createIn(cluster, 'eu');
      cluster.crash('us-1');
      cluster.wipe('us-1');
      await cluster.start('us-1');
      await cluster.settle();
      expect(await codeOf(createIn(cluster, 'us'))).toBe('CONDITION_FAILED');
    }));

  it('gives the name of a dropped namespace to one region, and keeps the dropped one restorable', () =>
    onCluster(
      THREE_REGIONS,
      async (cluster) => {
        const { drops } = cluster.node('eu-1').service;
        await createIn(cluster, 'eu');
        await drops.drop('acme', optionsOf());
        await expectEverywhere(cluster, 'acme.2', await race(cluster, 0));
        await drops.replace('acme', 'acme.1', optionsOf());
        await expectEverywhere(cluster, 'acme.1', 'eu');
        expect(await codeOf(createIn(cluster, 'us'))).toBe('CONDITION_FAILED');
      },
      ({ simulated }) => {
        simulated.dropRetentionMs = 3_600_000;
      },
    ));

  it('takes `default` to exist, although it may have no definition', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const { namespaces } = cluster.node('us-1').service;
      expect(await codeOf(namespaces.create('default', { defaultTtlSeconds: 5 }, optionsOf()))).toBe(
        'CONDITION_FAILED',
      );
      expect((await namespaces.find('default', optionsOf())).defaultTtlSeconds).toBeNull();
    }));
});
