import type { BackupStatus, Health, NodeStatus, RegionStatus, Standing } from '../types.ts';
import { bytesText, countText, durationText } from './figures.ts';
import { healthChangeText } from './layout-change.ts';

/** Colours a line that needs attention. */
type Style = (look: 'red' | 'yellow', text: string) => string;

export interface ClusterStatus {
  readonly health: Health;
  readonly regions: readonly RegionStatus[];
  readonly backups?: BackupStatus;
}

/** What needs attention, a sentence for each. The console shows them too. */
export function attentionLines({ health, regions }: ClusterStatus, nowMs: number, style: Style): string[] {
  return [
    ...problemLines({ health, regions }, style),
    ...splitLines(regions, style),
    ...linkLines(regions, style),
    ...upgradeLines(health, style),
    ...layoutLines(health, style),
    ...removalLines({ health, regions }, nowMs, style),
    ...quotaLines(health, style),
    ...precautionLines(health, nowMs, style),
  ];
}

function problemLines({ health, regions }: ClusterStatus, style: Style): string[] {
  const nodes = regions.flatMap((region) => region.nodes);
  // A node that is not in the layout is in no region either.
  const lines = nodes.some(({ name }) => name === health.node)
    ? []
    : (health.problems ?? []).map((problem) => `${health.node}: ${problem}`);
  return [...lines, ...nodes.flatMap((node) => problemsOf(node).map((problem) => `${node.name}: ${problem}`))].map(
    (line) => style('red', line),
  );
}

/** Two regions may have lost each other while the node that was asked reaches both. */
function splitLines(regions: readonly RegionStatus[], style: Style): string[] {
  const answering = regions.filter(({ reachable }) => reachable);
  const misses = ({ nodes }: RegionStatus, other: RegionStatus): boolean =>
    nodes.every(
      ({ reachable, unreachable }) => !reachable || other.nodes.every(({ store }) => unreachable?.includes(store)),
    );
  return answering.flatMap((one, at) =>
    answering
      .slice(at + 1)
      .filter((other) => misses(one, other) && misses(other, one))
      .map((other) => style('red', `${one.name} and ${other.name} cannot reach each other`)),
  );
}

/** An import may fill a link for a while. The alert MeridianLinkFull waits as long. */
const FULL_LINK_SECONDS_MAX = 15 * 60;

/** Both ends report a detour, and only the sender a full link. Nodes of 0.4.0 report neither. */
function linkLines(regions: readonly RegionStatus[], style: Style): string[] {
  const regionOf = new Map(regions.flatMap(({ name, nodes }) => nodes.map((node) => [node.name, name])));
  const detours = new Map<string, string>();
  const fullSeconds = new Map<string, number>();
  for (const { name, troubledLinks } of regions.flatMap(({ nodes }) => nodes))
    for (const { to, via, fullForSeconds } of troubledLinks ?? []) {
      if (via !== null) detours.set([name, to].sort().join(' and '), via);
      const regionsDiffer = regionOf.get(name) !== regionOf.get(to);
      const way = [name, to].map((node) => (regionsDiffer && regionOf.get(node)) || node).join(' to ');
      if (fullForSeconds > 0) fullSeconds.set(way, Math.max(fullForSeconds, fullSeconds.get(way) ?? 0));
    }
  return [
    ...[...detours].map(([pair, via]) =>
      style('red', `the link between ${pair} is down, and ${via} carries its traffic`),
    ),
    ...[...fullSeconds].map(([way, seconds]) =>
      style(
        seconds >= FULL_LINK_SECONDS_MAX ? 'red' : 'yellow',
        `the link from ${way} has been full for ${durationText(seconds * 1_000)}`,
      ),
    ),
  ];
}

function upgradeLines({ upgrade, version }: Health, style: Style): string[] {
  if (!upgrade || upgrade.isFinished) return [];
  const text =
    upgrade.waitingFor.length > 0
      ? `upgrade to ${version}: ${upgrade.waitingFor.join(', ')} cannot be reached or runs an earlier version`
      : `all nodes run ${version}; finish the upgrade with "meridian upgrade finish", or go back`;
  return [style('yellow', text)];
}

function layoutLines(health: Health, style: Style): string[] {
  if (!health.layout) return [];
  const { differingNodes, retired } = health.layout;
  const change = healthChangeText(health);
  return [
    ...(change ? [style('yellow', `the layout is changing, ${change}`)] : []),
    ...(differingNodes.length > 0
      ? [style('red', `the cluster file of ${differingNodes.join(', ')} has other stores than the agreed layout`)]
      : []),
    ...(retired.length > 0 ? [style('yellow', `retired: ${retired.join(', ')}`)] : []),
  ];
}

/** Every deleted key waits for some seconds. */
const WAIT_WORTH_A_LINE_MS = 120_000;

function removalLines({ health, regions }: ClusterStatus, nowMs: number, style: Style): string[] {
  const { removal, node } = health;
  const isReachable = (store: string) =>
    regions.some(({ nodes }) => nodes.some((one) => one.store === store && one.reachable));
  const waiting = removal?.waitingFor.filter(({ sinceMs }) => nowMs - sinceMs >= WAIT_WORTH_A_LINE_MS) ?? [];
  return waiting.map(({ store, keys, bytes, sinceMs }) => {
    const advice = isReachable(store) ? '' : `; if it is lost: meridian layout retire ${store}`;
    const what = `${countText(keys)} deleted or expired keys (${bytesText(bytes)})`;
    const text = `${node} keeps ${what} until ${store} has seen them, for ${durationText(nowMs - sinceMs)}${advice}`;
    return style('yellow', text);
  });
}

function quotaLines({ nearQuota }: Health, style: Style): string[] {
  return nearQuota.map(({ name, bytes, quotaBytes }) => {
    const percent = Math.floor((100 * bytes) / quotaBytes);
    const text = `the namespace ${name} uses ${percent}% of its quota (${bytesText(bytes)} of ${bytesText(quotaBytes)})`;
    return style(percent >= 100 ? 'red' : 'yellow', text);
  });
}

function precautionLines(
  { node, hasUnencryptedLinks, endingTokens = [] }: Health,
  nowMs: number,
  style: Style,
): string[] {
  const links = `${node} may send data to other nodes unencrypted: start all with --peer-tls require`;
  return [
    ...(hasUnencryptedLinks ? [links] : []),
    ...endingTokens.map(
      ({ name, expiresAtMs }) => `the token ${name} ends in ${durationText(Math.max(0, expiresAtMs - nowMs))}`,
    ),
  ].map((line) => style('yellow', line));
}

export function accessLines({ access }: Health, style: Style): string[] {
  if (access === 'open') return [style('yellow', 'no access control: whoever reaches a node may do everything')];
  if (access === 'log') return [style('yellow', 'access control only logs what it would refuse')];
  return [];
}

/**
 * The lag to show. A lag of 0 only says that no change of this node waits. That does not make a node up to date if it cannot be reached, so
 * its lag is unknown then.
 */
export function knownLagMs({ reachable, lagMs }: Standing): number | null {
  return !reachable && lagMs === 0 ? null : lagMs;
}

/** A node reports no key count if its store does not answer, for example because its database is down. */
export function isWithoutStore({ reachable, keys }: Standing): boolean {
  return reachable && keys === null;
}

export function isWell(node: NodeStatus): boolean {
  return node.reachable && problemsOf(node).length === 0;
}

/** Nodes before 0.3.0 report only that their store does not answer. */
export function problemsOf(node: NodeStatus): readonly string[] {
  if (node.problems?.length) return node.problems;
  return isWithoutStore(node) ? ['its store does not answer'] : [];
}
