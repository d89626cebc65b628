// Formats the output of `meridian status`: a table of regions and nodes, followed by warnings and summaries.

import type {
  BackupStatus,
  Dispute,
  Health,
  NodeStatus,
  RegionStatus,
  RingAnswer,
  Standing,
} from '@meridian/client/api/types';
import {
  accessLines,
  attentionLines,
  type ClusterStatus,
  isWell,
  isWithoutStore,
  knownLagMs,
  problemsOf,
} from '@meridian/client/reports/attention';
import { bytesText, coordinatesText, countText, durationText } from '@meridian/client/reports/figures';
import { findMeasuredRegion } from '../../config/measured-regions.ts';
import { sampleKeysText } from '../output/sample-keys.ts';
import type { Style } from '../output/style.ts';
import { type Column, table } from '../output/table.ts';
import { jobLines } from './job-lines.ts';
import { storageLines } from './storage-lines.ts';

const REGION_COLUMNS: readonly Column[] = [
  { title: '  REGION' },
  { title: 'PLACE' },
  { title: 'NODES', align: 'right' },
  { title: 'RTT', align: 'right' },
  { title: 'LAG', align: 'right' },
  { title: 'KEYS', align: 'right' },
  { title: 'BYTES', align: 'right' },
];

/** The whole report. The table fits into 80 columns unless names are very long. */
export function statusLines(
  { health, regions, backups, disputes = [] }: ClusterStatus,
  endpoint: string,
  flags: { nodes?: boolean; links?: boolean; jobs?: boolean },
  style: Style,
): string[] {
  const nowMs = Date.now();
  const rows = regions.flatMap((region) => [
    regionRow(region, health.region, style),
    ...(flags.nodes || region.nodes.length > 1 ? region.nodes.map((node) => nodeRow(node, health.node, style)) : []),
  ]);
  return [
    `${style('bold', 'Meridian')} ${style('dim', `seen from ${health.node} in ${health.region} · ${endpoint}`)}`,
    '',
    ...table(REGION_COLUMNS, rows, style),
    '',
    ...(flags.links ? [...linkLines(health, style), ''] : []),
    ...storageLines(regions.flatMap(({ nodes }) => nodes)).map((line) => style('dim', line)),
    ...jobLines(health, flags.jobs === true, style),
    ...attentionLines({ health, regions }, nowMs, style),
    ...disputes.flatMap(disputeLines),
    ...(backups ? clusterBackupLines(backups, nowMs, style) : ownBackupLines(health, style)),
    ...leaseLines(health, style),
    ...accessLines(health, style),
    ...namespaceLines(health, style),
    `${regionsText(regions, style)}${style('dim', ` · ${health.node} ${health.status}, up ${durationText(health.uptimeSeconds * 1_000)}, version ${health.version}`)}`,
  ];
}

const LINK_COLUMNS: readonly Column[] = [
  { title: '  TO' },
  { title: 'NOW', align: 'right' },
  { title: 'IN MEMORY', align: 'right' },
  { title: 'SENT SINCE THE START' },
];
const KINDS_SHOWN = 2;

/** The node's outbound traffic per peer, with the largest traffic categories. */
function linkLines({ peers, node }: Health, style: Style): string[] {
  const rows = peers.flatMap(({ node: peer, reachable, link }) => {
    const kinds = Object.entries(link.sentBytes).filter(([, bytes]) => bytes > 0);
    const largest = kinds.sort(([, one], [, other]) => other - one).slice(0, KINDS_SHOWN);
    // A healthy link is not congested (`fullForMs`), relayed (`via`) or failing.
    const isHealthy = link.fullForMs === 0 && link.via === null && !link.isFailing;
    return [
      [
        `${!reachable ? style('red', '○') : isHealthy ? style('green', '●') : style('yellow', '◐')} ${peer}`,
        `${bytesText(link.bytesPerSecond)}/s`,
        bytesText(link.queuedBytes),
        largest.map(([kind, bytes]) => `${kind} ${bytesText(bytes)}`).join(', '),
      ],
    ];
  });
  return rows.length === 0 ? [style('dim', `${node} reports no links`)] : table(LINK_COLUMNS, rows, style);
}

/**
 * For each strong namespace with local reads, the regions that hold a read lease. "At home" means that each key is read
 * locally in the region that last wrote it.
 */
function leaseLines({ localReads }: Health, style: Style): string[] {
  return localReads.map(({ name, isAtHome, regions }) =>
    style(
      'dim',
      `local reads of ${name}${isAtHome ? ' (in the region that last wrote each key)' : ''}: ${regions.length === 0 ? 'no region has a read lease' : `read leases in ${regions.join(', ')}`}`,
    ),
  );
}

/**
 * One line per backup target, with the age of its least recently backed-up store. Failing backups are reported by
 * `attentionLines` instead. `missing` lists the unreachable stores, and `lacking` the namespaces for which too few
 * stores are known to have a backup. A time of 0 means unknown.
 */
function clusterBackupLines(
  { stores, missing, targets: targetSummaries }: BackupStatus,
  nowMs: number,
  style: Style,
): string[] {
  const targets = new Set(stores.flatMap(({ target }) => target ?? []));
  const names = [...new Set(stores.map(({ store }) => store))];
  return [...targets].map((target) => {
    const backedUpAtMs = names.map(
      (name) => stores.find((one) => one.store === name && one.target === target)?.completeAtMs ?? 0,
    );
    const unknown = [...missing, ...names.filter((_name, at) => backedUpAtMs[at] === 0)];
    // Only targets from the cluster file have a summary. For others, the time is known if every store reported one.
    const { restorableAtMs, lacking = [] } = targetSummaries.find((one) => one.target === target) ?? {};
    const atMs = restorableAtMs ?? (unknown.length > 0 ? 0 : Math.min(...backedUpAtMs));
    const affected = lacking.length > 0 ? ` (this affects ${lacking.join(', ')})` : '';
    if (atMs === 0)
      return style(
        'yellow',
        `the time of the last backup to ${target} is unknown for ${unknown.join(', ')}${affected}`,
      );
    const which = unknown.length > 0 ? `all stores but ${unknown.join(', ')}` : 'all stores';
    return style('dim', `${which} were backed up ${durationText(Math.max(0, nowMs - atMs))} ago to ${target}`);
  });
}

/** The backup age of the node's own store. */
function ownBackupLines({ backups, node }: Health, style: Style): string[] {
  return backups.flatMap(({ target, ageSeconds }) =>
    ageSeconds === null
      ? []
      : [style('dim', `${node} was backed up ${durationText(ageSeconds * 1_000)} ago to ${target}`)],
  );
}

function regionsText(regions: readonly RegionStatus[], style: Style): string {
  const up = regions.filter((region) => region.reachable).length;
  if (up < regions.length) return style('yellow', `${up} of ${regions.length} regions respond`);
  return style('green', regions.length === 1 ? 'the region responds' : `all ${up} regions respond`);
}

const NAMESPACES_SHOWN = 3;

/** The size of the largest namespaces in the node's store, if there are several. */
function namespaceLines({ namespaces, node }: Health, style: Style): string[] {
  const used = namespaces.filter(({ keys }) => keys !== null && keys > 0);
  if (used.length < 2) return [];
  const texts = used
    .slice(0, NAMESPACES_SHOWN)
    .map(({ name, keys, bytes }) => `${name} ${countText(keys)} (${bytesText(bytes)})`);
  return [
    style('dim', `keys in the store of ${node}: ${texts.join(', ')}${used.length > texts.length ? ', ...' : ''}`),
  ];
}

function regionRow(region: RegionStatus, here: string, style: Style): string[] {
  const up = region.nodes.filter((node) => node.reachable).length;
  const dot = region.nodes.every(isWell) ? style('green', '●') : up > 0 ? style('yellow', '◐') : style('red', '○');
  return [
    `${dot} ${region.reachable ? style('bold', region.name) : region.name}`,
    findMeasuredRegion(region.name)?.city ?? coordinatesText(region.latitude, region.longitude),
    `${up}/${region.nodes.length}`,
    ...statCells(region, region.name === here, style),
  ];
}

function nodeRow(node: NodeStatus, here: string, style: Style): string[] {
  const dot =
    problemsOf(node).length > 0 ? style('yellow', '◐') : node.reachable ? style('green', '●') : style('red', '○');
  const place = node.version ? `${node.http} · ${node.version}` : node.http;
  return [`    ${dot} ${node.name}`, style('dim', place), '', ...statCells(node, node.name === here, style)];
}

/** The RTT, LAG, KEYS and BYTES cells of a region or a node. `isHere` marks the one that reported the status. */
function statCells(stats: Standing, isHere: boolean, style: Style): string[] {
  const dimIfDown = (text: string) => (stats.reachable ? text : style('dim', text));
  const rtt = isHere ? style('dim', 'here') : stats.reachable ? durationText(stats.rttMs) : style('red', 'down');
  const keys = isWithoutStore(stats) ? style('red', 'no store') : dimIfDown(countText(stats.keys));
  return [rtt, lagText(knownLagMs(stats), isHere, style), keys, dimIfDown(bytesText(stats.bytes))];
}

/** Lag from this value up is highlighted, because the distance between regions cannot explain it. */
const HIGHLIGHTED_LAG_MS_MIN = 1_000;

function lagText(lagMs: number | null, isHere: boolean, style: Style): string {
  if (isHere && !lagMs) return style('dim', '–');
  const text = durationText(lagMs);
  return lagMs !== null && lagMs >= HIGHLIGHTED_LAG_MS_MIN ? style('yellow', text) : text;
}

/** Formats `meridian status --ring`: the replicas of a key, nearest first. */
export function ringLines(ring: RingAnswer, style: Style): string[] {
  const rows = ring.preferenceList.flatMap((replica, at) => {
    // Split the reason across lines, because it is wider than many terminals.
    const [first = '', ...more] = replica.why.split(/[;,] /);
    const mark = replica.reachable ? style('green', '●') : style('red', '○');
    return [
      [String(at + 1), `${mark} ${replica.region}`, replica.store, style('dim', first)],
      ...more.map((part) => ['', '', '', style('dim', part)]),
    ];
  });
  const columns = [{ title: '#' }, { title: '  REGION' }, { title: 'STORE' }, { title: 'WHY' }];
  return [
    `${style('bold', ring.key)} ${style('dim', `in namespace ${ring.namespace} · partition ${ring.partition}`)}`,
    '',
    ...table(columns, rows, style),
  ];
}

function disputeLines({ store, missingAt, samples }: Dispute): string[] {
  return samples.length === 0 ? [] : [`${store} has keys that ${missingAt} lacks, such as ${sampleKeysText(samples)}`];
}
