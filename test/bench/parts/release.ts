import { FIRST } from '../../released/releases.ts';
import { type Figure, figure } from '../figure.ts';
import { type Server, startNode } from '../servers.ts';
import { median } from '../statistics.ts';
import { fillBy, type LoadKind, makeStrongNamespace } from '../workload.ts';
import type { Part, PartContext } from './part.ts';
import { fill, loadSides, type SideResult } from './throughput.ts';

const CONNECTIONS = 64;
const TARGET = { atMost: 1 };
/** Reads come first, so that no work of earlier writes is left. */
const KINDS: readonly (readonly [string, LoadKind])[] = [
  ['GET', 'get'],
  ['PUT', 'put'],
  ['strong PUT', 'register-put'],
];

/** Compares the processor time of a request with that of the first release, so that new features do not make it grow unnoticed. */
export const releasePart: Part = async (context) => {
  const now = await startNode(context.session);
  const first = await startNode(context.session, undefined, [], FIRST);
  try {
    context.say('writing the keys of both');
    for (const { url } of [now, first]) {
      await fill(url);
      await makeStrongNamespace(url);
      await fillBy(url, 'register-put', '');
    }
    const figures: Figure[] = [];
    for (const [what, kind] of KINDS) figures.push(await timeBeside(context, what, kind, now, first));
    return figures;
  } finally {
    await Promise.all([now.stop(), first.stop()]);
  }
};

async function timeBeside(
  context: PartContext,
  what: string,
  kind: LoadKind,
  now: Server,
  first: Server,
): Promise<Figure> {
  context.say(`${what} beside ${FIRST}`);
  const shape = { kind, connections: CONNECTIONS };
  for (const { url } of [now, first])
    await context.load.run({ ...shape, urls: [url], seconds: context.options.warmUpSeconds });
  const sides = await loadSides(context, { now: { ...shape, servers: [now] }, first: { ...shape, servers: [first] } });
  const [own, others] = [microsOf(sides.now), microsOf(sides.first)];
  return figure({
    part: 'release',
    what: `${what}, processor time per request`,
    unit: 'µs',
    measured: median(own),
    beside: { what: FIRST, value: median(others) },
    target: TARGET,
    note: `${rangeOf(own)} in single rounds, ${rangeOf(others)} for ${FIRST}`,
  });
}

function microsOf(results: readonly SideResult[]): readonly number[] {
  return results.map(({ cpuMicrosPerRequest }) => {
    if (cpuMicrosPerRequest === undefined) throw new Error('This system does not report processor time.');
    return cpuMicrosPerRequest;
  });
}

function rangeOf(micros: readonly number[]): string {
  return `${Math.min(...micros).toFixed(0)} to ${Math.max(...micros).toFixed(0)} µs`;
}
