// @module-tag release/bugs

import { halfOfMutations, itFindsMutations } from '../mutations/finding.testing.ts';

itFindsMutations(halfOfMutations(1));
