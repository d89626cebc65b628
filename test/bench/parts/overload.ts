import { HTTP_LIMITS } from '@meridian/server/http/limits';
import { figure } from '../figure.ts';
import { type OpenLoadResult, runOpenLoad } from '../open-loop.ts';
import { startNode } from '../servers.ts';
import { interleave, median } from '../statistics.ts';
import { warmUp } from '../warm-up.ts';
import type { Part } from './part.ts';
import { fill } from './throughput.ts';

const KIND = 'put';
/** With so many, the node can serve as many requests as it ever can. */
const BUSY_CONNECTIONS = 64;
const CONNECTIONS = 1_000;
const NORMAL_SHARE = 0.8;
const OVERLOAD_SHARE = 3;

/** How long the requests take that a node accepts when it gets three times as many as it can serve. */
export const overloadPart: Part = async ({ session, options, load, say }) => {
  const node = await startNode(session, undefined, ['--queue-ms-max', `${HTTP_LIMITS.queueMsMax}`]);
  try {
    await fill(node.url);
    say(`PUT at ${OVERLOAD_SHARE} times the load that a node can carry`);
    const busy = { urls: [node.url], kind: KIND, connections: BUSY_CONNECTIONS } as const;
    const busyRate = async () => (await load.run({ ...busy, seconds: options.loadSeconds })).requestsPerSecond;
    await warmUp({ options, say }, busyRate);
    const requestsPerSecond = await busyRate();
    const run = (share: number) => (): Promise<OpenLoadResult> =>
      runOpenLoad(session, {
        url: node.url,
        kind: KIND,
        connections: CONNECTIONS,
        perSecond: requestsPerSecond * share,
        seconds: options.loadSeconds,
      });
    const { normal, overloaded } = await interleave(options.rounds, {
      normal: run(NORMAL_SHARE),
      overloaded: run(OVERLOAD_SHARE),
    });
    const p99Of = (results: readonly OpenLoadResult[]): number => median(results.map(({ p99Ms }) => p99Ms));
    const accepted = median(overloaded.map(({ acceptedPerSecond }) => acceptedPerSecond)) / requestsPerSecond;
    return [
      figure({
        part: 'overload',
        what: `PUT at ${OVERLOAD_SHARE} times the load that a node can carry, p99 of the accepted ones`,
        unit: 'ms',
        measured: p99Of(overloaded),
        beside: { what: `at ${NORMAL_SHARE} times that load`, value: p99Of(normal) },
        target: { atMost: 5 },
        note: `accepted ${accepted.toFixed(2)} times that load`,
      }),
    ];
  } finally {
    await node.stop();
  }
};
