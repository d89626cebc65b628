import { describe, expect, it } from 'vitest';
import { WELL } from './node-status.testing.ts';
import { type NodeFacts, statusOf } from './node-status.ts';
import { checkAll } from './node-status-laws.testing.ts';

describe('the status of a node', () => {
  it('keeps its laws when up to three things happen at once', () => {
    expect(checkAll(3)).toBeGreaterThan(5_000);
  });

  it.each<[Partial<NodeFacts>, string[]]>([
    [{ store: 'stalled', lastWrite: 'no-room' }, ['stalled']],
    [{ store: 'unreachable', lastWrite: 'failed' }, ['no-database']],
    [{ lastWrite: 'no-room', isCutOff: true, isCatchingUp: true }, ['cut-off', 'disk-full']],
    [{ isBootstrapped: false, isBootstrapLate: true, isVerified: false }, ['verifying']],
    [{ isFenced: true, hasOpenLoss: true, isCutOff: true }, ['shut-out']],
    [{ hasCorruptFiles: true, lastWrite: 'failed', hasOpenLoss: true }, ['damaged', 'majority-lost']],
  ])('tells causes before their effects: %o', (facts, troubles) => {
    expect(statusOf({ ...WELL, ...facts }).troubles).toEqual(troubles);
  });
});
