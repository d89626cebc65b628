// @module-tag ci

import { NEWEST } from '../released/releases.ts';
import { itOpensStoresOf } from './released-stores.testing.ts';

itOpensStoresOf([NEWEST]);
