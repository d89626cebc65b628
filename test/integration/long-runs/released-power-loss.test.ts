// @module-tag release/storage

import { RELEASES } from '../../released/releases.ts';
import { CI_RELEASES, itLosesPowerOnStoresOf } from './released-power-loss.testing.ts';

itLosesPowerOnStoresOf(RELEASES.filter((release) => !CI_RELEASES.includes(release)));
