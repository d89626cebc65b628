// A sale of tickets from one strong key, through the real client. Nothing fails, and the key is only busy.

import { deepStrictEqual, ok } from 'node:assert';
import { MeridianClient, MeridianRequestError } from '@meridian/client';
import { optionsOf, THREE_REGIONS } from '@meridian/server/node/cluster.testing';
import { Trace } from '../cluster/trace.ts';
import { ClientNetwork, endpointOf } from '../http/client-network.ts';
import { onServedCluster } from '../http/served-cluster.ts';
import { SeededRandom } from '../ports/seeded-random.ts';

const [STOCK, BUYERS, SERVERS] = [800, 1_300, 12];
const BUYERS_APART_MS = 0.4;
const ROUND_TRIP_MS = 90;
/** Most buyers wait for more than a third of it, and the last ones for more than two thirds. */
const TIMEOUT_MS = 3_000;

function endOf(error: unknown): string {
  if (!(error instanceof MeridianRequestError)) return String(error);
  return error.code === 'CONDITION_FAILED' ? 'soldOut' : error.code;
}

/** Invariant 29. */
export function eachBuyerOfARushGetsAResult(): Promise<void> {
  return onServedCluster(THREE_REGIONS, async (cluster, frontEnd) => {
    const { simulated, time } = cluster;
    const { members } = simulated;
    simulated.network.delayMs = (from, to) => (from === to ? 0 : ROUND_TRIP_MS / 2);
    await cluster.node('us-1').service.namespaces.put('shop', { mode: 'strong' }, optionsOf());
    await cluster.settle();
    const network = new ClientNetwork(simulated, frontEnd, new SeededRandom(1), new Trace(0));
    const servers = Array.from({ length: SERVERS }, (_none, at) => {
      const fetch = network.fetchFrom(members[at % members.length]!);
      return new MeridianClient({
        endpoints: members.map(endpointOf),
        namespace: 'shop',
        timeoutMs: TIMEOUT_MS,
        fetch,
      });
    });
    for (const db of servers) await db.put('tickets', STOCK);

    await time.sleep(130);
    const requestsBefore = network.log.length;
    const ends: Record<string, number> = {};
    const buy = async (_none: unknown, at: number): Promise<void> => {
      await time.sleep(at * BUYERS_APART_MS);
      const end = await servers[at % SERVERS]!.increment('tickets', -1, { min: 0 }).then(() => 'sold', endOf);
      ends[end] = (ends[end] ?? 0) + 1;
    };
    await Promise.all(Array.from({ length: BUYERS }, buy));
    deepStrictEqual(ends, { sold: STOCK, soldOut: BUYERS - STOCK });
    const writes = network.log.slice(requestsBefore).filter((line) => !line.includes(' GET '));
    // A client sends copies until its node has completed its first write of the key.
    ok(writes.length < 1.05 * BUYERS, `${writes.length - BUYERS} copies have made the queue longer`);
    deepStrictEqual((await servers[0]!.get('tickets'))?.value, 0);
  });
}
