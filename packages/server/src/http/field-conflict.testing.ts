import { optionsOf } from '../node/cluster.testing.ts';
import type { SimulatedNode } from '../node/simulated-node.testing.ts';

/**
 * Gives the key `cart` a conflict in the field `items.thé`, on a node of `TWO_REGIONS`. us-east sets it to 2 and adds `paid`, and
 * eu-central later sets it to 3 and adds `note`.
 */
export function makeFieldConflict(node: SimulatedNode): Promise<void> {
  return node.onCluster(async (cluster) => {
    const merge = (name: string, fields: object) => {
      const edit = { kind: 'merge', patch: Buffer.from(JSON.stringify(fields)), create: true } as const;
      return cluster.node(name).service.keyValues.edit('default', 'cart', edit, optionsOf());
    };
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
