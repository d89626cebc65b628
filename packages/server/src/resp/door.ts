import type { Pauses } from '../front/pauses.ts';
import type { RequestLimits } from '../node/service/request-limits.ts';
import type { ServiceAccess } from '../node/service/service.ts';
import type { WallClock } from '../ports/clock.ts';
import type { Log } from '../ports/log.ts';
import type { KeyLocks } from './key-locks.ts';
import type { RespLimits } from './limits.ts';

/** What all connections of a node's Redis port share. */
export interface Door {
  readonly access: ServiceAccess;
  /** `undefined` if clients may send as many commands as they like. */
  readonly requestLimits: RequestLimits | undefined;
  /** The cluster's clock, by which values expire. */
  readonly clock: WallClock;
  readonly log: Log;
  readonly version: string;
  readonly limits: RespLimits;
  readonly pauses: Pauses;
  readonly locks: KeyLocks;
  /** Cursors of `SCAN`, with the key at which each goes on. The oldest first. */
  readonly cursors: Map<string, string>;
  /** The fingerprints of scripts that clients have loaded, by the hash of their exact text. The oldest first. */
  readonly scripts: Map<string, string>;
  /** How often each command was refused because it is not supported. */
  readonly refused: Map<string, number>;
  /** How many commands were refused because the node had too many. */
  refusedForLoad: number;
}

/** Adds an entry, and forgets the oldest one if there are too many. */
export function remember(entries: Map<string, string>, name: string, value: string, countMax: number): void {
  entries.set(name, value);
  if (entries.size > countMax) entries.delete(entries.keys().next().value as string);
}
