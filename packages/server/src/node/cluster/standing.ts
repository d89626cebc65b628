import type { NodeName } from '@meridian/core/base/ids';
import { UNANSWERED_MS } from '../runtime/limits.ts';
import { type Grade, Grading, SLOW, VERY_SLOW, WELL, worse } from './grade.ts';
import { LATE_MS } from './link-monitor.ts';
import type { Peer } from './peer.ts';

/** A commit is late if it takes this much more than `USUAL_TIMES` the commits of the other stores. */
const LATE_COMMIT_MS = 40;
const USUAL_TIMES = 3;

/** The grade of the link to a peer. It is the worse of what its two ends find, so they agree on it. */
export function linkGradeOf({ link, reportedGrades, isUp }: Peer): Grade {
  return worse(link.grading.grade, isUp ? reportedGrades.link : WELL);
}

/**
 * How this node itself stands beside the others. Its pings say so. All nodes then pass over the same one, which they would not if each went
 * only by what it sees.
 */
export class Standing {
  readonly disk = new Grading(LATE_COMMIT_MS);
  readonly processor = new Grading(LATE_MS);
  /** Whether the latest commits were late. Test writes then show whether that goes on. */
  isCommitLate = false;
  /** The grade of most of its links, or of its processor, which makes all of them late. */
  links: Grade = WELL;
  /** Whether a link within its region is bad, and the other end does not take the blame. A third node should then decide. */
  hasBadNearLink = false;
  /** The other ends of its bad links, unless it takes the blame itself. They get no read leases, for which its writes would wait. */
  slowLinks: readonly NodeName[] = [];
  /** Until when others may believe that this node answers late. It is infinite while they are right. */
  lateUntilMs = Number.NEGATIVE_INFINITY;
  /** The same for any reason that another node may have to pass over this one. */
  doubtedUntilMs = Number.NEGATIVE_INFINITY;

  get grade(): Grade {
    return worse(this.disk.grade, this.links);
  }

  /** Called with each tick. Where all stores are equally slow, none is passed over. */
  gradeDisk(commitMs: number | undefined, othersMs: readonly number[]): void {
    const usualMs = othersMs.toSorted((one, other) => one - other)[othersMs.length >> 1];
    const delayMs = commitMs === undefined || usualMs === undefined ? 0 : commitMs - USUAL_TIMES * usualMs;
    this.isCommitLate = delayMs >= LATE_COMMIT_MS;
    this.disk.onTick(delayMs);
  }

  /** Each region counts once. Otherwise a large region with a bad uplink would make the small ones blame themselves. */
  gradeLinks(peers: readonly Peer[], nowMs: number, processor: Grade): void {
    const regions = [...Map.groupBy(peers, ({ region }) => region).values()];
    const isOfMost = (grade: Grade): boolean => {
      const shares = regions.map((all) => all.filter((peer) => linkGradeOf(peer) >= grade).length / all.length);
      return 2 * shares.reduce((sum, share) => sum + share, 0) > regions.length;
    };
    // Its links regain trust one by one. It keeps the blame until the last has, or it would blame that peer and disagree with all others.
    const isRecovering =
      this.links !== WELL && peers.some((peer) => linkGradeOf(peer) !== WELL && peer.reportedGrades.links === WELL);
    if (isOfMost(VERY_SLOW)) this.links = VERY_SLOW;
    else this.links = isOfMost(SLOW) || isRecovering ? SLOW : WELL;
    this.links = worse(this.links, processor);
    const until = (isSo: boolean, ms: number): number =>
      isSo ? Number.POSITIVE_INFINITY : Math.min(ms, nowMs + UNANSWERED_MS);
    const slowLinks = peers.filter((peer) => linkGradeOf(peer) !== WELL).map(({ node }) => node);
    this.slowLinks = this.links === WELL ? slowLinks : [];
    const isDoubted = this.grade !== WELL || slowLinks.length > 0;
    this.lateUntilMs = until(this.links !== WELL, this.lateUntilMs);
    this.doubtedUntilMs = until(isDoubted, this.doubtedUntilMs);
  }
}
