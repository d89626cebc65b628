import type { Receipt } from '@meridian/client/api/types';
import { durationText, plural } from '@meridian/client/reports/figures';
import type { ClientFlags } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { printLine, styles } from '../output/print.ts';
import { timelineLines } from './receipt-timeline.ts';

/** The width to use if stderr is not a terminal, or does not report its width. */
const DEFAULT_COLUMNS = 80;

/**
 * Prints a response's receipt to stderr, if there is one: on one line, or as a timeline with `--explain`. A receipt is
 * the node's report of how it served the request: the consistency level, the other nodes that it waited for (`hops`),
 * and the latency. With `--json`, the caller prints the receipt as part of the data instead.
 */
export async function printReceipt(
  receipt: Receipt | undefined,
  flags: ClientFlags,
  dependencies: Dependencies,
): Promise<void> {
  if (!receipt || flags.json) return;
  const { stderr } = dependencies;
  const style = styles(dependencies).err;
  const lines = flags.explain
    ? timelineLines(receipt, stderr.columns || DEFAULT_COLUMNS, style)
    : [style('dim', receiptLine(receipt))];
  await printLine(stderr, lines.join('\n'));
}

function receiptLine(receipt: Receipt): string {
  const { level, node, region, replicasAnswered, replicasAsked, hops, tookMs, stalenessMs } = receipt;
  const parts = [
    `${level} at ${node} in ${region}`,
    receipt.isByLease
      ? '0 rounds, read locally under a lease'
      : `${replicasAnswered} of ${plural(replicasAsked, 'replica')}`,
    durationText(tookMs),
    stalenessMs === null ? undefined : `at most ${durationText(stalenessMs)} stale`,
    hops.length > 0 ? `by ${hops.map((hop) => `${hop.node} ${durationText(hop.ms)}`).join(', ')}` : undefined,
  ];
  return parts.filter(Boolean).join(' · ');
}
