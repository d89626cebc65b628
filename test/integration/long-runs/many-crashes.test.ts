// @module-tag release/crashes

import { itSurvivesKills, itSurvivesPowerLosses } from './crashes.testing.ts';

itSurvivesKills(100);
itSurvivesPowerLosses(600);
