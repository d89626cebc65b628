// @module-tag ci

import { NEWEST } from '../../released/releases.ts';
import { itUpgradesAndRollsBack } from './upgrade.testing.ts';

itUpgradesAndRollsBack([NEWEST]);
