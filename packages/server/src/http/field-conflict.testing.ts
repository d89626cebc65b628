import { optionsOf, type TestCluster } from '../node/cluster.testing.ts';
import type { SimulatedNode } from '../node/simulated-node.testing.ts';

/**
 * Gives the key `cart` a conflict in the field `items.thé`, on a node of `TWO_REGIONS`. us-east sets it to 2 and adds `paid`, and
 * eu-central later sets it to 3 and adds `note`.
 */
export function makeFieldConflict(node: SimulatedNode): Promise<void> {
  return node.onCluster(async (cluster) => {
    const merge = (name: string, fields: object) => mergeAt(cluster, name, 'cart', fields);
    await merge('us-east-1', { items: { thé: 1 } });
    await cluster.settle();
    cluster.split('us-east-1', 'eu-central-1');
    await merge('us-east-1', { items: { thé: 2 }, paid: true });
    await cluster.settle();
    await merge('eu-central-1', { items: { thé: 3 }, note: 'soon' });
    cluster.heal();
    await cluster.settle();
  });
}

/** On a node of `TWO_REGIONS`, eu-central removes the field `rôle` of the key `user` while us-east sets it. The key `calm` has no conflict. */
export function makeOverruledRemoval(node: SimulatedNode): Promise<void> {
  return node.onCluster(async (cluster) => {
    for (const key of ['calm', 'user']) await mergeAt(cluster, 'us-east-1', key, { rôle: 'guest' });
    await cluster.settle();
    cluster.split('us-east-1', 'eu-central-1');
    await mergeAt(cluster, 'us-east-1', 'user', { rôle: 'admin' });
    await cluster.settle();
    await mergeAt(cluster, 'eu-central-1', 'user', { rôle: null });
    cluster.heal();
    await cluster.settle();
  });
}

function mergeAt(cluster: TestCluster, node: string, key: string, fields: object) {
  const edit = { kind: 'merge', patch: Buffer.from(JSON.stringify(fields)), create: true } as const;
  return cluster.node(node).service.keyValues.edit('default', key, edit, optionsOf());
}
