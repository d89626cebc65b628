// @module-tag release/upgrades

import { OLDER_RELEASES } from '../../released/releases.ts';
import { itOpensStoresOf } from '../released-stores.testing.ts';

itOpensStoresOf(OLDER_RELEASES);
