import { it } from 'vitest';
import * as scenarios from '../../../../../test/simulation/scenarios/lost-rows.ts';

// These scenarios are cheap and guard against data loss, so they also run with the quick tests.
for (const [name, play] of Object.entries(scenarios)) it(name, () => play());
