// @module-tag ci

import { NEWEST } from '../released/releases.ts';
import { itUpgradesFrom } from './upgrade.testing.ts';

// `long-runs/upgrade.test.ts` does this under load, with PostgreSQL, and goes back to the release afterwards.
itUpgradesFrom([NEWEST]);
