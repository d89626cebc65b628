import { describe } from 'vitest';
import { itKeepsItsInvariants } from './seeds.testing.ts';
import { WORKLOADS } from './workloads/table.ts';

describe('each workload of the simulator', () => {
  // The mixed one has a test of its own.
  for (const [at, name] of Object.keys(WORKLOADS).entries())
    if (name !== 'mixed') itKeepsItsInvariants(`${name}+plain`, at + 1, at + 1);
});
