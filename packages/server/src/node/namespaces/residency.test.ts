import { changeCopyingSettings } from '@meridian/core/cluster/placement/namespace-settings';
import { expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, THREE_REGIONS } from '../cluster.testing.ts';

it('places three replicas within the residency, and passes the rule on to a copy of its settings', () =>
  onCluster({ eu: 3, us: 1, ap: 1 }, async (cluster) => {
    const { namespaces } = cluster.node('us-1').service;
    const created = await namespaces.create('shop', { residency: ['eu'] }, optionsOf());
    expect(created.placement).toEqual({ eu: 3 });
    const copy = await namespaces.create('shop-1', changeCopyingSettings(created), optionsOf());
    expect(copy.residency).toEqual(['eu']);
    const { namespace } = await namespaces.put('shop', { residency: null }, optionsOf());
    expect([namespace.residency, namespace.placement]).toEqual([undefined, { eu: 3 }]);
  }));

it('lets no dropped namespace without the residency replace the live one', () =>
  onCluster(THREE_REGIONS, async (cluster) => {
    const { namespaces, drops } = cluster.node('us-1').service;
    const { id } = await namespaces.create('shop', {}, optionsOf());
    await drops.drop('shop', optionsOf());
    await namespaces.create('shop', { residency: ['eu'] }, optionsOf());
    expect(await codeOf(drops.replace('shop', id, optionsOf()))).toBe('OUTSIDE_RESIDENCY');
  }));
