import { describe } from 'vitest';
import { itKeepsItsInvariants } from './seeds.testing.ts';

describe('a simulated cluster whose workloads and faults the seed draws', () => {
  itKeepsItsInvariants('cluster', 2, 10);
});
