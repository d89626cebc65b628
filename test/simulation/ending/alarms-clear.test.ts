import { onCluster, THREE_REGIONS } from '@meridian/server/node/cluster.testing';
import { expect, it } from 'vitest';
import { checkAlarmsClear } from './alarms-clear.ts';

it('the operator runs the command that an alarm prints, and no other', () =>
  onCluster(THREE_REGIONS, async (cluster) => {
    expect(await checkAlarmsClear(cluster.simulated)).toEqual([]);
    for (const node of ['us-1', 'eu-1']) cluster.wipe(node);
    for (const node of ['us-1', 'eu-1']) await cluster.start(node);
    expect(await checkAlarmsClear(cluster.simulated)).toEqual(['meridian layout accept-loss']);
  }));

it('an alarm that stays breaks the invariant', () =>
  onCluster({ us: 1, eu: 1 }, async (cluster) => {
    cluster.crash('eu-1');
    await cluster.settle();
    await expect(checkAlarmsClear(cluster.simulated)).rejects.toThrow(/27: .* fails at us-1: eu-1 is down/);
  }));
