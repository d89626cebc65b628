import type { VirtualTime } from '../ports/virtual-time.ts';
import type { Member } from './member.ts';

const LOOK_MS = 20;

/** Knows when the time of some node was behind its machine's wall clock, because the machine had slept. */
export class WokenNodes {
  #behind = 0;
  #behindUntilMs = Number.NEGATIVE_INFINITY;

  /** Follows a node that wakes now, until its time is right or it ends. */
  add(member: Member, time: VirtualTime): void {
    const { process } = member;
    const look = (): void => {
      const isBehind =
        process && member.process === process && process.node.clusterClock.wallMs() < process.clock.wallMs();
      if (isBehind) time.at(LOOK_MS, look);
      else [this.#behind, this.#behindUntilMs] = [this.#behind - 1, time.nowMs];
    };
    this.#behind += 1;
    time.at(LOOK_MS, look);
  }

  wasAnyBehindSince(sinceMs: number): boolean {
    return this.#behind > 0 || this.#behindUntilMs >= sinceMs;
  }
}
