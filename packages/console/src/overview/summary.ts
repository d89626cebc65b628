// Builds the overview's headline, which summarizes the cluster's health.

import type { Health, NodeStatus, RegionStatus } from '@meridian/client/api/types';
import { isWell, isWithoutStore } from '@meridian/client/reports/attention';
import { durationText } from '@meridian/client/reports/figures';
import { isRegionUnresponsive, isRelayed, type Link } from './links.ts';

export interface Summary {
  readonly tone: 'good' | 'warn' | 'bad';
  /** One sentence. */
  readonly text: string;
  /** A second line: how long changes have waited, or which node's view this is. */
  readonly detail: string;
}

/** A region counts as behind from this replication lag on, which distance alone cannot explain. */
const LAG_MS_MIN = 1_000;

/**
 * Summarizes the cluster's state as seen by `node`. If `hasWarnings` is set, the page lists warnings below the
 * summary, so the summary does not call the cluster healthy. It never calls a region up to date, because a node knows
 * only the lag of its own changes.
 */
export function summarizeCluster(
  regions: readonly RegionStatus[],
  links: readonly Link[],
  { node, region: here }: Pick<Health, 'node' | 'region'>,
  hasWarnings = false,
): Summary {
  const [slowestRegion] = regions.toSorted((one, other) => lagOf(other) - lagOf(one));
  const isBehind = slowestRegion !== undefined && lagOf(slowestRegion) >= LAG_MS_MIN;
  const detail = isBehind
    ? `Changes from ${here} have waited for ${durationText(lagOf(slowestRegion))} to reach ${slowestRegion.name}.`
    : `Seen from ${node} in ${here}.`;
  const outage = outageText(regions, links, here);
  if (outage) return { tone: 'bad', text: outage.text, detail: [outage.doubt, detail].join(' ').trim() };
  const down = regions.flatMap(({ nodes }) => nodes.filter(({ reachable }) => !reachable)).map(({ name }) => name);
  if (down.length > 0) return { tone: 'warn', text: notRespondingText(down), detail };
  const unwell = regions.flatMap(({ nodes }) => nodes.filter((one) => !isWell(one)));
  if (unwell.length > 0) return { tone: 'warn', text: problemText(unwell), detail };
  if (isBehind)
    return { tone: 'warn', text: `All regions are connected, but ${slowestRegion.name} is behind.`, detail };
  const saturated = links.find(({ isSaturated }) => isSaturated);
  if (saturated) {
    const [one, other] = saturated.ends;
    return { tone: 'warn', text: `The link between ${one.name} and ${other.name} is full, so changes wait.`, detail };
  }
  const relayed = links.filter(isRelayed);
  if (relayed.length > 0) return { tone: 'warn', text: relayText(relayed), detail };
  return { tone: 'good', text: healthyText(regions, hasWarnings), detail };
}

/**
 * Describes cut links and unresponsive regions, or returns `undefined` if there are none. From outside, a region that
 * is down looks the same as one that is partitioned from all others. `doubt` is a sentence that names both possible
 * causes. It is empty if all regions respond.
 */
function outageText(
  regions: readonly RegionStatus[],
  links: readonly Link[],
  here: string,
): { readonly text: string; readonly doubt: string } | undefined {
  // No traffic passes on either kind of link. `cut`: both regions are running. `silent`: one of them may be down.
  const cut = links.filter(({ state }) => state === 'cut');
  const ends = new Set(links.filter(({ state }) => state === 'silent').flatMap((link) => link.ends));
  const silent = regions
    .filter((region) => ends.has(region) && isRegionUnresponsive(region, regions))
    .map(({ name }) => name);
  if (silent.length === 0) return cut.length > 0 ? { text: cutText(cut, links), doubt: '' } : undefined;
  if (silent.length > 1 && silent.length === regions.length - 1)
    return {
      text: `${here} cannot reach any other region.`,
      doubt: `Either ${here} is cut off, or the others are down.`,
    };
  return {
    text: `${notRespondingText(silent)} ${cutText(cut, links)}`.trim(),
    doubt: `${listText(silent)} ${silent.length === 1 ? 'is' : 'are'} down, or cut off from all other regions.`,
  };
}

function relayText([first, ...more]: readonly Link[]): string {
  if (!first || more.length > 0) return `${more.length + 1} links are down. Other regions relay their traffic.`;
  return `The link between ${first.ends[0].name} and ${first.ends[1].name} is down. Traffic goes through ${first.via}.`;
}

function notRespondingText(names: readonly string[]): string {
  return `${listText(names)} ${names.length === 1 ? 'is' : 'are'} not responding.`;
}

function problemText(nodes: readonly NodeStatus[]): string {
  const stores = [...new Set(nodes.filter(isWithoutStore).map(({ store }) => store))];
  if (stores.length > 0) return `The ${stores.length === 1 ? 'store' : 'stores'} ${notRespondingText(stores)}`;
  return `${listText(nodes.map(({ name }) => name))} ${nodes.length === 1 ? 'has a problem' : 'have problems'}.`;
}

function healthyText({ length }: readonly RegionStatus[], hasWarnings: boolean): string {
  if (length === 1) return hasWarnings ? 'All nodes are responding.' : 'Healthy: all nodes are responding.';
  return `${hasWarnings ? '' : 'Healthy: '}${length} regions are connected.`;
}

function lagOf({ lagMs }: RegionStatus): number {
  return lagMs ?? 0;
}

/** Describes the `cut` links: first the regions whose links are all cut, then the other disconnected pairs. */
function cutText(cut: readonly Link[], links: readonly Link[]): string {
  const linksAt = (name: string, candidateLinks: readonly Link[]) =>
    candidateLinks.filter(({ ends }) => ends.some((end) => end.name === name));
  const names = [...new Set(cut.flatMap(({ ends }) => ends.map(({ name }) => name)))];
  const isIsolated = (name: string): boolean =>
    linksAt(name, links).length > 1 && linksAt(name, links).every(({ state }) => state === 'cut');
  const isolated = names.filter(isIsolated);
  // If all links are cut, no region is more isolated than the others.
  if (isolated.length === names.length && names.length > 2) return 'No region can reach another.';
  const pairs = cut.filter(({ ends }) => !ends.some(({ name }) => isolated.includes(name)));
  return [
    ...(isolated.length > 0
      ? [`${listText(isolated)} ${isolated.length === 1 ? 'is' : 'are'} cut off from all other regions.`]
      : []),
    ...(pairs.length > 0
      ? [
          `${listText(
            pairs.map(({ ends }) => `${ends[0].name} and ${ends[1].name}`),
            '; ',
          )} cannot reach each other.`,
        ]
      : []),
  ].join(' ');
}

const NAMES_MAX = 4;

/** Joins names as "a, b and c", and shortens a long list to "a, b, c, d and 3 more". */
export function listText(names: readonly string[], separator = ', '): string {
  if (names.length > NAMES_MAX)
    return `${names.slice(0, NAMES_MAX).join(separator)} and ${names.length - NAMES_MAX} more`;
  return names.length < 2 || separator !== ', '
    ? names.join(separator)
    : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;
}
