// @module-tag release/storage

import { RELEASES } from '../../released/releases.ts';
import { itSurvivesKills, itSurvivesPowerLosses, itSurvivesPowerLossesInTakeOver } from '../crashes.testing.ts';

itSurvivesKills(100);
itSurvivesPowerLosses(600, 2);
for (const release of RELEASES) itSurvivesPowerLossesInTakeOver(release, 40, 2);
