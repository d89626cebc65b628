// @module-tag release/bugs

import { itPassesRecordedRuns } from '../mutations/recorded-runs.testing.ts';

itPassesRecordedRuns('release');
