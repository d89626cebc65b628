// Links that carry small messages, stand still at a large one, and are then connected anew.

import { ok } from 'node:assert';
import { codeOf, onCluster, optionsOf, type TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import {
  add,
  inBank,
  msOf,
  transact,
  withDemoDelays,
} from '../../../packages/server/src/node/strong/transactions/transactions.testing.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { dropMessagesOver } from '../slow-parts/troubles.ts';
import { createNamespace } from './staging.testing.ts';

/** The cluster gets this long to notice the trouble, and is then judged for as long. */
const PHASE_MS = 12_000;

/** Breaks the links from a node to some others, and returns how long `work` takes at worst once that is noticed. */
async function slowestMsOf(
  cluster: TestCluster,
  from: string,
  ends: readonly string[],
  work: () => Promise<unknown>,
): Promise<number> {
  const { time } = cluster;
  const node = cluster.member(from).name;
  dropMessagesOver(1_000)(cluster, { node, links: ends.map((end) => [node, cluster.member(end).name]) });
  const times: Promise<number>[] = [];
  for (const judgedFromMs = time.nowMs + PHASE_MS; time.nowMs < judgedFromMs + PHASE_MS; await time.sleep(400)) {
    const value = { body: new SeededRandom(1).bytes(2_000), contentType: 'application/octet-stream' };
    void codeOf(
      cluster
        .node(node)
        .service.keyValues.put('default', `large ${time.nowMs}`, value, undefined, optionsOf({ level: 'quorum' })),
    );
    const ms = msOf(cluster, work).catch(() => Number.POSITIVE_INFINITY);
    if (time.nowMs >= judgedFromMs) times.push(ms);
  }
  return Math.max(...(await Promise.all(times)));
}

async function counterIn(cluster: TestCluster) {
  await createNamespace(cluster, 'counts', { placement: { us: 3 } });
  const options = optionsOf({ isOrderedWithUpdates: true, timeoutMs: 5_000 });
  const count = (node: string) =>
    cluster.node(node).service.keyValues.edit('counts', 'key', { kind: 'increment', by: 1 }, options);
  const decider = (await count('us-1')).head.receipt.node;
  const others = ['us-1', 'us-2', 'us-3'].filter((node) => node !== decider);
  return { count, decider, others };
}

/** The first decider of a counter has such links. Its successor must not wait for it after each new connection. */
export function countsDoNotWaitForReconnectingNeighbour(): Promise<void> {
  return onCluster({ us: 3 }, async (cluster) => {
    const { count, decider, others } = await counterIn(cluster);
    const slowestMs = await slowestMsOf(cluster, decider, others, () => Promise.all(others.map(count)));
    ok(slowestMs < 200, `an increment has taken ${slowestMs} ms`);
  });
}

/** The meeting node has one such link. If only the other end chose a new one, the two would compete. */
export function busyKeysMeetAwayFromBadLink(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    const transfer = (node: string) => transact(cluster, node, [add('a', -1), add('b', 1)]);
    const slowestMs = await slowestMsOf(cluster, 'us-1', ['ap-1'], () =>
      Promise.all(['us-1', 'eu-1', 'ap-1'].map(transfer)),
    );
    ok(slowestMs < 1_000, `a transfer has taken ${slowestMs} ms`);
  };
  return inBank(play, {}, withDemoDelays);
}

/** The first decider of a counter has one link that holds all messages up. Either of its ends would have to wait for the other. */
export function countsAreDecidedAwayFromBadLink(): Promise<void> {
  return onCluster({ us: 3 }, async (cluster) => {
    const { count, decider, others } = await counterIn(cluster);
    const ends = [decider, others[0]];
    cluster.simulated.network.heldUntil = (from, to) =>
      ends.includes(from) && ends.includes(to) ? cluster.time.sleep(400) : undefined;
    await cluster.time.sleep(PHASE_MS);
    const ms = await msOf(cluster, () => Promise.all([decider, ...others].map(count)));
    ok(ms < 200, `the increments have taken ${ms} ms`);
  });
}
