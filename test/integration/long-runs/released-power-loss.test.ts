// @module-tag release/crashes

import { OLDER_RELEASES } from '../../released/releases.ts';
import { itLosesPowerOnStoresOf } from './released-power-loss.testing.ts';

itLosesPowerOnStoresOf(OLDER_RELEASES);
