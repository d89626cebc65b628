// A node forwards several writes of one key from one request, and the network reorders or loses them.

import { deepStrictEqual } from 'node:assert';
import { carries } from '@meridian/core/protocol/messages.testing';
import { codeOf, onCluster, type TestCluster } from '@meridian/server/node/cluster.testing';
import { createNamespace } from './staging.testing.ts';

const OPTIONS = { in: 'stock', level: 'strong' } as const;

/** eu-1 has no replica of the strong namespace. */
function onForwarder(play: (cluster: TestCluster) => Promise<void>): Promise<void> {
  return onCluster({ us: 1, eu: 1 }, async (cluster) => {
    await createNamespace(cluster, OPTIONS.in, { mode: 'strong', placement: { us: 1 } });
    await play(cluster);
  });
}

export function writesOfOneRequestKeepTheirOrder(): Promise<void> {
  return onForwarder(async (cluster) => {
    const delaysMs = [90, 80, 70, 60, 50];
    cluster.simulated.network.heldUntil = (_from, _to, message) =>
      carries(message, 'change') ? cluster.time.sleep(delaysMs.shift() ?? 0) : undefined;
    const values = ['1', '2', '3', '4', '5'];
    const results = await Promise.all(values.map((value) => cluster.put('eu-1', 'k', value, OPTIONS)));
    deepStrictEqual(
      results.map(({ head }) => String(head.version)),
      values,
    );
    deepStrictEqual(await cluster.get('us-1', 'k', OPTIONS), ['5']);
  });
}

export function aLostWriteBlocksItsKeyOnlyUntilItsTimeout(): Promise<void> {
  return onForwarder(async (cluster) => {
    let count = 0;
    cluster.passes = (_from, _to, message) => !carries(message, 'change') || count++ > 0;
    const put = (value: string, more = {}) => codeOf(cluster.put('eu-1', 'k', value, { ...OPTIONS, ...more }));
    const [lost, next] = [put('lost'), put('next')];
    deepStrictEqual(await put('of another request', { requestId: 'other' }), 'no error');
    await cluster.time.sleep(1_500);
    deepStrictEqual(await Promise.all([lost, next, put('late')]), ['OUTCOME_UNKNOWN', 'OUTCOME_UNKNOWN', 'no error']);
    deepStrictEqual(await cluster.get('us-1', 'k', OPTIONS), ['late']);
  });
}
