import type { ConflictRule } from '../../cluster/placement/namespace.ts';
import { NO_PACKING } from '../codec/compressed-value.testing.ts';
import type { Showing } from './shown-key.ts';

/** How a namespace shows records whose values are not packed. */
export function showingAt(conflict: ConflictRule, nowMs: number): Showing {
  return { nowMs, isLww: conflict === 'lww', unpack: NO_PACKING.unpack };
}
