import type { SeededRandom } from '../simulation/ports/seeded-random.ts';
import type { World } from './world.ts';

/** The tools of a mix of faults. `wait` returns at once when the time is over. */
export interface Nemesis {
  readonly world: World;
  readonly random: SeededRandom;
  readonly isOver: () => boolean;
  readonly wait: (lowMs: number, highMs?: number) => Promise<void>;
  /** Of the mix's `release`. */
  readonly releasedProgram?: string | undefined;
}

export interface Mix {
  readonly name: string;
  readonly description: string;
  readonly needsClocks?: boolean;
  /** The mix has faults of databases, or of nodes that share one. */
  readonly needsDatabases?: boolean;
  /** All nodes begin with the program of this release (test/released). */
  readonly release?: string;
  /** The mix changes the layout: one more store can join the first region. */
  readonly changesLayout?: boolean;
  /** Further clients send increments. */
  readonly hasIncrements?: boolean;
  /** Further clients change carts, hashes, sets and rate limiters in place. */
  readonly hasMerges?: boolean;
  /** Further clients move money between accounts by transactions, and take snapshots. */
  readonly hasBank?: boolean;
  /** The setting of the strong namespace. */
  readonly localReads?: 'all' | 'home';
  /** Nothing is broken: only a node that restarts may leave requests without a response. */
  readonly isGentle?: boolean;
  /**
   * Runs one round of faults. Rounds are repeated until the time is over. Then all faults are healed, so a round may
   * leave some.
   */
  readonly round: (nemesis: Nemesis) => Promise<void>;
}
