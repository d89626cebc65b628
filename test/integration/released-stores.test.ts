// @module-tag ci

import { itOpensStoresOf } from './released-stores.testing.ts';

itOpensStoresOf(['0.10.0']);
