import { describe } from 'vitest';
import { itKeepsItsInvariants } from './seeds.testing.ts';
import { WORKLOADS } from './workloads/table.ts';

describe('a simulated cluster under faults', () => {
  // `workloads/mixed/mixed.test.ts` runs the mixed workload.
  for (const name of Object.keys(WORKLOADS).filter((one) => one !== 'mixed')) itKeepsItsInvariants(name, 1, 1);
  itKeepsItsInvariants('cluster', 1, 10);
});
