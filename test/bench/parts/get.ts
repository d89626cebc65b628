import type { Part } from './part.ts';
import { loadSides, rateFigure, withBareRoute } from './throughput.ts';

const CONNECTIONS = 64;
const TARGET = { atLeast: 1.3 };

export const getPart: Part = (context) =>
  withBareRoute(context, async (node, bare) => {
    context.say(`GET at ${CONNECTIONS} connections`);
    const { meridian, raw, route } = await loadSides(context, {
      meridian: { servers: [node], kind: 'get', connections: CONNECTIONS },
      raw: { servers: [node], kind: 'raw-get', connections: CONNECTIONS },
      route: { servers: [bare], kind: 'get', connections: CONNECTIONS },
    });
    const beside = { what: 'bare GET route', results: route };
    return [
      rateFigure('get', `GET, ${CONNECTIONS} connections`, meridian, beside, TARGET),
      rateFigure('get', 'GET ?raw', raw, { what: 'GET', results: meridian }, { atLeast: 1 }),
    ];
  });
