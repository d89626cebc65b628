import type { Figure } from '../figure.ts';
import { startGarage } from '../garage.ts';
import { REGIONS, startDemo } from '../servers.ts';
import type { Part } from './part.ts';
import { fill, loadSides, rateFigure } from './throughput.ts';

const connections = 64;
const COMPARED = [
  { method: 'GET', kind: 'quorum-get', atLeast: 2 },
  { method: 'PUT', kind: 'quorum-put', atLeast: 18 },
] as const;

/** Compares level quorum with Garage's K2V, in three regions without delays between them. The CPU time is that of all nodes. */
export const quorumPart: Part = async (context) => {
  const { session, say } = context;
  say('writing the keys of both');
  const garage = await startGarage(session);
  const demo = await startDemo(session, false);
  try {
    const nodes = REGIONS.map((region) => ({ url: demo.url[region], pid: demo.pid(region) }));
    const url = demo.url[REGIONS[0]];
    await fill(url);
    const figures: Figure[] = [];
    for (const { method, kind, atLeast } of COMPARED) {
      const what = `quorum ${method}, ${connections} connections`;
      say(what);
      const requests = await garage.requests(method);
      const { own, others } = await loadSides(context, {
        own: { servers: nodes.slice(0, 1), behind: nodes.slice(1), kind, connections },
        others: { servers: garage.nodes.slice(0, 1), behind: garage.nodes.slice(1), kind, connections, requests },
      });
      figures.push(rateFigure('quorum', what, own, { what: 'Garage K2V', results: others }, { atLeast }));
    }
    return figures;
  } finally {
    await Promise.all([demo.stop(), garage.stop()]);
  }
};
