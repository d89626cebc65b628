import type { NodeName, RegionName, StoreName } from '@meridian/core/base/ids';
import type { Layout } from '@meridian/core/cluster/placement/layout';
import type { MeridianNode } from '@meridian/server/node/node';
import type { Store } from '@meridian/server/ports/store';
import { SimulatedServer } from '../ports/simulated-database.ts';
import type { SimulatedTransport } from '../ports/simulated-network.ts';
import { SimulatedDisk } from '../ports/simulated-store.ts';
import type { ProcessClock } from '../ports/virtual-time.ts';

export interface Member {
  readonly name: NodeName;
  readonly region: RegionName;
  readonly storeName: StoreName;
  /** A new one after a wipe. A database if several members share the store. */
  disk: SimulatedDisk | SimulatedServer;
  clockOffsetMs: number;
  /** Of its monotonic clock, from its next start on. By default 1. */
  clockRate?: number;
  /** The newest version of the protocol that its program speaks, from its next start on. */
  protocol: number;
  /** The cluster file of a node that has joined later. The others keep theirs. */
  file?: Layout | undefined;
  /** The running process, if there is one. */
  process: Process | undefined;
}

/** The disk of a member that does not share its store. */
export function ownDisk({ disk, name }: Member): SimulatedDisk {
  if (disk instanceof SimulatedDisk) return disk;
  throw new Error(`${name} stands on a database`);
}

/** Whether the store still holds all that it acknowledged. False for a lost store that is being bootstrapped again. */
export function isWhole({ disk, process }: Member): boolean {
  if (disk instanceof SimulatedServer && disk.hasLostUnnoticed) return false;
  return process?.node.isBootstrapped === true;
}

export interface Process {
  readonly node: MeridianNode;
  readonly clock: ProcessClock;
  readonly transport: SimulatedTransport;
  readonly store: Store;
  /** Leaves the store as a crash of the process would. */
  readonly releaseStore: () => void;
}
