import type { Readable, Writable } from 'node:stream';
import type { ClusterFile } from '../config/cluster-file.ts';
import type { NodeSettings } from '../config/settings.ts';
import type { Backup, BackupAddress } from '../ports/backup-target.ts';

/** What a node needs to start. */
export interface ServeOptions {
  readonly clusterFile: ClusterFile;
  /** The cluster's shared secret. During a rotation there are several: the first is used, and all are accepted. */
  readonly secrets: readonly [Uint8Array, ...Uint8Array[]];
  /** A node of `clusterFile`. */
  readonly nodeName: string;
  readonly settings: NodeSettings;
}

/** The log of a running node. Compatible with a `pino` logger. */
export interface EventLog {
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;
}

export interface RunningNode {
  readonly log: EventLog;
  /** Reloads the certificate files immediately. */
  reloadCertificates?(): void;
  /**
   * Reports the node as not ready, and keeps serving for `stopDelayMs`, or until `hurry` aborts, so that load balancers
   * can send requests elsewhere.
   */
  drain(hurry: AbortSignal): Promise<void>;
  /** Stops accepting requests, finishes those in flight, then flushes and closes the store. May be called twice. */
  stop(): Promise<void>;
}

/** An output stream. `isTTY` and `columns` determine the layout of human-readable text. */
export type Output = Writable & { readonly isTTY?: boolean; readonly columns?: number };

/** Everything the command line takes from its environment. Tests pass their own. */
export interface Dependencies {
  /** Starts a node, and resolves once it is serving. A failed start closes everything it opened. */
  readonly serve: (options: ServeOptions) => Promise<RunningNode>;
  /**
   * Opens a backup for reading, with the private keys if it is encrypted.
   * @throws BackupTargetError
   */
  readonly openBackup: (address: BackupAddress, identities: readonly string[]) => Promise<Backup>;
  /** Opens a JSON log on standard output, for a node that has failed to start. */
  readonly openLog?: (node: string | undefined) => Promise<EventLog>;
  readonly stdout: Output;
  readonly stderr: Output;
  readonly stdin: Readable & { readonly isTTY?: boolean };
  readonly env: Record<string, string | undefined>;
  /** The working directory: relative paths are resolved against it, and meridian.yaml is read from it. */
  readonly workingDirectory: string;
  readonly version: string;
  /** The command that `demo` runs to start a node: the executable and its arguments before `serve`. */
  readonly selfCommand: readonly string[];
  /** Delivers the signals that stop long-running commands: `process`, or a fake in tests. */
  readonly signals: SignalSource;
  /**
   * Locks a file until `release` is called or this process ends. Returns `undefined` if another process holds the lock.
   */
  readonly lockFile: (path: string) => { release(): void } | undefined;
}

/** The part of `process` that long-running commands listen to. */
export interface SignalSource {
  on(event: 'SIGINT' | 'SIGTERM' | 'SIGHUP' | 'disconnect', listener: () => void): unknown;
  off(event: 'SIGINT' | 'SIGTERM' | 'SIGHUP' | 'disconnect', listener: () => void): unknown;
  removeAllListeners(event: 'SIGINT' | 'SIGTERM' | 'SIGHUP'): unknown;
  /** The IPC channel to the parent process, if it opened one. */
  readonly connected?: boolean;
  readonly channel?: { unref(): void } | null | undefined;
  disconnect?(): void;
}
