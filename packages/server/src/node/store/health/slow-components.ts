// Finds out which parts of this node are slow, so that requests can avoid them (docs/internals/links.md). Each
// part has a *grade* for its recent performance. `WELL` is healthy, and any other grade is *bad*. A bad grade becomes a
// *lasting problem*, which operators are told about, once it has persisted.
//
// The node grades its disk, its CPU, and its link to each peer (`peer.link`). A bad link does not show which end is at
// fault. So a node blames itself if most of its links are bad, or its CPU is: the grade `ownHealth.links`, which stands
// for the node as a whole, is then bad. Pings carry the grades, and `peer.reportedGrades` has those that a peer sent.

import type { NodeName } from '@meridian/core/base/ids';
import type { PingReports } from '@meridian/core/protocol/ping';
import { WELL } from '../../cluster/grade.ts';
import { linkGradeOf } from '../../cluster/own-health.ts';
import type { Peer } from '../../cluster/peer.ts';
import type { NodeContext } from '../context.ts';

type Dependencies = Pick<NodeContext, 'localStore' | 'peers'>;

/** Pings omit commit latencies below this threshold. */
const REPORTED_COMMIT_MS_MIN = 5;

/** Grades this node's disk and links. Called on every tick, before the pings are sent. */
export function gradeComponents(
  context: Dependencies & Pick<NodeContext, 'clock' | 'links' | 'log' | 'self' | 'status'>,
): void {
  const { clock, links, localStore, log, peers } = context;
  const [allPeers, previousGrade] = [[...peers.all()], peers.ownHealth.grade];
  // An unreachable database does not count as stalled, so that it is used again as soon as it responds.
  if (!context.status.isStoreReachable) localStore.commitMonitor.clearStall();
  // `undefined` if no commit ran during this tick, so that there is no measurement.
  const commitMs = localStore.commitMonitor.onTick() ? localStore.commitMonitor.commitMs : undefined;
  for (const peer of allPeers) {
    const isWorking = peer.isUp && peers.isResponding(peer) && !peer.isShuttingDown;
    // A peer that has announced its shutdown must not lower the grade of its link, so its disconnect is excused.
    if (peer.isShuttingDown) peer.link.discardCurrentTick();
    // `via` is the third node through which messages to this peer are relayed, if any.
    if (peer.isUp) peer.link.onRoute(links.healthOf(peer.node).via);
    // The second argument says that pings get through, but large transfers make no progress.
    peer.link.onTick(isWorking, isWorking && !peers.isPingOverdue(peer) && links.isStuck(peer.node));
  }
  const othersCommitMs = peers
    .otherStores()
    .flatMap(([, nodes]) => nodes.find((peer) => peers.isLive(peer))?.reportedGrades.commitMs ?? []);
  peers.ownHealth.gradeDisk(commitMs, othersCommitMs);
  peers.ownHealth.gradeLinks(
    allPeers,
    clock.monotonicMs(),
    allPeers.length > 0 ? peers.ownHealth.processor.grade : WELL,
  );
  // Whether this node has a bad link to a peer in its region that does not blame itself.
  peers.ownHealth.hasBadLinkInRegion = allPeers.some(
    (peer) =>
      peer.region === context.self.region &&
      peer.isUp &&
      peer.reportedGrades.links === WELL &&
      linkGradeOf(peer) !== WELL,
  );
  if ((previousGrade === WELL) === (peers.ownHealth.grade === WELL)) return;
  if (previousGrade !== WELL) log.info({ event: 'node.speed_recovered' }, 'this node is no longer slow');
  else
    log.info(
      { event: 'node.slow', part: peers.ownHealth.links === WELL ? 'disk' : 'processor or network' },
      'this node is slow; other nodes take over its work',
    );
}

/** The fields of a ping to this peer that describe this node's health. */
export function gradeFieldsForPing({ localStore, peers: { ownHealth } }: Dependencies, { link }: Peer): PingReports {
  const commitMs = Math.round(localStore.commitMonitor.commitMs);
  const isWell = commitMs < REPORTED_COMMIT_MS_MIN && ownHealth.grade === WELL && link.grading.grade === WELL;
  const { hasBadLinkInRegion, slowLinks, disk, links } = ownHealth;
  const grades = {
    commitMs,
    disk: disk.grade,
    links,
    link: link.grading.grade,
    isLasting: link.grading.hasLastingProblem,
  };
  return { hasBadLinkInRegion, slowLinks, grades: isWell ? undefined : grades };
}

/**
 * The lasting problems of this node. In the result, `node` means that it blames its own CPU or network. `links` names
 * the peers whose link to this node is slow, although neither end blames itself.
 */
export function findSlowComponents({ peers }: Pick<Dependencies, 'peers'>): {
  disk: boolean;
  node: boolean;
  links: readonly NodeName[];
} {
  const { disk, links, processor } = peers.ownHealth;
  // A CPU-starved process also sees its commits finish late.
  if (links !== WELL && processor.hasLastingProblem) return { disk: false, node: true, links: [] };
  const [onlyPeer] = peers.count === 1 ? peers.all() : [];
  // With only two nodes, it is impossible to determine which one is slow.
  if (onlyPeer)
    return {
      disk: disk.hasLastingProblem,
      node: false,
      links: onlyPeer.link.grading.hasLastingProblem ? [onlyPeer.node] : [],
    };
  // `hasLastingProblem` is this node's verdict on a link. `isLasting`, below, is the peer's verdict on the same link.
  const isLinkToBlame = (peer: Peer): boolean =>
    peer.link.grading.hasLastingProblem && peer.reportedGrades.links === WELL && peers.isLive(peer);
  return {
    disk: disk.hasLastingProblem,
    node:
      links !== WELL &&
      [...peers.all()].some(({ link, reportedGrades }) => link.grading.hasLastingProblem || reportedGrades.isLasting),
    links: links === WELL ? [...peers.all()].filter(isLinkToBlame).map(({ node }) => node) : [],
  };
}
