// Links that lose packets. TCP repeats each a round trip later, and all that follows on its connection waits for it.

import { ok } from 'node:assert';
import { messageBytes } from '@meridian/core/protocol/message-bytes';
import { STREAM_LIMITS } from '@meridian/server/node/runtime/limits';
import { onCluster, optionsOf, type TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { createLocks, LOCKS } from './staging.testing.ts';

const RTT_MS = 200;
const PACING_MS = 30;
const PACKET_BYTES = 1_448;

function losePackets({ simulated: { network } }: TestCluster, loss: number): void {
  const random = new SeededRandom(1);
  const leavesAtMs = network.wires.leavesAtMs.bind(network.wires);
  network.wires.leavesAtMs = (from, to, message) => {
    let repeats = 0;
    for (let left = messageBytes(message); left > 0; left -= PACKET_BYTES)
      for (let lost = 1; random.chance(loss); lost++) repeats = Math.max(repeats, lost);
    return leavesAtMs(from, to, message) + repeats * RTT_MS;
  };
}

/** As with BBR: a burst of bulk data waits in the sender's kernel instead of the router, and each part a little even on a free link. */
function paceBulkData({ time, simulated: { network } }: TestCluster): void {
  const leavesAtMs = network.wires.leavesAtMs.bind(network.wires);
  network.wires.leavesAtMs = (from, to, message) =>
    network.inBulkLane.has(message) ? leavesAtMs(from, to, message) + PACING_MS : time.nowMs;
}

/** An import gets most of the link, and a small strong write beside it takes about its round trip. */
function importOverLossyLink({ mbit, loss, isPaced }: { mbit: number; loss: number; isPaced: boolean }): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    const { time, simulated } = cluster;
    await createLocks(cluster);
    if (isPaced) paceBulkData(cluster);
    losePackets(cluster, loss);
    // The link needs a quarter of a second for each.
    const value = { body: new SeededRandom(1).bytes(mbit * 125 * 250), contentType: 'application/octet-stream' };
    for (let at = 0; at < 80; at++)
      await cluster.node('us-1').service.keyValues.put('default', `part-${at}`, value, undefined, optionsOf());
    await time.sleep(8_000);
    const [before, beganAtMs] = [simulated.network.wires.bytes, time.nowMs];
    let locks = 0;
    while (time.nowMs < beganAtMs + 10_000) await cluster.put('us-1', `lock-${locks++}`, 'mine', LOCKS);
    const tookMs = time.nowMs - beganAtMs;
    const carried = (simulated.network.wires.bytes - before) / 125 / tookMs;
    ok(carried > 0.7 * mbit, `the import gets ${carried} of ${mbit} Mbit/s`);
    ok(tookMs / locks < 2 * RTT_MS, `a strong write takes ${tookMs / locks} ms`);
  };
  return onCluster({ us: 1, eu: 1 }, play, ({ simulated }) => {
    simulated.streamLimits = STREAM_LIMITS;
    simulated.linkLimits = { bulkBytesPerSecondMax: Number.POSITIVE_INFINITY };
    simulated.network.wires.mbit = mbit;
    simulated.network.delayMs = () => RTT_MS / 2;
  });
}

export async function importFillsLossyLink(): Promise<void> {
  for (const mbit of [10, 20]) await importOverLossyLink({ mbit, loss: 0.01, isPaced: true });
}

export const importFillsPacedLink = () => importOverLossyLink({ mbit: 5, loss: 0, isPaced: true });
export const importOverThinLossyLinkHoldsUpNobody = () => importOverLossyLink({ mbit: 2, loss: 0.01, isPaced: false });
