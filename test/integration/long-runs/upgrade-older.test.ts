// @module-tag release/upgrades

import { NEWEST, PEERS } from '../../released/releases.ts';
import { itUpgradesAndRollsBack } from './upgrade.testing.ts';

itUpgradesAndRollsBack(PEERS.filter((release) => release !== NEWEST));
