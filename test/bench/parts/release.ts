import { RELEASES } from '../../released/releases.ts';
import { type Figure, figure } from '../figure.ts';
import { type Server, startNode } from '../servers.ts';
import { fillBy, type LoadKind, makeStrongNamespace } from '../workload.ts';
import type { Part, PartContext } from './part.ts';
import { fill, loadSides, processorTimeOf } from './throughput.ts';

const NOW = 'now';
const CONNECTIONS = 64;
const TARGET = { atMost: 1 };
/** Reads come first, so that no work of earlier writes is left. */
const KINDS: readonly (readonly [string, LoadKind])[] = [
  ['GET', 'get'],
  ['PUT', 'put'],
  ['strong PUT', 'register-put'],
];

/** Compares the processor time of a request with that of each release, so that new features do not make it grow unnoticed. */
export const releasePart: Part = async (context) => {
  const nodes = new Map<string, Server>();
  try {
    nodes.set(NOW, await startNode(context.session));
    for (const release of RELEASES) nodes.set(release, await startNode(context.session, undefined, [], release));
    context.say('writing the keys of this version and of the releases');
    for (const { url } of nodes.values()) {
      await fill(url);
      await makeStrongNamespace(url);
      await fillBy(url, 'register-put', '');
    }
    const figures: Figure[] = [];
    for (const [what, kind] of KINDS) figures.push(...(await figuresOf(context, what, kind, nodes)));
    return figures;
  } finally {
    await Promise.all([...nodes.values()].map((node) => node.stop()));
  }
};

async function figuresOf(
  context: PartContext,
  what: string,
  kind: LoadKind,
  nodes: ReadonlyMap<string, Server>,
): Promise<readonly Figure[]> {
  context.say(`${what} beside the releases`);
  const shape = { kind, connections: CONNECTIONS };
  for (const { url } of nodes.values())
    await context.load.run({ ...shape, urls: [url], seconds: context.options.warmUpSeconds });
  const sides = Object.fromEntries([...nodes].map(([name, node]) => [name, { ...shape, servers: [node] }]));
  const results = await loadSides(context, sides);
  const own = processorTimeOf(results[NOW] ?? []);
  return RELEASES.map((release) => {
    const others = processorTimeOf(results[release] ?? []);
    return figure({
      part: 'release',
      what: `${what}, mean processor time per request`,
      unit: 'µs',
      measured: own.mean,
      beside: { what: release, value: others.mean },
      target: TARGET,
      note: `${own.range} in single rounds, ${others.range} for ${release}`,
    });
  });
}
