import type { ToldLoad, ToldStorage } from '@meridian/core/protocol/extra-fields';
import type { ProcessLoad } from '../../ports/machine.ts';
import { type CacheUse, cacheUseOf, type NodeLoad } from '../service/status.ts';

/** Messages have only whole numbers, so the rate is sent per minute. */
export function tellLoad(load: ProcessLoad | undefined, bytesFree: number | null | undefined): ToldLoad {
  return [
    rounded(load?.cpuPercent),
    rounded(load?.memoryBytes),
    rounded(bytesFree),
    rounded(load && 60 * load.operationsPerSecond),
  ];
}

export function readLoad([cpuPercent, memoryBytes, bytesFree, perMinute]: ToldLoad): NodeLoad {
  const operationsPerSecond = perMinute === null ? null : Number((perMinute / 60).toFixed(2));
  return { cpuPercent, memoryBytes, bytesFree, operationsPerSecond };
}

export function tellStorage(engine: string, load: ProcessLoad | undefined): ToldStorage {
  return [engine, load?.cache ? [load.cache.reads, load.cache.hits] : null];
}

export function readStorage(told: ToldStorage | undefined): { engine: string | null; cache: CacheUse | null } {
  if (!told) return { engine: null, cache: null };
  const [engine, cache] = told;
  if (!cache) return { engine, cache };
  const [reads, hits] = cache;
  return { engine, cache: cacheUseOf({ reads, hits }) };
}

function rounded(figure: number | null | undefined): number | null {
  const whole = Math.max(0, Math.round(figure ?? Number.NaN));
  return Number.isSafeInteger(whole) ? whole : null;
}
