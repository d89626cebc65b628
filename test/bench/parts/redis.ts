import { once } from 'node:events';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { condaProgram } from '../../support/system-packages.ts';
import { type Figure, figure } from '../figure.ts';
import { freeBasePort } from '../ports.ts';
import { startNode } from '../servers.ts';
import type { Session } from '../session.ts';
import { interleave, median, spreadOf } from '../statistics.ts';
import { startValkey } from '../valkey.ts';
import { warmUp } from '../warm-up.ts';
import { KEYS } from '../workload.ts';
import type { Part } from './part.ts';

/** Writes come first, so that reads find their keys. */
const LOADS = [
  { command: 'set', depth: 1, requests: 40_000, atLeast: 0.65 },
  { command: 'set', depth: 16, requests: 100_000, atLeast: 0.5 },
  { command: 'get', depth: 1, requests: 100_000, atLeast: 1 },
  { command: 'get', depth: 16, requests: 400_000, atLeast: 0.4 },
] as const;
type Load = (typeof LOADS)[number];

/** Compares the Redis port with Valkey, which syncs each write to its disk too. */
export const redisPart: Part = async ({ session, options, say }) => {
  const program = condaProgram('valkey-server', 'valkey-server');
  const own = await freeBasePort(2);
  const other = own + 1;
  const valkey = await startValkey(session, other);
  const node = await startNode(session, undefined, ['--redis-listen', `127.0.0.1:${own}`]);
  try {
    const figures: Figure[] = [];
    for (const load of LOADS) {
      const what = `Redis ${load.command.toUpperCase()}, 50 connections, ${load.depth} at a time`;
      say(what);
      const rateAt = (port: number) => () => rateOf(session, join(dirname(program), 'valkey-benchmark'), port, load);
      const sides = { meridian: rateAt(own), beside: rateAt(other) };
      await warmUp({ options, say }, ...Object.values(sides));
      const { meridian, beside } = await interleave(options.rounds, sides);
      figures.push(
        figure({
          part: 'redis',
          what,
          unit: 'requests/s',
          measured: median(meridian),
          spread: spreadOf(meridian),
          beside: { what: 'Valkey', value: median(beside) },
          target: { atLeast: load.atLeast },
        }),
      );
    }
    return figures;
  } finally {
    await Promise.all([node.stop(), valkey.stop()]);
  }
};

function rateOf(session: Session, program: string, port: number, { command, depth, requests }: Load): Promise<number> {
  const args = ['-p', port, '-t', command, '-P', depth, '-n', requests, '-r', KEYS, '-d', 100, '--csv'];
  return benchmarkRate(session, program, args);
}

/** Runs `valkey-benchmark` with `--csv` among its arguments. */
export async function benchmarkRate(
  session: Session,
  program: string,
  args: readonly (string | number)[],
): Promise<number> {
  const child = session.start(program, args.map(String), { stdio: ['ignore', 'pipe', 'inherit'] });
  const [output, [code]] = await Promise.all([text(child.stdout as NodeJS.ReadableStream), once(child, 'close')]);
  const rate = /^"[A-Z][^"]*","([\d.]+)"/m.exec(output)?.[1];
  if (code !== 0 || rate === undefined) throw new Error(`valkey-benchmark failed: ${output}`);
  return Number(rate);
}
