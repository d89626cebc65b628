import { describe } from 'vitest';
import { itFindsMutations } from '../mutations/finding.testing.ts';

describe('the simulator finds the mutation', () => itFindsMutations(0));
