// A node that stands still for seconds, again and again, and runs only for a moment in between.

import { ok } from 'node:assert';
import { codeOf, type TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import {
  add,
  inBank,
  msOf,
  transact,
  withDemoDelays,
} from '../../../packages/server/src/node/strong/transactions/transactions.testing.ts';

const NOTICED_MS = 10_000;
const JUDGED_MS = 15_000;

/** It was the meeting node of two hot keys, and its own clients go on. Neither they nor its clean-ups may hold up the other regions. */
export async function starvedNodeLeavesBusyKeysAlone(): Promise<void> {
  for (const pauseMs of [1_400, 2_600, 3_600])
    await inBank((cluster) => transferBesidePauses(cluster, pauseMs), {}, withDemoDelays);
}

async function transferBesidePauses(cluster: TestCluster, pauseMs: number): Promise<void> {
  const { simulated, time } = cluster;
  const transfer = (node: string) => transact(cluster, node, [add('a', -1), add('b', 1)]);
  const starved = cluster.member('us-1');
  const starve = async (): Promise<void> => {
    for (;;) {
      for (let sent = 0; sent < 4; sent++, await time.sleep(pauseMs / 40)) void codeOf(transfer('us-1'));
      simulated.pause(starved);
      await time.sleep(pauseMs);
      simulated.resume(starved);
    }
  };
  void time.sleep(5_100).then(starve);
  const times: Promise<number>[] = [];
  for (const fromMs = time.nowMs + 5_000 + NOTICED_MS; time.nowMs < fromMs + JUDGED_MS; await time.sleep(300)) {
    const ms = msOf(cluster, () => Promise.all(['eu-1', 'ap-1'].map(transfer))).catch(() => Number.POSITIVE_INFINITY);
    if (time.nowMs >= fromMs) times.push(ms);
  }
  const slowestMs = Math.max(...(await Promise.all(times)));
  ok(slowestMs < 1_200, `beside pauses of ${pauseMs} ms, a transfer has taken ${slowestMs} ms`);
}
