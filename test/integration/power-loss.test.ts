// @module-tag ci

import { LAST_WITH_LMDB } from '../released/releases.ts';
import { itSurvivesPowerLosses, itSurvivesPowerLossesInTakeOver } from './crashes.testing.ts';

itSurvivesPowerLosses(40, 1);
itSurvivesPowerLossesInTakeOver(LAST_WITH_LMDB, 12, 1);
