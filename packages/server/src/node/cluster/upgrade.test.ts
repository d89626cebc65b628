import type { Sequence, StoreId } from '@meridian/core/base/ids';
import { PROTOCOL_VERSION, PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { incrementRecord } from '@meridian/core/record/legacy/counter.testing';
import { parseAmount } from '@meridian/core/record/values/amount';
import { describe, expect, it } from 'vitest';
import { PROTOCOL_METADATA } from '../../ports/store.ts';
import { codeOf, onCluster, optionsOf, type Regions, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { changePings } from '../heartbeat/ping.testing.ts';
import { storedKey } from '../store/context.testing.ts';

const NODES = ['us-1', 'eu-1', 'ap-1'];
/** Nodes tell each other their versions every half second. */
const TOLD_MS = 1_500;

/** Runs `play` on a cluster that the previous release made, and whose nodes still run it. */
async function onReleased(
  regions: Regions,
  play: (cluster: TestCluster) => Promise<void>,
  protocol = PROTOCOL_VERSION_MIN,
): Promise<void> {
  const released = (cluster: TestCluster) => {
    for (const member of cluster.simulated.members) member.protocol = protocol;
  };
  await onCluster(regions, play, released);
}

async function restart(cluster: TestCluster, node: string, protocol: number): Promise<void> {
  cluster.crash(node);
  cluster.member(node).protocol = protocol;
  await cluster.start(node);
}

const isOn = (cluster: TestCluster) => (node: string) =>
  cluster.node(node).service.upgrade.status().isFinished &&
  cluster.member(node).disk.versionNeeded === PROTOCOL_VERSION;

const increment = (cluster: TestCluster, node: string) =>
  codeOf(cluster.node(node).service.keyValues.edit('default', 'n', { kind: 'increment', by: 1 }, optionsOf()));

describe('an upgrade from the previous release', () => {
  const former = PROTOCOL_VERSION_MIN;
  const onFormer = (play: (cluster: TestCluster) => Promise<void>) => onReleased(THREE_REGIONS, play, former);

  it('keeps all nodes together, and lets each go back until it is finished', { tags: 'ci' }, async () => {
    await onFormer(async (cluster) => {
      await cluster.put('us-1', 'k', 'written by the release');
      for (const [step, protocol] of [PROTOCOL_VERSION, former].entries()) {
        for (const node of NODES) {
          await restart(cluster, node, protocol);
          await cluster.settle();
          const value = `${step}-${node}`;
          await cluster.put(node, 'k', value, { level: 'quorum' });
          await cluster.settle();
          for (const reader of NODES) expect(await cluster.get(reader, 'k')).toEqual([value]);
        }
        for (const node of NODES) expect(cluster.member(node).disk.versionNeeded).toBe(former);
      }
    });
  });

  it('names the nodes that it waits for, and is rejected until they are upgraded', async () => {
    await onFormer(async (cluster) => {
      await restart(cluster, 'us-1', PROTOCOL_VERSION);
      await cluster.settle();
      const us = cluster.node('us-1');
      expect(us.service.upgrade.status()).toMatchObject({ isFinished: false, waitingFor: ['eu-1', 'ap-1'] });
      expect(await codeOf(us.service.upgrade.finish(optionsOf()))).toBe('UPGRADE_NOT_READY');
      await restart(cluster, 'eu-1', PROTOCOL_VERSION);
      cluster.crash('ap-1');
      await cluster.settle();
      expect(us.service.upgrade.status().waitingFor).toEqual(['ap-1']);
      expect(await codeOf(us.service.upgrade.finish(optionsOf()))).toBe('UPGRADE_NOT_READY');
      expect(cluster.member('us-1').disk.versionNeeded).toBe(former);
    });
  });

  it('closes every store and connection to the release once it is finished', async () => {
    await onFormer(async (cluster) => {
      for (const node of NODES) await restart(cluster, node, PROTOCOL_VERSION);
      await cluster.settle();
      for (const node of NODES)
        expect(cluster.node(node).service.upgrade.status()).toMatchObject({ isFinished: false, waitingFor: [] });
      expect(await cluster.node('eu-1').service.upgrade.finish(optionsOf())).toMatchObject({ isFinished: true });
      await cluster.time.sleep(TOLD_MS);
      expect(NODES.filter(isOn(cluster))).toEqual(NODES);
      await expect(restart(cluster, 'ap-1', former)).rejects.toThrow(`needs version ${PROTOCOL_VERSION}`);
      // Neither does a node that comes back with an empty disk reach the others.
      cluster.wipe('ap-1');
      await cluster.start('ap-1');
      await cluster.settle();
      expect(cluster.simulated.network.link(cluster.member('ap-1').name, cluster.member('us-1').name).isUp).toBe(false);
      await restart(cluster, 'ap-1', PROTOCOL_VERSION);
      await cluster.settle();
      expect(NODES.filter(isOn(cluster))).toEqual(NODES);
    });
  });

  it('turns nothing on before every store is known to reject the release', async () => {
    await onFormer(async (cluster) => {
      for (const node of NODES) await restart(cluster, node, PROTOCOL_VERSION);
      await cluster.settle();
      cluster.passes = (from, _to, message) => from !== 'ap-1' || message.kind !== 'ping';
      expect(await codeOf(cluster.node('us-1').service.upgrade.finish(optionsOf({ timeoutMs: 3_000 })))).toBe(
        'OUTCOME_UNKNOWN',
      );
      expect(cluster.node('us-1').service.upgrade.status().isFinished).toBe(false);
      cluster.passes = () => true;
      await cluster.settle();
      expect(NODES.filter(isOn(cluster))).toEqual(NODES);
    });
  });

  it('is finished everywhere though the node that does it dies in the middle', async () => {
    await onFormer(async (cluster) => {
      for (const node of NODES) await restart(cluster, node, PROTOCOL_VERSION);
      await cluster.settle();
      const finishing = codeOf(cluster.node('us-1').service.upgrade.finish(optionsOf()));
      while (cluster.member('us-1').disk.versionNeeded < PROTOCOL_VERSION) await cluster.time.sleep(1);
      await cluster.time.sleep(100);
      cluster.crash('us-1');
      void finishing;
      await cluster.settle();
      await cluster.start('us-1');
      await cluster.settle();
      expect(NODES.filter(isOn(cluster))).toEqual(NODES);
    });
  });
});

describe('the features of the previous release', () => {
  async function expectOnlyThose(cluster: TestCluster): Promise<void> {
    for (const node of NODES) {
      const { namespaces } = cluster.node(node).service;
      expect(await codeOf(namespaces.put(`at-${node}`, { atomicOnly: true }, optionsOf()))).toBe('no error');
      expect(cluster.member(node).disk.versionNeeded).toBe(PROTOCOL_VERSION_MIN);
    }
  }

  it('stay on while each node gets this version and a new disk', { tags: 'ci' }, () =>
    onReleased(THREE_REGIONS, async (cluster) => {
      for (const node of NODES) {
        cluster.wipe(node);
        await restart(cluster, node, PROTOCOL_VERSION);
        await cluster.settle();
        await expectOnlyThose(cluster);
      }
    }),
  );
});

describe('a new cluster', () => {
  it.each([
    ['of three regions', THREE_REGIONS],
    ['of one node', { us: 1 }],
    ['whose nodes share a store', { us: { sharing: 2 }, eu: 1 }],
  ])('%s has nothing to finish', async (_what, regions: Regions) => {
    await onCluster(regions, async (cluster) => {
      const nodes = cluster.simulated.members.map(({ name }) => name as string);
      expect(nodes.filter(isOn(cluster))).toEqual(nodes);
    });
  });

  it('names a missing node to an operator who finishes an upgrade all the same', () =>
    onCluster(
      THREE_REGIONS,
      (cluster) =>
        expect(cluster.node('us-1').service.upgrade.finish(optionsOf())).rejects.toThrow(
          /no upgrade to finish.*Missing: ap-1\./,
        ),
      (cluster) => {
        for (const node of ['us-1', 'eu-1']) cluster.split(node, 'ap-1');
      },
    ));
});

describe('a node with a new disk, while another store is lost,', () => {
  const FOUR_REGIONS = { ...THREE_REGIONS, sa: 1 };

  it('uses the features that the others use', () =>
    onCluster(FOUR_REGIONS, async (cluster) => {
      cluster.crash('sa-1');
      cluster.wipe('eu-1');
      await cluster.start('eu-1');
      await cluster.settle();
      expect(await increment(cluster, 'eu-1')).toBe('no error');
      expect(isOn(cluster)('eu-1')).toBe(true);
    }));

  it('uses no feature that the others do not use yet', () =>
    onReleased(FOUR_REGIONS, async (cluster) => {
      for (const node of NODES) await restart(cluster, node, PROTOCOL_VERSION);
      cluster.crash('sa-1');
      cluster.wipe('eu-1');
      await cluster.start('eu-1');
      await cluster.settle();
      expect(cluster.member('eu-1').disk.versionNeeded).toBe(PROTOCOL_VERSION_MIN);
    }));
});

describe('a cluster with disks of the previous release', () => {
  const madeWith = (nodes: readonly string[]) => (cluster: TestCluster) => {
    for (const node of nodes) cluster.member(node).protocol = PROTOCOL_VERSION_MIN;
  };

  async function expectUnfinishedWithEdits(cluster: TestCluster): Promise<void> {
    for (const node of NODES) {
      expect(await increment(cluster, node)).toBe('no error');
      expect(cluster.member(node).disk.versionNeeded).toBe(PROTOCOL_VERSION_MIN);
    }
  }

  it('does not finish the upgrade by itself while each disk is replaced', { tags: 'ci' }, () =>
    onReleased(THREE_REGIONS, async (cluster) => {
      for (const node of NODES) {
        cluster.wipe(node);
        cluster.member(node).protocol = PROTOCOL_VERSION;
        await cluster.start(node);
        await cluster.settle();
        await expectUnfinishedWithEdits(cluster);
      }
      expect(cluster.node('ap-1').service.upgrade.status()).toMatchObject({ isFinished: false, waitingFor: [] });
    }),
  );

  it('has the features of that release if both versions have made it', () =>
    onCluster(THREE_REGIONS, expectUnfinishedWithEdits, madeWith(['eu-1'])));
});

describe('a node of the previous release whose own upgrade is not finished', () => {
  it('gets only an origin, is named with what to do, and is taken in once it has finished', () =>
    onReleased({ us: 1, eu: 1 }, async (cluster) => {
      cluster.crash('us-1');
      const tooOld = PROTOCOL_VERSION_MIN - 1;
      Object.assign(cluster.member('eu-1').process?.transport ?? {}, { oldestVersion: tooOld });
      // It does not respond at the start, so only its connection shows what it accepts.
      cluster.split('us-1', 'eu-1');
      let isFinished = false;
      const sentKinds = new Set<string>();
      cluster.passes = (from, _to, message) => {
        if (from === 'us-1') sentKinds.add(message.kind);
        return true;
      };
      changePings(cluster, 'eu-1', () =>
        isFinished ? {} : { versions: { program: '0.12.0', madeBy: tooOld, needed: tooOld } },
      );
      await restart(cluster, 'us-1', PROTOCOL_VERSION);
      cluster.simulated.network.heal();
      await cluster.time.sleep(TOLD_MS);
      await cluster.put('us-1', 'k', 'written meanwhile');
      await cluster.time.sleep(TOLD_MS);
      const health = async () => JSON.stringify(await cluster.node('us-1').service.status.health());
      // A node that is still starting pings only after it has seen an origin.
      expect([...sentKinds]).toEqual(['origin']);
      expect(await health()).toMatch(/eu-1.*its upgrade to 0\.12\.0 is not finished.*Stop all nodes/);
      isFinished = true;
      await cluster.settle();
      expect(await cluster.get('eu-1', 'k')).toEqual(['written meanwhile']);
      expect(await health()).not.toContain('0.12.0 is not finished');
    }));
});

describe('a stopped cluster of release 0.3.0', () => {
  // A replica with a converted record and one without would each drop the other's count.
  it('keeps its records in their format while the nodes start one after another', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const key = storedKey('n');
      const dot = { store: 'us-1.former' as StoreId, sequence: 1 as Sequence };
      const record = encodeRecord(
        incrementRecord(undefined, parseAmount('5')!, null, { dot, wallMs: 1, session: new Map() }),
      );
      const metadataEntries = new Map([[PROTOCOL_METADATA, '{"madeBy":12,"needed":12,"neededByAll":12}']]);
      for (const node of NODES) {
        await cluster
          .member(node)
          .process?.store.update([key], () => ({ writes: [{ key, record }], metadataEntries, result: undefined }));
        cluster.crash(node);
      }
      for (const node of NODES) {
        await cluster.start(node);
        await cluster.settle();
        expect(cluster.disk(node).durableRecord(key)).toEqual(record);
      }
      for (const node of NODES) expect(await increment(cluster, node)).toBe('no error');
      await cluster.settle();
      for (const node of NODES) expect(await cluster.get(node, 'n')).toEqual(['8']);
    }));
});

describe('an upgrade with a store that is lost', () => {
  it('can be finished once that store is retired', () =>
    onCluster(
      THREE_REGIONS,
      async (cluster) => {
        cluster.crash('ap-1');
        for (const node of ['us-1', 'eu-1']) await restart(cluster, node, PROTOCOL_VERSION);
        await cluster.settle();
        const { service } = cluster.node('us-1');
        expect(await codeOf(service.upgrade.finish(optionsOf()))).toBe('UPGRADE_NOT_READY');
        await service.layout.retire(cluster.member('ap-1').storeName, optionsOf({ level: 'strong' }));
        await cluster.settle();
        expect(await service.upgrade.finish(optionsOf({ timeoutMs: 5_000 }))).toMatchObject({ isFinished: true });
        await cluster.settle();
        expect(isOn(cluster)('eu-1')).toBe(true);
      },
      (cluster) => {
        for (const member of cluster.simulated.members) member.protocol = PROTOCOL_VERSION_MIN;
      },
    ));
});
