// The interface to the storage that holds backups. A store's backup is a chain of *segments* (files of records). A
// *pack* is a tar file of several segments.

import type { StoreId } from '@meridian/core/base/ids';

/** An object in a backup target. Its name is a `/`-separated path of letters, digits, `.`, `-` and `_`. */
export interface BackupObject {
  readonly name: string;
  readonly bytes: number;
}

/** `LOCKED`: the decryption key is missing or wrong. `DAMAGED`: the object is corrupt. */
export type BackupTargetProblem = 'NOT_FOUND' | 'DENIED' | 'FULL' | 'UNREACHABLE' | 'INVALID' | 'LOCKED' | 'DAMAGED';

/** The message is one line for the operator. It names the target, never a credential. */
export class BackupTargetError extends Error {
  override readonly name = 'BackupTargetError';
  readonly problem: BackupTargetProblem;

  constructor(problem: BackupTargetProblem, message: string, options: { readonly cause?: unknown } = {}) {
    super(message, options);
    this.problem = problem;
  }
}

/** Where backups are kept: a directory or a bucket. Objects are written once, and never changed. */
export interface BackupTarget {
  /**
   * Resolves once the object is complete and durable. Writing it again does nothing.
   * @throws BackupTargetError
   */
  write(name: string, bytes: Uint8Array): Promise<void>;
  /** @throws BackupTargetError */
  read(name: string): Promise<Uint8Array>;
  /**
   * Whether the object exists.
   * @throws BackupTargetError
   */
  has(name: string): Promise<boolean>;
  /**
   * Lists the objects whose names start with `prefix`, in name order. Omits partially written objects.
   * @throws BackupTargetError
   */
  list(prefix: string): AsyncIterable<BackupObject>;
  /**
   * Removing a missing object succeeds.
   * @throws BackupTargetError
   */
  remove(name: string): Promise<void>;
}

/** A target, plus the compression and encryption of its segments. Packs and metadata objects are stored unencoded. */
export interface Backup {
  readonly target: BackupTarget;
  /** Encodes a segment into the bytes to store. */
  encode(segment: Uint8Array): Promise<Uint8Array>;
  /**
   * `name` is used in error messages.
   * @throws BackupTargetError LOCKED, DAMAGED
   */
  decode(name: string, stored: Uint8Array): Promise<Uint8Array>;
}

/** A target's location, and how to authenticate to it. */
export interface BackupAddress {
  readonly url: string;
  readonly endpoint?: string;
  readonly addressing?: 'path' | 'host';
  readonly credentials?: 'aws';
  readonly credentialsFile?: string;
  readonly credentialsCommand?: string;
}

/** Identifies a target, and the public key with which its contents are encrypted. */
export interface BackupDestination {
  /** `file:///backups`, `s3://bucket/prefix`, or the name of a target in the cluster file. */
  readonly target: string;
  /** In `age` format: `age1...`. If `undefined`, the backup is not encrypted. */
  readonly publicKey?: string | undefined;
  /** Where the target is, which decides the namespaces that it receives (`isBackedUpIn`). */
  readonly region?: string | undefined;
}

/** A target to which the stores are backed up continuously. */
export interface BackupSchedule {
  readonly name: string;
  readonly url?: string;
  readonly publicKey?: string | undefined;
  readonly everyMs: number;
  /** The retention: how far back a restore must be possible. */
  readonly keepMs: number;
  readonly region?: string | undefined;
  readonly bytesPerSecond?: number | undefined;
}

/** The store that opens a target for writing. */
export interface BackupWriter {
  readonly store: StoreId;
  /** Whether the store with this id belongs, or once belonged, to the same cluster. */
  readonly isOfSameCluster: (store: StoreId) => boolean;
  /**
   * Whether this writer may initialize the backup. `false` if another node has already done so. If this node then finds
   * no backup there, the two nodes are not using the same storage, as when each has its own local `/backups`.
   */
  readonly mayInitialize: boolean;
  /**
   * Whether the writer may take over a location that was used by a former cluster of the same name, or by its
   * own cluster under a former name. Only one node at a time may be given this flag.
   */
  readonly mayTakeOver?: boolean;
  /** Whether another disk with the writer's store name has backed up to this target since the writer last did. */
  readonly isBehind?: (target: BackupTarget) => Promise<boolean>;
}

/** @throws BackupTargetError, also if another cluster has its backups there */
export type OpenBackupTarget = (destination: BackupDestination, writer: BackupWriter) => Promise<Backup>;
