// Formats `meridian wan status`: the emulated network links between regions, as the nodes report them. A link can be
// blocked in both directions (`split`) or in one (`oneWay`). A `cut` removes only the direct connection, so that a
// third region can still relay the traffic.

import type { WanStatus } from '@meridian/client/api/types';
import { durationText } from '@meridian/client/reports/figures';
import type { Style } from '../output/style.ts';
import { type Column, table } from '../output/table.ts';

/** The links as one node reports them. */
export interface NodeLinks {
  readonly node: string;
  readonly links: WanStatus;
}

/** A pair of regions, with the reports of the nodes at both ends. */
interface Link {
  readonly one: string;
  readonly other: string;
  readonly ends: readonly NodeLinks[];
}

const COLUMNS: readonly Column[] = [
  { title: '  LINK' },
  { title: 'RTT', align: 'right' },
  { title: 'LOSS', align: 'right' },
  { title: 'STATE' },
];

/** Formats each emulated link as one line. If the nodes at its two ends report different values, shows both. */
export function wanLines(reports: readonly NodeLinks[], nodeCount: number, style: Style): string[] {
  const links = linksOf(reports);
  const rows = links.map((link) => linkRow(link, style));
  const open = links.filter(
    (link) => nodesBlocking(link, 'there').length + nodesBlocking(link, 'back').length === 0 && !isDirectLinkCut(link),
  ).length;
  const summary =
    open === links.length
      ? style('green', links.length === 1 ? 'the link is open' : `all ${open} links are open`)
      : style('yellow', `${open} of ${links.length} links ${open === 1 ? 'is' : 'are'} open`);
  return [
    `${style('bold', 'Emulated links')} ${style('dim', `reported by ${reports.length} of ${nodeCount} nodes`)}`,
    '',
    ...table(COLUMNS, rows, style),
    '',
    links.length === 0 ? style('dim', 'no links: the cluster has one region') : summary,
  ];
}

function linksOf(reports: readonly NodeLinks[]): readonly Link[] {
  const regions = [...new Set(reports.flatMap(({ links }) => links.regions))];
  return regions.flatMap((one, at) =>
    regions.slice(at + 1).map((other) => ({
      one,
      other,
      ends: reports.filter(({ links }) => links.region === one || links.region === other),
    })),
  );
}

/** The nodes that block messages from `one` to `other`, or back. Either end alone can block them. */
function nodesBlocking({ one, other, ends }: Link, way: 'there' | 'back'): readonly string[] {
  const [from, to] = way === 'there' ? [one, other] : [other, one];
  return ends
    .filter(
      ({ links }) =>
        links.split.some((pair) => pair.includes(from) && pair.includes(to)) ||
        links.oneWay.some(([start, end]) => start === from && end === to),
    )
    .map(({ node }) => node);
}

/** Whether the direct link is cut. Traffic may still be relayed around it. */
function isDirectLinkCut({ one, other, ends }: Link): boolean {
  return ends.some(({ links }) => links.cut?.some((pair) => pair.includes(one) && pair.includes(other)));
}

function limitText(link: Link): string {
  const { one, other } = link;
  const limits = values(link, ({ mbit }) => mbit?.[`${one}|${other}`] ?? mbit?.[`${other}|${one}`] ?? 0);
  return limits.some((mbit) => mbit > 0) ? `, ${limits.map((mbit) => mbit || '∞').join(' / ')} Mbit/s` : '';
}

function linkRow(link: Link, style: Style): string[] {
  const there = nodesBlocking(link, 'there');
  const back = nodesBlocking(link, 'back');
  const isOpen = there.length + back.length === 0;
  const isSplit = there.length > 0 && back.length > 0;
  const dot =
    isOpen && !isDirectLinkCut(link) ? style('green', '●') : isSplit ? style('red', '○') : style('yellow', '◐');
  const arrow = isOpen ? '↔' : isSplit ? style('red', '╳') : style('yellow', back.length > 0 ? '→' : '←');
  const openState = isDirectLinkCut(link) ? style('yellow', 'direct link cut') : 'open';
  const state = isOpen ? openState : style(isSplit ? 'red' : 'yellow', isSplit ? 'split' : 'one way');
  const losses = values(link, ({ loss }) => loss);
  const lossText = losses.map(percentText).join(' / ');
  return [
    `${dot} ${link.one} ${arrow} ${link.other}`,
    values(link, (links) => rttMs(links, link))
      .map(durationText)
      .join(' / '),
    losses.some((loss) => loss > 0) ? style('yellow', lossText) : lossText,
    state + blockedByText(link, new Set([...there, ...back]), style) + limitText(link),
  ];
}

/** Names the nodes that block the link, unless all of them do. Nodes disagree if a command did not reach them all. */
function blockedByText({ ends }: Link, blockers: ReadonlySet<string>, style: Style): string {
  if (blockers.size === 0 || blockers.size === ends.length) return '';
  return style('dim', ` at ${[...blockers].join(', ')} only`);
}

function rttMs({ rtt }: WanStatus, { one, other }: Link): number {
  return rtt[`${one}|${other}`] ?? rtt[`${other}|${one}`] ?? 0;
}

/** The distinct values that the link's ends report: a single value if they agree. */
function values({ ends }: Link, of: (links: WanStatus) => number): readonly number[] {
  return [...new Set(ends.map(({ links }) => of(links)))];
}

function percentText(share: number): string {
  return `${Number((share * 100).toFixed(2))}%`;
}
