// @module-tag release/crashes

import { NEWEST, RELEASES } from '../../released/releases.ts';
import { itLosesPowerOnStoresOf } from './released-power-loss.testing.ts';

itLosesPowerOnStoresOf(RELEASES.filter((release) => release !== NEWEST));
