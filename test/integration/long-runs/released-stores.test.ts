// @module-tag release/upgrades

import { NEWEST, RELEASES } from '../../released/releases.ts';
import { itOpensStoresOf } from '../released-stores.testing.ts';

itOpensStoresOf(RELEASES.filter((release) => release !== NEWEST));
