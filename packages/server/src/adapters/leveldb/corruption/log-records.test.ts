import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { expect, it } from 'vitest';
import { temporaryDirectory } from '../../temporary-directory.testing.ts';
import { hasIntactRecordAfter, parseIntactChanges } from './log-records.ts';

it('reads changes across the blocks of a log, and tells a torn end from corruption before it', async () => {
  const level = new ClassicLevel(temporaryDirectory());
  // The first leaves too few bytes of its block for a header, and the second spans three blocks.
  const values = ['a'.repeat(32_740), 'b'.repeat(70_000), 'c'];
  for (const value of values) await level.put('k', value);
  await level.close();
  const bytes = readFileSync(
    join(level.location, readdirSync(level.location).find((name) => name.endsWith('.log')) ?? ''),
  );
  const read = (log: Buffer) => {
    const { changes, end } = parseIntactChanges(log);
    return {
      whole: changes.filter((change, at) => String(change).endsWith(values[at]!)).length,
      isCorrupt: hasIntactRecordAfter(log, end),
    };
  };
  expect(read(bytes)).toEqual({ whole: 3, isCorrupt: false });
  expect(read(bytes.subarray(0, -100))).toEqual({ whole: 1, isCorrupt: false });
  expect(read(bytes.fill(0, 40_000, 40_001))).toEqual({ whole: 1, isCorrupt: true });
});
