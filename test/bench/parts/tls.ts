import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { Authority } from '../../support/certificates.ts';
import type { Figure } from '../figure.ts';
import { startNode } from '../servers.ts';
import type { Part } from './part.ts';
import { fill, loadSides, rateFigure } from './throughput.ts';

const CONNECTIONS = 64;

/** Requests over TLS, beside requests without it to the same port of the same node. Connections stay open. */
export const tlsPart: Part = async (context) => {
  const directory = join(context.session.directory, 'certificates');
  mkdirSync(directory);
  const { certificate, key } = new Authority(directory).issue('node', 'IP:127.0.0.1');
  const files = ['--tls-certificate-file', certificate, '--tls-key-file', key];
  const plain = await startNode(context.session, undefined, [...files, '--http-tls', 'accept']);
  const secure = { ...plain, url: plain.url.replace('http:', 'https:') };
  try {
    await fill(plain.url);
    const figures: Figure[] = [];
    for (const kind of ['get', 'put'] as const) {
      const what = `${kind.toUpperCase()} over TLS, ${CONNECTIONS} connections`;
      context.say(what);
      const sides = await loadSides(context, {
        secure: { servers: [secure], kind, connections: CONNECTIONS },
        plain: { servers: [plain], kind, connections: CONNECTIONS },
      });
      figures.push(
        rateFigure('tls', what, sides.secure, { what: 'the same without TLS', results: sides.plain }, undefined),
      );
    }
    return figures;
  } finally {
    await plain.stop();
  }
};
