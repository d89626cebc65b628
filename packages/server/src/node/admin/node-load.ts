import type { ToldLoad } from '@meridian/core/protocol/extra-fields';
import type { ProcessLoad } from '../../ports/machine.ts';
import type { NodeLoad } from '../service/status.ts';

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

function rounded(figure: number | null | undefined): number | null {
  const whole = Math.max(0, Math.round(figure ?? Number.NaN));
  return Number.isSafeInteger(whole) ? whole : null;
}
