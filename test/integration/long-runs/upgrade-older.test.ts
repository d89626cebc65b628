// @module-tag release/recovery

import { CI_PEERS, PEERS } from '../../released/releases.ts';
import { itUpgradesAndRollsBack } from './upgrade.testing.ts';

itUpgradesAndRollsBack(PEERS.filter((release) => !CI_PEERS.includes(release)));
