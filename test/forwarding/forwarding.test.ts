// The node that a request reaches must not change its result.
//
// Two simulated clusters begin alike, and play the same seeded cases through HTTP and the Redis protocol. One gets each
// request at the first replica of its key, and the other at another node. After each step, the responses and the
// namespace's contents must agree, no two nodes may have disconnected, and none may have logged an error. After each
// case, the copies on all replicas are compared. `coverage.test.ts` checks that the cases leave nothing out.
//
// `PROPERTY_SEED` chooses other cases, and `CASE=7` plays only one of them.

import { randomInt } from 'node:crypto';
import { expect, it } from 'vitest';
import { type Case, drawCases } from './cases.ts';
import { compare } from './compare.ts';
import { Twin } from './twin.ts';

const { PROPERTY_SEED = '1', CASE } = process.env;
const seed = PROPERTY_SEED === 'random' ? randomInt(2 ** 31) : Number(PROPERTY_SEED);

async function expectNoDifferences(cases: readonly Case[]): Promise<void> {
  const twins = await Promise.all([Twin.open(false), Twin.open(true)]);
  const reports: string[] = [];
  for (const [number, played] of cases.entries()) {
    const report = CASE === undefined || Number(CASE) === number ? await compare(twins, played) : undefined;
    if (report) reports.push(`PROPERTY_SEED=${seed} CASE=${number}\n${report}`);
  }
  if (reports.length > 0) expect.fail(reports.join('\n\n'));
  if (CASE === undefined) expect(twins[1].forwardedCount).toBeGreaterThan(2 * twins[0].forwardedCount);
}

it('gives a request the same result at every node', () => expectNoDifferences(drawCases(seed, 3, false)));

it('does so in many more cases, also with the largest requests', { tags: 'ci' }, () =>
  expectNoDifferences(drawCases(seed, 50, true)),
);
