import { REGIONS, startDemo } from '../servers.ts';
import { fillBy, makeStrongNamespace } from '../workload.ts';
import type { Part } from './part.ts';
import { fill, loadSides, rateFigure } from './throughput.ts';

const CONNECTIONS = 64;
const COMPARED = [
  { what: 'GET', kind: 'quorum-get', beside: 'register-get', target: undefined },
  { what: 'PUT', kind: 'quorum-put', beside: 'register-put', target: { atLeast: 1.2 } },
] as const;

/** Compares level quorum with a strong namespace, in three regions without delays between them. */
export const quorumPart: Part = async (context) => {
  const demo = await startDemo(context.session, false);
  try {
    const url = demo.url[REGIONS[0]];
    const side = { servers: [{ url, pid: demo.pid(REGIONS[0]) }], connections: CONNECTIONS };
    await makeStrongNamespace(url);
    await fill(url);
    await fillBy(url, 'register-put', '');
    const figures = [];
    for (const { what, kind, beside, target } of COMPARED) {
      context.say(`quorum ${what} and strong ${what}`);
      for (const warmed of [kind, beside])
        await context.load.run({
          urls: [url],
          kind: warmed,
          connections: CONNECTIONS,
          seconds: context.options.warmUpSeconds,
        });
      const { quorum, strong } = await loadSides(context, {
        quorum: { ...side, kind },
        strong: { ...side, kind: beside },
      });
      const title = `quorum ${what}, ${CONNECTIONS} connections`;
      figures.push(rateFigure('quorum', title, quorum, { what: `strong ${what}`, results: strong }, target));
    }
    return figures;
  } finally {
    await demo.stop();
  }
};
