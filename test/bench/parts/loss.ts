import { once } from 'node:events';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { type Figure, figure } from '../figure.ts';
import type { Carried, LinkShape } from '../packets/link.ts';
import type { Session } from '../session.ts';
import type { Part } from './part.ts';

const LINK = { rttMs: 200, mbit: 50, congestion: 'bbr' } as const;
const LOSSES = [0, 0.001, 0.01];
const SHARE_MIN = 0.7;

/** Compares what nodes get out of a link that loses packets with what one plain TCP connection does. */
export const lossPart: Part = async ({ session, say }) => {
  const figures: Figure[] = [];
  for (const loss of LOSSES) {
    const link = `${LINK.rttMs} ms with ${100 * loss}% loss`;
    say(`a link of ${link}`);
    const { plain, catchUp, strong } = await carriedBy(session, { ...LINK, loss });
    const beside = { what: 'one TCP connection', value: plain };
    const common = { part: 'loss', unit: 'Mbit/s', beside, target: { atLeast: SHARE_MIN } } as const;
    figures.push(
      figure({ ...common, what: `catch-up over ${link}`, measured: catchUp }),
      figure({ ...common, what: `strong values of 100 kB over ${link}`, measured: strong }),
    );
  }
  return figures;
};

async function carriedBy(session: Session, shape: LinkShape): Promise<Carried> {
  const program = [process.execPath, join(import.meta.dirname, '..', 'packets', 'main.ts'), JSON.stringify(shape)];
  const child = session.start('unshare', ['--net', ...program], { stdio: ['ignore', 'pipe', 'inherit'] });
  const [output, [code]] = await Promise.all([text(child.stdout as Readable), once(child, 'close')]);
  if (code !== 0) throw new Error('The link was not measured. This part needs root on Linux, BBR, cc and ip.');
  return JSON.parse(output) as Carried;
}
