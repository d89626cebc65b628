import { describe } from 'vitest';
import { itKeepsItsInvariants } from '../seeds.testing.ts';
import { WATCH_SEEDS } from './seeds.ts';

describe('watchers that move in a simulated cluster under faults', () => {
  itKeepsItsInvariants(WATCH_SEEDS + 1, WATCH_SEEDS + 5);
});
