// Links that are late, or carry small messages, stand still at a large one, and are then connected anew.

import { equal, ok } from 'node:assert';
import { codeOf, onCluster, optionsOf, type TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import {
  isAccept,
  isChosenNotice,
  isPrepare,
  isReadResult,
} from '../../../packages/server/src/node/strong/registers/register-messages.testing.ts';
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

function strongIncrement(cluster: TestCluster, node: string) {
  const options = optionsOf({ level: 'strong', timeoutMs: 4_000 });
  return cluster.node(node).service.keyValues.edit('bank', 'counter', { kind: 'increment', by: 1 }, options);
}

/** Plays once a strong counter is busy, us-1 is its meeting node, and us-3 has noticed that all its links are late. */
function besideLateNode(play: (cluster: TestCluster) => Promise<void>): Promise<void> {
  const staged = async (cluster: TestCluster): Promise<void> => {
    const { simulated, time } = cluster;
    simulated.network.heldUntil = (from, to) => (from === 'us-3' || to === 'us-3' ? time.sleep(100) : undefined);
    for (const endMs = time.nowMs + 5_000; time.nowMs < endMs;)
      await Promise.all(['us-1', 'us-2', 'us-3'].map((node) => strongIncrement(cluster, node)));
    await play(cluster);
  };
  return inBank(staged, { placement: { us: 3 } }, undefined, { us: 3 });
}

/** If it made the write itself, its proposals would interrupt those of the meeting node. */
export function badlyLinkedNodeWaitsForMeetingNode(): Promise<void> {
  return besideLateNode(async (cluster) => {
    cluster.split('us-1', 'us-3');
    cluster.simulated.network.breakConnection(cluster.member('us-1').name, cluster.member('us-3').name);
    void cluster.time.sleep(500).then(() => cluster.heal());
    await cluster.time.sleep(100);
    equal((await strongIncrement(cluster, 'us-3')).head.receipt.node, 'us-1');
  });
}

/** It has long lost the meeting node, and chooses another. If that node ran its transaction, the two would compete. */
export function badlyLinkedNodeGetsNoSecondMeetingNode(): Promise<void> {
  return besideLateNode(async (cluster) => {
    const { time } = cluster;
    const transfer = (node: string) => transact(cluster, node, [add('counter', -1), add('other', 1)]);
    let proposals = 0;
    cluster.passes = (from, _to, message) => {
      if (from === 'us-2' && isAccept(message)) proposals += 1;
      return true;
    };
    cluster.split('us-1', 'us-3');
    const late: Promise<unknown>[] = [];
    for (const endMs = time.nowMs + PHASE_MS; time.nowMs < endMs; await time.sleep(400)) {
      late.push(codeOf(transfer('us-3')));
      await Promise.all(['us-1', 'us-2'].map(transfer));
    }
    equal(proposals, 0, 'us-2 has interrupted the meeting node');
    cluster.heal();
    await Promise.all(late);
    await transfer('us-3');
  });
}

/** It misses the notices that keep the key hot. If the key cooled down there, it would make its writes itself. */
export function badlyLinkedNodeKeepsItsKeyHot(): Promise<void> {
  return besideLateNode(async (cluster) => {
    const { time } = cluster;
    let proposals = 0;
    cluster.passes = (from, to, message) => {
      if (from === 'us-3' && (isPrepare(message) || isAccept(message))) proposals += 1;
      return to !== 'us-3' || message.kind !== 'decided';
    };
    for (const endMs = time.nowMs + PHASE_MS; time.nowMs < endMs; await time.sleep(400))
      await Promise.all(['us-1', 'us-2', 'us-3'].map((node) => strongIncrement(cluster, node)));
    equal(proposals, 0, 'us-3 has interrupted the meeting node');
  });
}

/** It cannot tell that the meeting node is dead, and must not spend all of a write's time waiting for it. */
export function badlyLinkedNodeOutlivesMeetingNode(): Promise<void> {
  return besideLateNode(async (cluster) => {
    cluster.crash('us-1');
    await cluster.time.sleep(100);
    await strongIncrement(cluster, 'us-3');
  });
}

/** It has accepted a proposal, and then gets no more values. It must not try to finish that proposal until the others stop writing. */
export function badlyLinkedNodePutsOffUnfinishedProposal(): Promise<void> {
  return besideLateNode(async (cluster) => {
    const { time } = cluster;
    let [accepts, prepares] = [0, 0];
    cluster.passes = (from, to, message) => {
      if (from === 'us-3' && isPrepare(message)) prepares += 1;
      if (to !== 'us-3') return true;
      return isAccept(message) ? ++accepts === 1 : !isChosenNotice(message) && !isReadResult(message);
    };
    for (const endMs = time.nowMs + PHASE_MS; time.nowMs < endMs; await time.sleep(400))
      await Promise.all(['us-1', 'us-2'].map((node) => strongIncrement(cluster, node)));
    equal(prepares, 0, 'us-3 has interrupted the meeting node');
    equal(cluster.node('us-3').metrics().unsettled, 1);
    cluster.passes = (_from, to, message) => to !== 'us-3' || !isChosenNotice(message);
    await time.sleep(PHASE_MS);
    equal(cluster.node('us-3').metrics().unsettled, 0);
  });
}
