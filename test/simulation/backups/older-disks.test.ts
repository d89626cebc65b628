// @module-tag ci

import { expect, it } from 'vitest';
import { ownDisk } from '../cluster/member.ts';
import { Operator } from './operator.ts';

it('mixes no two histories after all disks were rolled back, written past their copies, and restarted', async () => {
  const operator = new Operator(1);
  const { cluster, application, requests, judge } = operator;
  await operator.heal();
  for (const { name, ...settings } of application.namespaces.slice(1))
    await operator.must(({ service }) => service.namespaces.put(name, settings, requests.options('quorum')));
  await operator.wait(10_000);
  const disks = new Map(cluster.members.map((member) => [member, ownDisk(member).copy()]));
  await operator.work(0.2);
  await operator.backUp(0);
  operator.stop(cluster.members);
  for (const [member, disk] of disks) cluster.replaceDisk(member, disk);
  for (const write of application.writes()) {
    [write.isLost, write.givenUpAtMs] = [true, operator.nowMs];
    write.undone = { atMs: operator.nowMs, copiedAtMs: Number.POSITIVE_INFINITY };
  }
  for (const history of application.keys.values()) history.session = undefined;
  await operator.settle();
  await operator.work(0.4);
  await operator.work(0.4);
  operator.stop(cluster.members);
  await operator.settle();
  operator.stop(cluster.members.slice(-1));
  await operator.backUp(0);
  await expect(judge.check({ kind: 'all' }, true)).rejects.toThrow('was rolled back to a snapshot');
  await operator.settle();
  await operator.backUp(0);
  expect(await judge.check({ kind: 'all' }, true)).toContain('default');
});
