// @module-tag release/models

import { expect, it } from 'vitest';
import { checkAll, FLAGS } from './node-status-laws.testing.ts';

it('the status of a node keeps its laws for every combination of flags', () => {
  expect(checkAll(FLAGS.length)).toBe(6 * 2 ** FLAGS.length + 6 * (1 + FLAGS.length));
});
