import type { SeededRandom } from '../simulation/ports/seeded-random.ts';
import type { World } from './world.ts';

export const NAMESPACES = { strong: 'chaos-strong', eventual: 'chaos-eventual' } as const;

/** The namespaces of a run, and how clients use them. */
export interface Access {
  /** The namespace for registers, counters and sets, with conditions. */
  readonly strong: string;
  /** The eventual namespace for sessions, and for registers that are only read and written at level `strong`. */
  readonly eventual: string;
  readonly level: 'strong' | 'quorum';
  /** False in a rehearsal: writes are sent without conditions, which the checks must find. */
  readonly hasConditions: boolean;
}

/** Shared by all clients of a run. */
export interface Workload {
  readonly world: World;
  readonly access: Access;
  readonly isOver: () => boolean;
  /** Waits between requests, so that all clients together reach the wanted rate. */
  readonly pace: (random: SeededRandom) => Promise<void>;
  /** How long a server may take for a request. */
  readonly requestMs: number;
  /** Part of the keys. It changes after a while, so that operations without a response do not accumulate on the same keys. */
  readonly epoch: () => number;
}

export function keyUrl({ world }: Workload, node: string, namespace: string, key: string, level: string): string {
  return `${world.url(node)}/namespaces/${namespace}/kv/${encodeURIComponent(key)}?consistency=${level}`;
}
