import type { NodeName } from '@meridian/core/base/ids';
import { ONE_WAY_LINK_TIMEOUT_MS } from '../runtime/limits.ts';
import { type Grade, GradeTracker, SLOW, VERY_SLOW, WELL, worseGrade } from './grade.ts';
import { LATE_MS } from './link-monitor.ts';
import type { Peer } from './peer.ts';

// How a node judges its own health, its *standing*. Its pings report the result, so that all nodes route around the
// same slow node. If each relied on its own observations, they would disagree.
//
// Twice per second (a *tick*), the node grades its disk, its CPU and its links as `WELL`, `SLOW` or `VERY_SLOW`. A link
// is *bad* if it is not `WELL`. Either end may be the cause. A node assumes that it is the cause, and *blames itself*,
// if most of its links are bad or its CPU is slow. See docs/internals/links.md.

/** A commit is late if it takes this much longer than `MEDIAN_FACTOR` times the other stores' median commit time. */
const LATE_COMMIT_MS = 40;
const MEDIAN_FACTOR = 3;

/** The grade of the link to a peer: the worse of the grades measured at its two ends, so that both ends agree. */
export function linkGradeOf({ link, reportedGrades, isUp }: Peer): Grade {
  return worseGrade(link.grading.grade, isUp ? reportedGrades.link : WELL);
}

export class OwnHealth {
  readonly disk = new GradeTracker(LATE_COMMIT_MS);
  /** Grades the CPU, by how late timers fire. */
  readonly processor = new GradeTracker(LATE_MS);
  /** Whether the latest commits were late. If so, test writes keep measuring the disk. */
  isCommitLate = false;
  /**
   * The grade of most of this node's links, or the grade of its CPU if that is worse, since CPU delays affect all
   * links. The node blames itself unless this is `WELL`. Peers receive it as `reportedGrades.links`.
   */
  links: Grade = WELL;
  /**
   * Whether this node has a bad link to a peer in its region, and that peer does not blame itself. A replica at
   * neither end of the link is then preferred as a key's decider.
   */
  hasBadLinkInRegion = false;
  /**
   * The peers at the other end of this node's bad links, unless this node blames itself. They get no read leases,
   * because this node's writes would have to wait for those lease holders.
   */
  slowLinks: readonly NodeName[] = [];
  /** Until when peers may believe that this node blames itself. Infinite while it does. */
  mayAppearSlowUntilMs = Number.NEGATIVE_INFINITY;
  /** Until when peers may route around this node for any reason, including a slow disk or a single bad link. */
  mayBeAvoidedUntilMs = Number.NEGATIVE_INFINITY;

  get grade(): Grade {
    return worseGrade(this.disk.grade, this.links);
  }

  /** Grades the disk by its commit time relative to the other stores. If all are equally slow, none is avoided. */
  gradeDisk(commitMs: number | undefined, othersMs: readonly number[]): void {
    const medianMs = othersMs.toSorted((one, other) => one - other)[othersMs.length >> 1];
    const delayMs = commitMs === undefined || medianMs === undefined ? 0 : commitMs - MEDIAN_FACTOR * medianMs;
    this.isCommitLate = delayMs >= LATE_COMMIT_MS;
    this.disk.onTick(delayMs);
  }

  /**
   * Decides whether this node blames itself. In counting "most links", each region has the same weight. Otherwise one
   * large region with a bad uplink would make the nodes of all small regions blame themselves.
   */
  gradeLinks(peers: readonly Peer[], nowMs: number, processor: Grade): void {
    const regions = [...Map.groupBy(peers, ({ region }) => region).values()];
    const areMostLinksAtLeast = (grade: Grade): boolean => {
      const shares = regions.map((all) => all.filter((peer) => linkGradeOf(peer) >= grade).length / all.length);
      return 2 * shares.reduce((sum, share) => sum + share, 0) > regions.length;
    };
    // Links recover one by one. If this node stopped blaming itself while one link was still bad, it would blame that
    // link's peer, unlike all other nodes. So it waits for every link, except to peers that blame themselves.
    const isRecovering =
      this.links !== WELL && peers.some((peer) => linkGradeOf(peer) !== WELL && peer.reportedGrades.links === WELL);
    if (areMostLinksAtLeast(VERY_SLOW)) this.links = VERY_SLOW;
    else this.links = areMostLinksAtLeast(SLOW) || isRecovering ? SLOW : WELL;
    this.links = worseGrade(this.links, processor);
    // Peers may go on believing in a problem for `ONE_WAY_LINK_TIMEOUT_MS` after it has ended.
    const peersBelieveUntilMs = (isOngoing: boolean, ms: number): number =>
      isOngoing ? Number.POSITIVE_INFINITY : Math.min(ms, nowMs + ONE_WAY_LINK_TIMEOUT_MS);
    const slowLinks = peers.filter((peer) => linkGradeOf(peer) !== WELL).map(({ node }) => node);
    this.slowLinks = this.links === WELL ? slowLinks : [];
    const mayBeAvoided = this.grade !== WELL || slowLinks.length > 0;
    this.mayAppearSlowUntilMs = peersBelieveUntilMs(this.links !== WELL, this.mayAppearSlowUntilMs);
    this.mayBeAvoidedUntilMs = peersBelieveUntilMs(mayBeAvoided, this.mayBeAvoidedUntilMs);
  }
}
