import { describe, it } from 'vitest';
import { itKeepsItsInvariants } from '../seeds.testing.ts';
import { SCENES } from './scenes.ts';
import { WATCH_SEEDS } from './seeds.ts';

describe('watchers that move in a simulated cluster under faults', () => {
  itKeepsItsInvariants(WATCH_SEEDS + 1, WATCH_SEEDS + 2);
  // A watcher joins while a tombstone is removed, which is then written again.
  itKeepsItsInvariants(WATCH_SEEDS + 458_821, WATCH_SEEDS + 458_821);
  for (const play of SCENES) it(`keeps them in the scene ${play.name}`, play);
});
