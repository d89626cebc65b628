import { measureFdatasyncMs } from '../fdatasync.ts';
import { type Figure, figure } from '../figure.ts';
import type { Server } from '../servers.ts';
import { interleave, median } from '../statistics.ts';
import { warmUp } from '../warm-up.ts';
import { KEYS } from '../workload.ts';
import type { Part, PartContext } from './part.ts';
import { loadSides, rateFigure, withBareRoute } from './throughput.ts';

const TARGETS: readonly (readonly [number, number])[] = [
  [64, 0.6],
  [256, 0.7],
];
/** How long a write may take beyond one fdatasync. The target was 0.6 ms on a disk whose fdatasync takes 0.19 ms. */
const OVERHEAD_MS_MAX = 0.6 - 0.19;
const LATENCY_TARGET = { atMost: 1 };

export const putPart: Part = (context) =>
  withBareRoute(context, async (node, bare) => {
    const figures: Figure[] = [];
    for (const [connections, atLeast] of TARGETS) {
      figures.push(...(await putFigures(context, node, bare, connections, atLeast)));
    }
    return [...figures, await latencyFigure(context, node)];
  });

async function putFigures(
  context: PartContext,
  node: Server,
  bare: Server,
  connections: number,
  atLeast: number,
): Promise<readonly Figure[]> {
  context.say(`durable PUT at ${connections} connections`);
  const { meridian, get, put } = await loadSides(context, {
    meridian: { servers: [node], kind: 'put', connections },
    get: { servers: [bare], kind: 'get', connections },
    put: { servers: [bare], kind: 'put', connections },
  });
  const what = `PUT, ${connections} connections, ${KEYS.toLocaleString('en')} keys`;
  return [
    rateFigure('put', what, meridian, { what: 'bare GET route', results: get }, { atLeast }),
    rateFigure('put', what, meridian, { what: 'bare PUT route', results: put }, undefined),
  ];
}

async function latencyFigure({ session, options, load, say }: PartContext, node: Server): Promise<Figure> {
  say('durable PUT at one connection');
  const side = { urls: [node.url], kind: 'put', connections: 1 } as const;
  await warmUp(
    { options, say },
    async () => (await load.run({ ...side, seconds: options.loadSeconds })).requestsPerSecond,
  );
  const { puts, syncs } = await interleave(options.rounds, {
    puts: async () => (await load.run({ ...side, seconds: options.loadSeconds })).medianMs,
    syncs: async () => measureFdatasyncMs(session.directory),
  });
  return figure({
    part: 'put',
    what: 'PUT, one connection, median',
    unit: 'ms',
    measured: median(puts),
    beside: {
      what: `${OVERHEAD_MS_MAX.toFixed(2)} ms plus one fdatasync on the same disk`,
      value: OVERHEAD_MS_MAX + median(syncs),
    },
    target: LATENCY_TARGET,
  });
}
