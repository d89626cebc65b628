import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import type { BenchReport } from '@meridian/server/cli/bench/report';
import { deviceBytesWritten } from '../device-bytes.ts';
import { type Figure, figure } from '../figure.ts';
import { peakMemory } from '../resident-memory.ts';
import { MERIDIAN, type Server, startNode } from '../servers.ts';
import type { Part, PartContext } from './part.ts';

const RECORD_BYTES = 1_000;
/**
 * Operations a second, which two slow cores sustain beside the compactions that follow the loading. At a rate that is too high, the
 * percentiles measure only the length of the run. A listing of workload E has 50 records on average.
 */
const RATES = { a: 500, b: 1_000, c: 1_000, e: 50 } as const;
const MEMORY_MIB_MAX = 700;

/** YCSB's workloads at fixed rates, each on a new node whose store is larger than its caches. */
export const ycsbPart: Part = async (context) => {
  const figures: Figure[] = [];
  for (const [workload, rate] of Object.entries(RATES)) {
    context.say(`workload ${workload.toUpperCase()} on ${context.options.ycsbKeys} records`);
    const node = await startNode(context.session);
    try {
      figures.push(...(await measure(context, node, workload, rate)));
    } finally {
      await node.stop();
    }
  }
  return figures;
};

async function measure(
  { session, options, say }: PartContext,
  node: Server,
  workload: string,
  rate: number,
): Promise<Figure[]> {
  const flags = { workload, rate, records: options.ycsbKeys, endpoint: node.url, duration: `${options.ycsbSeconds}s` };
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const writtenBefore = deviceBytesWritten(session.directory);
  const bench = session.start(MERIDIAN, ['bench', '--json', `--warm-up=${options.warmUpSeconds}s`, ...args], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let output = '';
  const { ownMiB } = await peakMemory(node.pid, async () => {
    [output] = await Promise.all([text(bench.stdout!), once(bench, 'close')]);
  });
  if (output === '') throw new Error(`meridian bench has ended with ${bench.exitCode}`);
  const { latencyMs, perSecond, failed } = JSON.parse(output) as BenchReport;
  if (failed > 0) throw new Error(`${failed} operations have failed: ${output}`);
  const line = (
    what: string,
    unit: Figure['unit'],
    measured: number,
    beside: Figure['beside'],
    target?: Figure['target'],
  ) =>
    figure({ part: 'ycsb', what: `${workload.toUpperCase()} at ${rate}/s: ${what}`, unit, measured, beside, target });
  const middle = { what: 'the median', value: latencyMs.p50! };
  const loaded = { what: 'the loaded records', value: (options.ycsbKeys * RECORD_BYTES) / 2 ** 20 };
  const written = writtenBefore === undefined ? undefined : deviceBytesWritten(session.directory)! - writtenBefore;
  if (written === undefined)
    say('the written bytes are left out, because the system does not count them for this disk');
  return [
    line('completed', 'requests/s', perSecond, { what: 'due', value: rate }, { atLeast: 0.99 }),
    line('99th percentile', 'ms', latencyMs.p99!, middle),
    line('99.9th percentile', 'ms', latencyMs.p999!, middle),
    line('peak memory', 'MiB', ownMiB, { what: 'wanted at most', value: MEMORY_MIB_MAX }, { atMost: 1 }),
    ...(written === undefined
      ? []
      : [line('written to the device, with the loading', 'MiB', written / 2 ** 20, loaded)]),
  ];
}
