// Converts a node's load and storage statistics to and from their form in peer messages.

import type { ReportedLoad, ReportedStorage } from '@meridian/core/protocol/calls/operations';
import type { ProcessLoad } from '../../ports/machine.ts';
import { type CacheUse, type NodeLoad, withHitRate } from '../service/status.ts';

/** Messages contain only integers, so the rate is sent per minute. */
export function encodeLoad(load: ProcessLoad | undefined, bytesFree: number | null | undefined): ReportedLoad {
  return {
    cpuPercent: rounded(load?.cpuPercent),
    memoryBytes: rounded(load?.memoryBytes),
    bytesFree: rounded(bytesFree),
    operationsPerMinute: rounded(load && 60 * load.operationsPerSecond),
  };
}

export function decodeLoad({
  cpuPercent,
  memoryBytes,
  bytesFree,
  operationsPerMinute: perMinute,
}: ReportedLoad): NodeLoad {
  const operationsPerSecond = perMinute === null ? null : Number((perMinute / 60).toFixed(2));
  return { cpuPercent, memoryBytes, bytesFree, operationsPerSecond };
}

export function decodeStorage(reported: ReportedStorage | undefined): {
  engine: string | null;
  cache: CacheUse | null;
} {
  return { engine: reported?.engine ?? null, cache: reported?.cache ? withHitRate(reported.cache) : null };
}

/** Rounds to a non-negative integer. Returns `null` for an unknown or unrepresentable value. */
function rounded(value: number | null | undefined): number | null {
  const whole = Math.max(0, Math.round(value ?? Number.NaN));
  return Number.isSafeInteger(whole) ? whole : null;
}
