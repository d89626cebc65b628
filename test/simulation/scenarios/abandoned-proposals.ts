// A store has accepted a proposal that was never chosen. It must not replace the later writes of other replicas.

import { deepStrictEqual } from 'node:assert';
import { optionsOf } from '@meridian/server/node/cluster.testing';
import { isAccept } from '@meridian/server/node/strong/registers/register-messages.testing';
import { insist } from '../changes/application.ts';
import { Operator } from '../changes/operator.ts';
import { unlessRejected } from './staging.testing.ts';

const STRONG = { in: 'strong', level: 'strong' } as const;

/** us-1 has accepted a high ballot that only eu-1 has promised. While us-1 is retired, the key moves from eu-1 to sa-1. */
function onKeyThatMoves(firstValue: string | undefined): Promise<void> {
  const operator = new Operator({ us: 1, eu: 1, ap: 1, sa: 1, af: 1 });
  const { cluster } = operator;
  return operator.play({ us: 1, eu: 1, ap: 1 }, async () => {
    if (firstValue !== undefined) await cluster.put('ap-1', 'key', firstValue, STRONG);
    await cluster.settle();
    // Each read raises the rounds that this node uses.
    await Promise.all(Array.from({ length: 1_000 }, (_none, at) => cluster.get('us-1', `other-${at}`, STRONG)));
    // Without a third store in reach, us-1 prepares its ballot at eu-1, instead of making an offer.
    cluster.split('us-1', 'ap-1');
    cluster.passes = (from, _to, message) => from !== 'us-1' || !isAccept(message);
    await unlessRejected(cluster.put('us-1', 'key', 'abandoned', { ...STRONG, timeoutMs: 2_500 }));
    cluster.crash('us-1');
    cluster.passes = () => true;
    cluster.heal();
    await operator.retire('us-1');
    await operator.move({ us: 1, ap: 1, sa: 1 }, undefined, ['strong']);
    await insist(cluster, 'the write', () => cluster.put('sa-1', 'key', 'acknowledged', STRONG));
    const [seen] = await cluster.get('ap-1', 'key', STRONG);
    await operator.restart('us-1');
    await cluster.node('us-1').service.storeComparison.compareRegions(undefined, undefined, optionsOf());
    deepStrictEqual([seen, ...(await cluster.get('us-1', 'key', STRONG))], ['acknowledged', 'acknowledged']);
  });
}

export const retiredReplicaHasAbandonedWrite = () => onKeyThatMoves('first');
export const retiredReplicaHasAbandonedCreate = () => onKeyThatMoves(undefined);
