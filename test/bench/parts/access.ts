import { createHash } from 'node:crypto';
import type { Figure } from '../figure.ts';
import { startNode } from '../servers.ts';
import type { Part } from './part.ts';
import { fill, loadSides, rateFigure } from './throughput.ts';

const CONNECTIONS = 64;
const TARGET = { atLeast: 0.95 };
const TOKEN = `mrd_${'bench'.padEnd(43, '-')}`;
const ACCESS = {
  tokens: [{ name: 'bench', sha256: createHash('sha256').update(TOKEN).digest('hex'), roles: ['writer'] }],
  // For writing the first keys.
  anonymous: ['writer'],
};

/** Requests with a token, and with all that a real client sends, beside requests to a cluster without access control. */
export const accessPart: Part = async (context) => {
  const closed = await startNode(context.session, ACCESS);
  const open = await startNode(context.session);
  try {
    await fill(closed.url);
    await fill(open.url);
    const figures: Figure[] = [];
    for (const kind of ['get', 'put'] as const) {
      const what = `${kind.toUpperCase()} with a token, ${CONNECTIONS} connections`;
      context.say(what);
      const sides = await loadSides(context, {
        closed: { servers: [closed], kind, connections: CONNECTIONS, token: TOKEN },
        likeClient: { servers: [closed], kind, connections: CONNECTIONS, token: TOKEN, isLikeClient: true },
        open: { servers: [open], kind, connections: CONNECTIONS },
      });
      const beside = { what: 'an open cluster', results: sides.open };
      figures.push(
        rateFigure('access', what, sides.closed, beside, TARGET),
        rateFigure(
          'access',
          `${kind.toUpperCase()} with a token, a session and contexts`,
          sides.likeClient,
          beside,
          undefined,
        ),
      );
    }
    return figures;
  } finally {
    await Promise.all([closed.stop(), open.stop()]);
  }
};
