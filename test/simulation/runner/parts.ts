// A run is made of named parts: workloads, faults and settings. These are the interfaces between the runner and its parts.

import type { Member } from '../cluster/member.ts';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import type { SimulatedNamespace } from '../cluster/targets.ts';
import type { Trace } from '../cluster/trace.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';

/** What the runner gives to each workload and fault. */
export interface Run {
  readonly cluster: SimulatedCluster;
  readonly trace: Trace;
  /** Those that were created so far. Faults are created after all of them. */
  readonly workloads: readonly Workload[];
  /** Whether the run has no faults at all. */
  readonly isCalm: boolean;
  /** See `PartSpec.restMs`. */
  readonly restMs: number;
  /** Whether the run has this workload, fault or setting. */
  readonly has: (name: string) => boolean;
  /** Whether clients must begin no more requests. */
  readonly isOver: () => boolean;
  /** Adds a line to the story that is printed with a failure. */
  readonly tell: (line: string) => void;
  /** Ends the run with this error. Checks that run inside a node call it, because the node would catch what they throw. */
  readonly fail: (error: unknown) => void;
  /** A fault calls it before it destroys a disk. */
  readonly onWipe: (member: Member) => void;
  /** A fault calls it before it tries to retire a store, and again with `false` if that was rejected. */
  readonly onRetirement: (member: Member, mayBeRetired: boolean) => void;
}

/** Clients, and the checks of what they see. The runner calls the functions in this order. */
export interface Workload {
  /** The runner creates them. No other workload writes there, so each can judge its keys alone. */
  readonly namespaces: readonly SimulatedNamespace[];
  /** Calls `play`, in which virtual time runs from start to end. Before and after, it may use real I/O and change globals. */
  surround?(play: () => Promise<void>): Promise<void>;
  /** Runs before the first fault. */
  prepare?(): Promise<void>;
  /** Sends requests until `Run.isOver`. */
  work(): Promise<void>;
  /** Checks the result, once all faults have ended and no store lags. It must not disturb the cluster. */
  verify(): Promise<void>;
  /** Stages faults of its own, after all workloads were verified. */
  conclude?(): Promise<void>;
  /** Runs after virtual time has stopped, so it may use real files. */
  afterwards?(): Promise<void>;
  /** What it has done. All count `acknowledged` writes and `reads`. */
  counts(): Readonly<Record<string, number>>;
  onWipe?(member: Member): void;
  onRetirement?(member: Member, mayBeRetired: boolean): void;
  /** Makes requests at the moments that a change of the layout chooses. */
  keysInChange?(random: SeededRandom): KeysInChange;
}

/** The requests that a change of the layout and its faults ask for. */
export interface KeysInChange {
  /** Writes keys that nobody uses again, until `isOver`. */
  run(isOver: () => boolean): Promise<void>;
  writeAt(member: Member, namespace: SimulatedNamespace): Promise<void>;
  /** Reads and writes busy registers at this node. */
  useBusyAt(member: Member): Promise<void>;
}

/** Something that goes wrong, or that an operator does, while the workloads run. */
export interface Fault {
  /** Goes on until `stop`. */
  run(): Promise<void>;
  /** Resolves once it has undone what it did, or has begun to complete it. */
  stop(): void | Promise<void>;
  /** Waits until what it had begun is complete. All faults are stopped by then. */
  finish?(): Promise<void>;
}

/** With which other parts a part can be in one run. */
export interface Rules {
  /** These are added to the run. */
  readonly needs?: readonly string[];
  /** A workload names here what its checks cannot follow. */
  readonly excludes?: readonly string[];
  /** If this is given, the run can have no other workloads and faults. */
  readonly onlyWith?: readonly string[];
}

export interface PartSpec extends Rules {
  readonly about: string;
  /** How likely a seed is to draw it. With 0, only a kind that names it has it. */
  readonly share: number;
  /**
   * Such a part is drawn after those of earlier rounds, so the seeds that do not draw it run as if it did not exist. A kind that names
   * a fault has it only by name, or with `large-cluster`.
   */
  readonly round?: 2 | 3 | 4;
  /** The faults of a run last about as long as the longest of these. */
  readonly faultsMs?: number;
  /** After every few faults, the cluster gets up to the longest of these without a new one. */
  readonly restMs?: number;
}

/** Specs with the same `create` share one instance, which asks `Run.has` what to do. */
export interface Spec<Part> extends PartSpec {
  readonly create: (run: Run, random: SeededRandom) => Part;
}
