// Computes the changes to the demo's emulated WAN for clicks on the map. Faults apply to pairs of regions. A `cut`
// takes down only their direct link, so a third region may relay. A `split` is a network partition: nothing passes.
// `everywhere` applies a change at all nodes.

import type { WanChange, WanStatus } from '@meridian/client/api/types';

type Faults = Pick<WanStatus, 'regions' | 'split' | 'cut'>;
type Pair = readonly [string, string];

/** Whether the demo has partitioned a region from all others. */
export function isIsolated(region: string, { regions, split }: Faults): boolean {
  return regions.every((other) => other === region || split.some((pair) => isSamePair(pair, [region, other])));
}

/** Cuts a direct link like `meridian wan cut`, or heals it if it is cut or partitioned. */
export function changeToToggleLink(link: Pair, { split, cut = [] }: Faults): WanChange {
  const isOther = (pair: Pair): boolean => !isSamePair(pair, link);
  if ([...split, ...cut].every(isOther)) return { cut: [link], everywhere: true };
  return healedExcept(split.filter(isOther), cut.filter(isOther));
}

/**
 * Isolates a region like `meridian wan split`, or reconnects it to the regions that are not isolated themselves. If
 * all regions are isolated, it is reconnected to all of them.
 */
export function changeToToggleRegion(region: string, faults: Faults): WanChange {
  const others = faults.regions.filter((other) => other !== region);
  if (!isIsolated(region, faults)) return { split: others.map((other) => [region, other]), everywhere: true };
  const connected = others.filter((other) => !isIsolated(other, faults));
  const regionsToReconnect = connected.length > 0 ? connected : others;
  const isFaultKept = (pair: Pair): boolean => !regionsToReconnect.some((other) => isSamePair(pair, [region, other]));
  return healedExcept(faults.split.filter(isFaultKept), (faults.cut ?? []).filter(isFaultKept));
}

/** Healing undoes all partitions and cuts, so those that should remain are reapplied. */
function healedExcept(split: readonly Pair[], cut: readonly Pair[]): WanChange {
  return { heal: true, everywhere: true, ...(split.length > 0 ? { split } : {}), ...(cut.length > 0 ? { cut } : {}) };
}

function isSamePair(one: Pair, other: Pair): boolean {
  return one.every((region) => other.includes(region));
}
