// @module-tag ci

import { CI_PEERS } from '../../released/releases.ts';
import { itUpgradesAndRollsBack } from './upgrade.testing.ts';

itUpgradesAndRollsBack(CI_PEERS);
