import type { ConflictRule } from '../../cluster/placement/namespace.ts';
import { NO_COMPRESSION } from '../values/compressed-value.testing.ts';
import type { ViewOptions } from './key-view.ts';

/** How a namespace shows records whose values are not compressed. */
export function showingAt(conflict: ConflictRule, nowMs: number): ViewOptions {
  return { nowMs, isLww: conflict === 'lww', decompress: NO_COMPRESSION.decompress };
}
