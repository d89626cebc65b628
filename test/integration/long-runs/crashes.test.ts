// @module-tag ci

import { NEWEST } from '../../released/releases.ts';
import { itSurvivesKills, itSurvivesPowerLosses } from './crashes.testing.ts';
import { itLosesPowerOnStoresOf } from './released-power-loss.testing.ts';

// many-crashes.test.ts has five times as many, and released-power-loss.test.ts has the older releases.
itSurvivesKills(20);
itSurvivesPowerLosses(120);
itLosesPowerOnStoresOf([NEWEST]);
