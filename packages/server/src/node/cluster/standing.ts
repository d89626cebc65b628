import type { NodeName } from '@meridian/core/base/ids';
import { ONE_WAY_LINK_TIMEOUT_MS } from '../runtime/limits.ts';
import { type Grade, GradeTracker, SLOW, VERY_SLOW, WELL, worseGrade } from './grade.ts';
import { LATE_MS } from './link-monitor.ts';
import type { Peer } from './peer.ts';

// A *grade* rates a disk, a CPU or a link: `WELL`, `SLOW` or `VERY_SLOW`. A link is *bad* if its grade is not `WELL`.

/** A commit is late if it takes this much longer than `MEDIAN_FACTOR` times the other stores' median commit time. */
const LATE_COMMIT_MS = 40;
const MEDIAN_FACTOR = 3;

/** The grade of the link to a peer. It is the worse of the grades measured at its two ends, so both ends agree on it. */
export function linkGradeOf({ link, reportedGrades, isUp }: Peer): Grade {
  // In a peer's report, `link` grades only its link to this node. `links` is its own `OwnHealth.links`.
  return worseGrade(link.grading.grade, isUp ? reportedGrades.link : WELL);
}

/**
 * This node's own health compared with the other nodes, which its pings report. All nodes then route around
 * the same node, which they would not if each relied only on its own observations.
 */
export class OwnHealth {
  readonly disk = new GradeTracker(LATE_COMMIT_MS);
  /** Grades the CPU. `LATE_MS` is the delay that suggests a lost packet or a CPU-starved process. */
  readonly processor = new GradeTracker(LATE_MS);
  /** Whether the latest commits were late. Probe writes then check whether that continues. */
  isCommitLate = false;
  /**
   * The grade of most of this node's links, or the grade of its CPU if that is worse, since CPU delays affect all
   * links. If this is not `WELL`, the node *blames itself* for its bad links.
   */
  links: Grade = WELL;
  /**
   * Whether this node has a bad link to a peer in its region, and that peer does not blame itself. A replica at
   * neither end of the link is then preferred for coordinating read-modify-writes.
   */
  hasBadLinkInRegion = false;
  /**
   * The peers at the other end of this node's bad links, unless this node blames itself. They get no read leases,
   * because this node's writes would have to wait for those lease holders.
   */
  slowLinks: readonly NodeName[] = [];
  /** Until when other nodes may believe that this node responds slowly. Infinite while it actually does. */
  mayAppearSlowUntilMs = Number.NEGATIVE_INFINITY;
  /** Like `mayAppearSlowUntilMs`, but for any reason that another node may have to route around this node. */
  mayBeAvoidedUntilMs = Number.NEGATIVE_INFINITY;

  get grade(): Grade {
    return worseGrade(this.disk.grade, this.links);
  }

  /** Grades this store's disk on each tick, relative to the other stores. If all are equally slow, none is avoided. */
  gradeDisk(commitMs: number | undefined, othersMs: readonly number[]): void {
    const medianMs = othersMs.toSorted((one, other) => one - other)[othersMs.length >> 1];
    const delayMs = commitMs === undefined || medianMs === undefined ? 0 : commitMs - MEDIAN_FACTOR * medianMs;
    this.isCommitLate = delayMs >= LATE_COMMIT_MS;
    this.disk.onTick(delayMs);
  }

  /**
   * Decides whether this node is itself the cause of its bad links, which it assumes if most of its links are bad. Each
   * region has the same weight. Otherwise a large region with a bad uplink would make the small regions blame
   * themselves.
   */
  gradeLinks(peers: readonly Peer[], nowMs: number, processor: Grade): void {
    const regions = [...Map.groupBy(peers, ({ region }) => region).values()];
    const areMostLinksAtLeast = (grade: Grade): boolean => {
      const shares = regions.map((all) => all.filter((peer) => linkGradeOf(peer) >= grade).length / all.length);
      return 2 * shares.reduce((sum, share) => sum + share, 0) > regions.length;
    };
    // This node's links recover one by one. It keeps blaming itself until the last has recovered. Otherwise it would
    // blame that link's peer, and disagree with all other nodes. Links to peers that blame themselves are ignored.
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
