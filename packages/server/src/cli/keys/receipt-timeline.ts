// Draws the timeline that `--explain` prints from a receipt: a node's report of how it served a request. In a receipt,
// a hop is one response from another node, and a round is a set of requests to other nodes that were sent in parallel.

import type { Hop, Receipt } from '@meridian/client/api/types';
import { durationText, plural } from '@meridian/client/reports/figures';
import { printable } from '../output/printable.ts';
import type { Style } from '../output/style.ts';
import { pad, widthOf } from '../output/table.ts';

const GAP = '  ';
/**
 * A bar needs this many columns to show differences, so a narrow terminal truncates the names instead. With both
 * minimum widths, a line fits into 40 columns.
 */
const BAR_COLUMNS_MIN = 8;
const BAR_COLUMNS_MAX = 60;
const NAME_COLUMNS_MIN = 5;

/** The width of each part of a line in columns, without the gaps. */
interface Widths {
  readonly round: number;
  readonly node: number;
  readonly region: number;
  readonly bar: number;
  readonly ms: number;
}

/**
 * Draws a receipt as a timeline: one line per response from another node, with a bar from the request
 * to the response. All bars have the same scale. Lines are sorted by round.
 */
export function timelineLines(receipt: Receipt, columns: number, style: Style): string[] {
  const { level, node, region, tookMs } = receipt;
  const heading = style('dim', printable(`${level} at ${node} in ${region}`));
  const hops = receipt.hops.toSorted((left, right) => left.round - right.round || endOf(left) - endOf(right));
  const summary = joinWrapped(summaryOf(receipt), columns);
  if (hops.length === 0) return [heading, 'no other node was waited for', ...summary];
  const scaleMs = Math.max(tookMs, ...hops.map(endOf));
  const widths = widthsFor(hops, columns);
  const lines = hops.map((hop, at) => hopLine(hop, hop.round !== hops[at - 1]?.round, scaleMs, widths, style));
  return [heading, ...lines, ...summary];
}

function endOf({ atMs, ms }: Hop): number {
  return atMs + ms;
}

/** If the terminal is too narrow, shortens the longest names first. */
function widthsFor(hops: readonly Hop[], columns: number): Widths {
  const widest = (text: (hop: Hop) => string) => Math.max(...hops.map((hop) => widthOf(text(hop))));
  const round = widest(roundText);
  const ms = widest((hop) => durationText(hop.ms));
  const availableColumns = columns - round - ms - 4 * GAP.length;
  let node = widest((hop) => hop.node);
  let region = widest((hop) => hop.region);
  while (node + region + BAR_COLUMNS_MIN > availableColumns && Math.max(node, region) > NAME_COLUMNS_MIN) {
    if (node >= region) node -= 1;
    else region -= 1;
  }
  const bar = Math.min(BAR_COLUMNS_MAX, Math.max(BAR_COLUMNS_MIN, availableColumns - node - region));
  return { round, node, region, bar, ms };
}

function hopLine(hop: Hop, isFirstOfRound: boolean, scaleMs: number, widths: Widths, style: Style): string {
  const cells = [
    style('dim', pad(isFirstOfRound ? roundText(hop) : '', widths.round)),
    pad(truncate(printable(hop.node), widths.node), widths.node),
    style('dim', pad(truncate(printable(hop.region), widths.region), widths.region)),
    pad(style('cyan', barOf(hop, scaleMs, widths.bar)), widths.bar),
    pad(durationText(hop.ms), widths.ms, 'right'),
  ];
  return cells.join(GAP);
}

function roundText({ round }: Hop): string {
  return `round ${round}`;
}

function truncate(name: string, width: number): string {
  return name.length <= width ? name : `${name.slice(0, width - 1)}…`;
}

/** The bar is at least one column wide, and ends within the scale. */
function barOf(hop: Hop, scaleMs: number, columns: number): string {
  const perMs = scaleMs > 0 ? columns / scaleMs : 0;
  const from = Math.min(columns - 1, Math.round(hop.atMs * perMs));
  const to = Math.min(columns, Math.max(from + 1, Math.round(endOf(hop) * perMs)));
  return ' '.repeat(from) + '━'.repeat(to - from);
}

function summaryOf(receipt: Receipt): readonly string[] {
  const { rounds, replicasAnswered, replicasAsked, tookMs, stalenessMs } = receipt;
  const isStale = stalenessMs !== null && stalenessMs > 0;
  return [
    plural(rounds, 'round') + (receipt.isByLease ? ', read locally under a lease' : forwardedText(receipt)),
    `${replicasAnswered} of ${plural(replicasAsked, 'replica')} responded`,
    `${durationText(tookMs)} in total`,
    ...(isStale ? [`at most ${durationText(stalenessMs)} stale`] : []),
  ];
}

/** Joins the parts on one line, or on several if they do not fit. */
function joinWrapped(parts: readonly string[], columns: number): string[] {
  const lines: string[] = [];
  for (const part of parts) {
    const longer = lines.length > 0 ? `${lines.at(-1)} · ${part}` : part;
    if (lines.length > 0 && longer.length <= columns) lines[lines.length - 1] = longer;
    else lines.push(part);
  }
  return lines;
}

/**
 * For a forwarded request, says how many rounds ran at the node that served it. A node without a replica of the key
 * forwards the request. The receipt then counts the serving node's rounds, but has no hops for them.
 */
function forwardedText({ rounds, hops, node }: Receipt): string {
  const roundsWithHops = Math.max(0, ...hops.map((hop) => hop.round));
  const isForwarded = rounds > roundsWithHops && hops.some((hop) => hop.node === node);
  return isForwarded ? `, ${rounds - roundsWithHops} of them at ${printable(node)}` : '';
}
