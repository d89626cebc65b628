// Reads with `localReads: home`. Each story ends when the reader holds an old row and a valid lease, or may think so.

import { strictEqual } from 'node:assert';
import { THREE_REGIONS } from '../../../packages/server/src/node/cluster.testing.ts';
import { KEY, LeaseCluster } from '../leases/lease-cluster.ts';
import { fromReader, GRANTOR, NO_VALUES, READER, toReader, WRITER, withoutLease } from '../leases/lease-scenarios.ts';
import { removeSoon, untilRemoved, withoutStream } from './staging.testing.ts';

/** The reader hears of no write, and its leases are still renewed. */
const UNINFORMED = [...NO_VALUES, toReader(WRITER, 'news'), toReader(GRANTOR, 'news')];

/** The reader has written the key, and has read it alone under a lease of the grantor. After the story it reads again. */
async function atHome(story: (cluster: LeaseCluster) => Promise<unknown>): Promise<void> {
  const cluster = new LeaseCluster(THREE_REGIONS, () => 1);
  removeSoon(cluster);
  const { failure } = await cluster.play('home', async () => {
    cluster.trouble(fromReader(WRITER, 'leases'));
    await cluster.time.sleep(2_000);
    await cluster.write(READER);
    await cluster.read(READER);
    if (cluster.result.byLease === 0) throw new Error('the home does not read alone');
    await story(cluster);
    await cluster.read(READER);
  });
  strictEqual(failure, undefined);
}

async function writeUnheard(cluster: LeaseCluster, write = () => cluster.write(WRITER)): Promise<void> {
  cluster.trouble(...UNINFORMED);
  if (!(await write())) throw new Error('the write has failed');
}

/** Gives the reader time to learn what was chosen, and to confirm it. */
async function readAgain(cluster: LeaseCluster): Promise<void> {
  for (let reads = 0; reads < 2; reads++) await Promise.all([cluster.read(READER), cluster.time.sleep(400)]);
}

export function homeMissesWrite(): Promise<void> {
  return atHome(writeUnheard);
}

export function homeMissesTransaction(): Promise<void> {
  return atHome((cluster) => writeUnheard(cluster, () => cluster.transact(WRITER)));
}

/** Nobody waits for a region that is no longer the home. */
export function formerHomeMissesWrite(): Promise<void> {
  return atHome(async (cluster) => {
    await cluster.write(WRITER);
    await readAgain(cluster);
    await writeUnheard(cluster);
  });
}

/** A majority has accepted a write that gave up waiting for the home. The next one builds on it, and must wait in its place. */
export function writeOnAbandonedWrite(): Promise<void> {
  return atHome(async (cluster) => {
    cluster.trouble(...UNINFORMED);
    await cluster.write(GRANTOR, 300);
    await writeUnheard(cluster);
  });
}

/** The others remove the reader's tombstone, and then know of no earlier value when they create the key again. */
export function keyCreatedAfterRemoval(): Promise<void> {
  return atHome(async (cluster) => {
    await cluster.delete(READER);
    await readAgain(cluster);
    // The reader cannot ask whether it may remove its own row.
    cluster.trouble(fromReader(GRANTOR, 'removals'));
    await untilRemoved(cluster, [GRANTOR, WRITER], KEY);
    await writeUnheard(cluster);
  });
}

/** The reader's value has the intent of another region, and the reader misses what follows. */
export function intentOfAnotherRegion(): Promise<void> {
  return atHome(async (cluster) => {
    await cluster.transact(WRITER);
    cluster.trouble(toReader(WRITER, 'accepts'), toReader(GRANTOR, 'accepts'));
    const streams = [WRITER, GRANTOR].map((origin) => withoutStream(origin, READER));
    cluster.passes = (...sent) => streams.every((passes) => passes(...sent));
    await cluster.time.sleep(1_000);
    await writeUnheard(cluster);
  });
}

/** The reader misses a write while it has no lease. */
export function writeBetweenLeases(): Promise<void> {
  return atHome(async (cluster) => {
    const renew = await withoutLease(cluster);
    await writeUnheard(cluster);
    renew();
    await cluster.time.sleep(300);
  });
}

/** The grantor accepts the reader's write before a lease. Its reply comes under that lease, and another write lies between the two. */
export function leaseBeginsDuringWrite(): Promise<void> {
  return atHome(async (cluster) => {
    const renew = await withoutLease(cluster);
    const replies: (() => void)[] = [];
    const fate = (send: () => void) => replies.push(send);
    cluster.trouble(...[GRANTOR, WRITER].map((from) => ({ ...toReader(from, 'replies'), fate })));
    const writing = cluster.write(READER);
    await cluster.time.sleep(100);
    await writeUnheard(cluster);
    renew();
    await cluster.time.sleep(120);
    for (const send of replies) send();
    await writing;
  });
}
