// The nodes of one database act as one.

import { ok } from 'node:assert';
import { codeOf, onCluster, optionsOf } from '../../../packages/server/src/node/cluster.testing.ts';

/** A client holds a reservation on a key through one node. A write through another node must wait for it, or the client could starve. */
export function turnHoldsAtAllNodesOfStore(): Promise<void> {
  return onCluster({ us: { sharing: 3 } }, async (cluster) => {
    await cluster.put('us-2', 'count', '0');
    await cluster.settle();
    const read = await cluster
      .node('us-2')
      .service.keyValues.get('default', 'count', optionsOf({ reservationName: 'mine' }));
    let passed = 0;
    const others = ['us-1', 'us-3'].map((node) => cluster.put(node, 'count', node).then(() => passed++));
    await cluster.time.sleep(200);
    ok(passed === 0, 'a write through another node does not wait for the turn');
    const code = await codeOf(
      cluster.put('us-2', 'count', '1', { reservationName: 'mine', context: read.head.context }),
    );
    await cluster.time.sleep(200);
    ok(code === 'no error' && passed > 0, 'the turn does not end at the other nodes');
    await Promise.all(others);
  });
}
