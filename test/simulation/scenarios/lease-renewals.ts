// One renewal stands for the leases of two namespaces. The reader has them only from the grantor, and each story ends with a write that it misses.

import { deepStrictEqual, ok, strictEqual } from 'node:assert';
import { optionsOf, THREE_REGIONS, valuesOf } from '../../../packages/server/src/node/cluster.testing.ts';
import { KEY, LeaseCluster, OTHER_NAMESPACE, WRITE_MS } from '../leases/lease-cluster.ts';
import { fromReader, GRANTOR, NO_VALUES, READER, toReader, WRITER } from '../leases/lease-scenarios.ts';

const UNINFORMED = [...NO_VALUES, toReader(WRITER, 'news'), toReader(GRANTOR, 'news')];
/** After this time a lease is granted, also by a shared store, or has expired. */
const SETTLED_MS = 5_000;

type Story = (cluster: LeaseCluster) => Promise<void>;

async function withTwoNamespaces(story: Story, prepare?: (cluster: LeaseCluster) => void): Promise<void> {
  const cluster = new LeaseCluster(THREE_REGIONS, () => 1);
  prepare?.(cluster);
  const { failure } = await cluster.play(['ap'], async () => {
    cluster.trouble(fromReader(WRITER, 'leases'));
    await cluster.write(WRITER);
    await story(cluster);
    await cluster.read(READER);
    await cluster.time.sleep(300);
    await expectReadAlone(cluster);
    cluster.trouble(...UNINFORMED);
    ok(await cluster.write(WRITER), 'the write has failed');
    await cluster.read(READER);
  });
  strictEqual(failure, undefined);
}

async function expectReadAlone(cluster: LeaseCluster): Promise<void> {
  const before = cluster.result.byLease;
  await cluster.read(READER);
  strictEqual(cluster.result.byLease, before + 1, 'the reader has lost its lease');
}

/** A write ends the lease of the other namespace. The first stays the same lease throughout, so its key needs no new confirmation. */
const endOtherLease: Story = async (cluster) => {
  const { time } = cluster;
  const write = (value: string) =>
    cluster.put(WRITER, KEY, value, { in: OTHER_NAMESPACE, level: 'strong', timeoutMs: WRITE_MS });
  const read = async () =>
    cluster.node(READER).service.keyValues.get(OTHER_NAMESPACE, KEY, optionsOf({ level: 'strong', timeoutMs: 1_000 }));
  await cluster.setLocalReads(WRITER, ['ap'], OTHER_NAMESPACE);
  await write('old');
  await time.sleep(SETTLED_MS);
  await Promise.all([read(), cluster.read(READER), time.sleep(500)]);
  ok((await read()).head.receipt.isByLease, 'the other namespace has no lease');
  const inform = cluster.trouble(...UNINFORMED);
  await write('new');
  for (let reads = 0; reads < 6; reads++) {
    deepStrictEqual(await read().then(valuesOf, () => ['new']), ['new']);
    await expectReadAlone(cluster);
    await time.sleep(500);
  }
  inform();
};

export const oneLeaseEndsAndTheOtherLasts = () => withTwoNamespaces(endOtherLease);

export const oneLeaseOfASharedStoreEnds = () =>
  withTwoNamespaces(endOtherLease, ({ simulated }) => {
    for (const member of simulated.members) member.disk = simulated.newServer();
  });

/** The reader wants only the other namespace, and then only the first. Returns what sends its calls for the former list again. */
async function swapNamespaces(cluster: LeaseCluster): Promise<() => void> {
  const calls: (() => void)[] = [];
  await cluster.setLocalReads(WRITER, 'none');
  await cluster.time.sleep(SETTLED_MS);
  const fate = (send: () => void): void => {
    calls.push(send);
    send();
  };
  const end = cluster.trouble({ ...fromReader(GRANTOR, 'leases'), fate });
  await cluster.setLocalReads(WRITER, ['ap'], OTHER_NAMESPACE);
  await cluster.time.sleep(SETTLED_MS);
  end();
  await cluster.setLocalReads(WRITER, ['ap']);
  await cluster.setLocalReads(WRITER, 'none', OTHER_NAMESPACE);
  await cluster.time.sleep(SETTLED_MS);
  return () => {
    for (const send of calls) send();
  };
}

export const readerWantsAnotherNamespace = () =>
  withTwoNamespaces(async (cluster) => {
    await swapNamespaces(cluster);
  });

export const formerListArrivesLate = () =>
  withTwoNamespaces(async (cluster) => {
    const sendAgain = await swapNamespaces(cluster);
    sendAgain();
    await cluster.time.sleep(SETTLED_MS);
  });

export const grantorForgetsTheList = () =>
  withTwoNamespaces(async (cluster) => {
    await cluster.time.sleep(SETTLED_MS);
    cluster.crash(GRANTOR);
    await cluster.start(GRANTOR);
    await cluster.time.sleep(SETTLED_MS);
  });
