// @module-tag ci

import { BackupTargetError } from '@meridian/server/ports/backup-target';
import { planRestore } from '@meridian/server/restore/plan/plan-restore';
import { expect, it } from 'vitest';
import type { Member } from '../cluster/member.ts';
import { until } from '../cluster/waits.ts';
import { Operator } from './operator.ts';
import { SILENT, sourceOf } from './simulated-restore.ts';

/** This seed has one store per region, and no continuous backup. */
const SEED = 1;
/** A store writes this metadata entry to end its bootstrap. */
const BOOTSTRAPPED_ENTRY = 'filled-under-layout';

it('restores the writes between two losses, if only a disk that still bootstraps reports the second', async () => {
  const operator = new Operator(SEED);
  const { cluster, requests } = operator;
  const [us, eu, ap] = cluster.members as [Member, Member, Member];
  const options = () => requests.options('strong');
  const put = (key: string) => {
    const value = { body: Buffer.from(key), contentType: 'text/plain', ttlSeconds: null };
    return operator.must(({ service }) => service.keyValues.put('sole', key, value, undefined, options()));
  };
  const loseDisks = (...lost: Member[]) => {
    operator.stop(lost);
    for (const member of lost) cluster.replaceDisk(member);
  };
  await operator.heal();
  const settings = { mode: 'strong', placement: { 'us-east': 1 } } as const;
  await operator.must(({ service }) => service.namespaces.put('sole', settings, options()));
  await operator.backUp(0);
  loseDisks(us, ap);
  await operator.heal();
  await operator.wait(1_500);
  await operator.must(({ service }) => service.layout.acceptLoss(options()));
  await put('between');
  await operator.settle();
  await operator.backUp(0);

  // Only the new disk of us-east is copied, after it has recorded the loss and before its bootstrap has ended.
  loseDisks(us, eu);
  await operator.start();
  const { store } = us.process!;
  const replaceEntry = store.replaceMetadataEntry.bind(store);
  store.replaceMetadataEntry = (name, ...rest) =>
    name === BOOTSTRAPPED_ENTRY ? new Promise(() => {}) : replaceEntry(name, ...rest);
  await operator.run(until(cluster.time, 'the loss', 60_000, () => us.process!.node.metrics().openLosses > 0));
  await operator.wait(3_000);
  cluster.backups.onWrite = async (name, _bytes, write) => {
    if (!name.includes(us.storeName)) throw new BackupTargetError('UNREACHABLE', 'The target is unreachable.');
    write();
  };
  await operator.backUp(0);

  const wanted = { kind: 'namespace', namespace: 'sole' } as const;
  const { rows, namespaces } = await planRestore(sourceOf(cluster), wanted, { cluster: undefined, observer: SILENT });
  const keys: string[] = [];
  for await (const { key } of rows.keys(namespaces[0]!.from)) keys.push(key);
  const reporters = rows.copies.filter(({ summary }) => (summary?.losses.length ?? 0) > 1);
  await rows.close();
  expect(keys).toEqual(['between']);
  expect(reporters).toMatchObject([{ point: { store: us.storeName }, isBootstrapped: false }]);
});
