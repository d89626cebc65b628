// Keeps the nodes that share a PostgreSQL store on the same primary. PostgreSQL starts a new *timeline* whenever a
// standby is promoted, so nodes report their timeline to each other, and *follow* (switch to) a newer one.
// A promotion can also be a mistake. Suppose that a standby is promoted to timeline 2 and then disappears, while the
// old primary still runs on timeline 1. Each node that has acknowledged nothing on timeline 2 reports it as *unused*.
// If all nodes do so, they return to the old primary.
//
// A timeline is identified by its database cluster (`system`) and its `number`. `seenAtMs` is when its primary was
// first seen, by that server's clock.

import type { NodeName } from '@meridian/core/base/ids';
import type { PingReports } from '@meridian/core/protocol/ping';
import type { Peer } from '../cluster/peer.ts';
import type { NodeContext } from './context.ts';

type Dependencies = Pick<NodeContext, 'clock' | 'peers' | 'store'>;
type TimelineReport = Pick<PingReports, 'timeline' | 'unusedTimeline'>;

/**
 * Returns the message fields that report this node's timeline, and its unused timeline if it has one.
 * A former primary may continue to serve reads after a failover, and a node that only reads would not notice. So each
 * node sends its timeline to the others before its first write on a connection, and in every ping.
 */
export function timelineFields({ clock, store }: Dependencies): TimelineReport {
  const { timeline, unusedTimeline: unused } = store.shared ?? {};
  if (!unused) return { timeline };
  // Report when this process first connected to the database, and when it learned of the unused timeline. Both are sent
  // as ages, because nodes cannot compare their monotonic clocks.
  const nowMs = clock.monotonicMs();
  const { system, number } = unused.timeline;
  const [connectedMs, knownMs] = [Math.floor(nowMs - unused.connectedAtMs), Math.floor(nowMs - unused.learnedAtMs)];
  return { timeline, unusedTimeline: { system, number, connectedMs, knownMs } };
}

/** Follows the timeline reported in a message. `from` must be another node of this store. */
export function followReportedTimeline(
  context: Dependencies,
  from: NodeName,
  { timeline, unusedTimeline }: TimelineReport,
): void {
  const peer = context.peers.get(from);
  if (peer) peer.unusedTimeline = onOwnClock(unusedTimeline, context.clock.monotonicMs());
  // Ignore the timeline of a peer that is about to return to the previous primary. This node may have returned already,
  // and would otherwise switch to the promoted server again.
  if (!timeline || (peer && matchingUnusedReport(context, peer))) return;
  context.store.shared?.followTimeline(timeline);
}

/**
 * Returns to the previous primary if every node of the store reports the newer timeline as unused. Every node's process
 * must have first connected to the database before the promotion, because a restarted node does not know which
 * timelines its previous process used.
 */
export function abandonUnusedTimeline(context: Dependencies): void {
  const { peers, store } = context;
  const ownReport = store.shared?.unusedTimeline;
  if (!ownReport) return;
  const reports = [
    ownReport,
    ...peers
      .nodesSharingOwnStore()
      .map((peer) => (peers.isLive(peer) ? matchingUnusedReport(context, peer) : undefined)),
  ];
  if (!reports.every((report) => report !== undefined)) return;
  // `learnedAtMs` is when a node learned of the newer timeline, so the earliest stands for the time of the promotion.
  const promotedAtMs = Math.min(...reports.map(({ learnedAtMs }) => learnedAtMs));
  if (reports.every(({ connectedAtMs }) => connectedAtMs < promotedAtMs)) ownReport.abandon();
}

function onOwnClock(received: TimelineReport['unusedTimeline'], nowMs: number): Peer['unusedTimeline'] {
  if (!received) return undefined;
  const { system, number, connectedMs, knownMs } = received;
  return { system, number, connectedAtMs: nowMs - connectedMs, learnedAtMs: nowMs - knownMs };
}

/** The peer's report of an unused timeline, if this node considers the same timeline unused. */
function matchingUnusedReport({ store }: Dependencies, { unusedTimeline: peerReport }: Peer): Peer['unusedTimeline'] {
  const unusedHere = store.shared?.unusedTimeline?.timeline;
  return peerReport?.system === unusedHere?.system && peerReport?.number === unusedHere?.number
    ? peerReport
    : undefined;
}
