import { expect, it } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import { PLAIN } from '../fixtures.testing.ts';
import { type BenchSetup, buildBenchReport } from './report.ts';
import { reportLines } from './report-lines.ts';
import { BenchTally } from './tally.ts';

it('says what was measured, with the stats of each operation and all that went wrong', () => {
  const [warmUp, tally] = [new BenchTally(), Object.assign(new BenchTally(), { measuredMs: 2_000, notSent: 4 })];
  for (const kind of ['read', 'update', 'update'] as const)
    warmUp.add({ kind, failure: { code: 'TIMEOUT', detail: '' } }, 1);
  for (const ms of [0.5, 0.5, 0.5, 20]) tally.add({ kind: ms < 1 ? 'read' : 'update', failure: undefined }, ms);
  const setup = stub<BenchSetup>({
    workload: 'a',
    namespace: { mode: 'strong', localReads: ['us'] },
    consistency: 'eventual',
    maxStalenessMs: 50,
    records: 7,
    recordBytes: 10,
    writeAllFields: true,
    connections: 1,
    rate: 4,
  });
  const report = buildBenchReport(
    setup,
    [{ region: 'us', endpoints: [], warmUp, tally }],
    { busyShare: 0, stallMsMax: 0 },
    false,
  );
  const text = reportLines(report, PLAIN).join(' ').replaceAll(/ +/g, ' ');
  for (const part of [
    'A: 50% read, 50% update, zipfian records 7, each of 10 bytes; updates write all fields',
    'local reads us level eventual, at most 50 ms stale; writes are strong load 4 operations a second',
    'read 1.5 0.50 ms',
    'all 2 0.50 ms 20 ms',
    '0.5 ms 3 75.0%',
    '2 operations a second: 4 succeeded',
    'none failed, 4 were not sent.',
    'the warm-up had errors: 2 × TIMEOUT (update), 1 × TIMEOUT (read).',
  ])
    expect(text).toContain(part);
});
