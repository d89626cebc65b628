import type { StoreId } from '@meridian/core/base/ids';

/** An object in a target. Its name is a path with `/`, of letters, digits, `.`, `-` and `_`. */
export interface BackupObject {
  readonly name: string;
  readonly bytes: number;
}

/** `LOCKED`: it needs a key, or another one. `DAMAGED`: it is not what was written. */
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

/** Where backups are kept: a folder, or a bucket. Objects are written once, and never changed. */
export interface BackupTarget {
  /** The object is durable, and whole, when it resolves. Writing it again does nothing. @throws BackupTargetError */
  write(name: string, bytes: Uint8Array): Promise<void>;
  /** @throws BackupTargetError */
  read(name: string): Promise<Uint8Array>;
  /** Whether the object is there. @throws BackupTargetError */
  has(name: string): Promise<boolean>;
  /** Objects whose names begin with `prefix`, in the order of their names. Leaves out what is not written to its end. @throws BackupTargetError */
  list(prefix: string): AsyncIterable<BackupObject>;
  /** An object that is not there counts as removed. @throws BackupTargetError */
  remove(name: string): Promise<void>;
}

/** A target, and the way in which its segments are compressed and encrypted. Packs and notes are stored as they are. */
export interface Backup {
  readonly target: BackupTarget;
  /** Turns a segment into the bytes that are stored. */
  encode(segment: Uint8Array): Promise<Uint8Array>;
  /** `name` is for the message of an error. @throws BackupTargetError LOCKED, DAMAGED */
  decode(name: string, stored: Uint8Array): Promise<Uint8Array>;
}

/** Where a target is, and how to log in there. */
export interface BackupAddress {
  readonly url: string;
  readonly endpoint?: string;
  readonly addressing?: 'path' | 'host';
  readonly credentials?: 'aws';
  readonly credentialsFile?: string;
  readonly credentialsCommand?: string;
}

/** Names a target, and for whom what is written there is encrypted. */
export interface BackupPlace {
  /** `file:///backups`, `s3://bucket/prefix`, or the name of a target in the cluster file. */
  readonly target: string;
  /** Of the format of `age`: `age1...`. `undefined`: the backup is not encrypted. */
  readonly publicKey?: string | undefined;
}

/** A target to which the stores are copied all the time. */
export interface BackupSchedule {
  readonly name: string;
  readonly publicKey?: string | undefined;
  readonly everyMs: number;
  /** How far back it must be possible to go. */
  readonly keepMs: number;
  /** It gets only namespaces that have replicas in this region. */
  readonly region?: string | undefined;
  readonly bytesPerSecond?: number | undefined;
}

/** Who wants to write to a target. */
export interface BackupWriter {
  readonly store: StoreId;
  /** Whether the store with this id is one of the same cluster, or was one. */
  readonly knows: (store: StoreId) => boolean;
  /** Otherwise another node has begun the backup. If this one does not find it, the two do not share the place. */
  readonly mayBegin: boolean;
  /**
   * Whether it may go on in a place that a former cluster of the same name has used, or its own under a former name.
   * Only one node may be told so at a time.
   */
  readonly maySucceed?: boolean;
  /** Whether another disk has backed up the writer's store in this place since the writer did. */
  readonly isBehind?: (place: BackupTarget) => Promise<boolean>;
}

/** @throws BackupTargetError, also if another cluster has its backups there */
export type OpenBackupTarget = (place: BackupPlace, writer: BackupWriter) => Promise<Backup>;
