// @module-tag ci

import { expect, it } from 'vitest';
import { layoutOf, onCluster, optionsOf } from '../../cluster.testing.ts';
import { isAccept } from '../../strong/registers/register-messages.testing.ts';
import { beginChange, expectAll, putAll, untilPhase, untilStable, withoutStore } from './changing-cluster.testing.ts';

const REGIONS = { us: 2, eu: 1, ap: 1 };

it('lets no store leave before the others have merged its writes', () =>
  onCluster(REGIONS, async (cluster) => {
    await beginChange(cluster, withoutStore('us-2', layoutOf(REGIONS).regions));
    await untilPhase(cluster, 'both');
    cluster.passes = (from, _to, message) => from !== 'us-2' || message.kind !== 'replicationBatch';
    await putAll(cluster, 'us-2', ' one');
    await cluster.time.sleep(20_000);
    const { phase, unfinishedStores } = cluster.node('eu-1').metrics().layout;
    expect([phase, [...unfinishedStores].sort()]).toEqual(['rewriting', ['ap-1', 'eu-1', 'us-1']]);
    cluster.passes = () => true;
    await untilStable(cluster);
    cluster.crash('us-2');
    await expectAll(cluster, ['us-1', 'eu-1', 'ap-1'], ' one');
  }));

it('lets no store leave with a chosen value that it has yet to replicate', () =>
  onCluster({ us: 1, eu: 1, ap: 1 }, async (cluster) => {
    const { namespaces, layout } = cluster.node('us-1').service;
    await namespaces.put('exact', { mode: 'strong' }, optionsOf());
    await beginChange(cluster, layoutOf(REGIONS).regions);
    await untilPhase(cluster, 'both');
    cluster.passes = (from, to, message) =>
      from !== 'us-2' || to !== 'ap-1' || !(isAccept(message) || message.kind === 'chosen');
    await putAll(cluster, 'us-2', ' one', { in: 'exact' });
    cluster.disk('us-2').failureShare = 1;
    await cluster.time.sleep(100);
    cluster.crash('us-2');
    cluster.disk('us-2').failureShare = 0;
    cluster.passes = () => true;
    await layout.steer('cancel', optionsOf());
    await cluster.start('us-2');
    await untilStable(cluster);
    cluster.crash('us-2');
    await cluster.time.sleep(10_000);
    await expectAll(cluster, ['ap-1'], ' one', { in: 'exact', level: 'eventual' });
  }));
