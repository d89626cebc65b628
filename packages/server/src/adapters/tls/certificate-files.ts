import type { CancelTimer, Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import { readTlsFiles } from '../system/tls-files.ts';
import { type Certificates, checkCertificates, type FileContents, UnusableFile } from './certificates.ts';

export interface CertificatePaths {
  readonly certificate: string;
  readonly key: string;
  readonly ca?: string | undefined;
}

export interface CertificateFilesOptions {
  readonly paths: CertificatePaths;
  /** Whether the certificate is also presented to other nodes. It must then pass more checks than for clients alone (`certificates.ts`). */
  readonly isForPeers: boolean;
  readonly clock: Clock;
  readonly log: Log;
  readonly pollIntervalMs?: number;
}

/**
 * The polling interval of the files. A file watcher would miss changes: Kubernetes replaces a symlink
 * to their directory, and network file systems send no notifications.
 */
const POLL_INTERVAL_MS = 2_000;

/**
 * Loads and reloads a node's certificate files. Changed files are used for new connections if they pass
 * all checks. Otherwise the old certificates stay in use, and the reason is logged.
 */
export class CertificateFiles {
  readonly #options: CertificateFilesOptions;
  readonly #listeners: (() => void)[] = [];
  #current: Certificates;
  #contentsInUse: FileContents;
  #contentsAtLastPoll: FileContents | undefined;
  /** Why the files currently on disk are not in use. */
  #problem: string | undefined;
  #cancelTimer: CancelTimer = () => {};

  /** @throws Error with a message that names the file and the problem */
  constructor(options: CertificateFilesOptions) {
    this.#options = options;
    this.#contentsInUse = read(options.paths);
    this.#current = this.#check(this.#contentsInUse);
  }

  get current(): Certificates {
    return this.#current;
  }

  /** Whether the files currently on disk are in use. */
  get isUpToDate(): boolean {
    return this.#problem === undefined;
  }

  /** Calls `listener` whenever `current` changes. */
  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** Polls for changes until `stop` is called. */
  watch(): void {
    this.#cancelTimer = this.#options.clock.timer(this.#options.pollIntervalMs ?? POLL_INTERVAL_MS, () => {
      try {
        this.#poll();
      } catch (error) {
        this.#reject((error as Error).message);
      }
      this.watch();
    });
  }

  stop(): void {
    this.#cancelTimer();
  }

  /** Applies changed files without waiting for a second poll, because the operator has signaled that they are complete. */
  reload(): void {
    try {
      this.#contentsAtLastPoll = read(this.#options.paths);
      this.#poll();
    } catch (error) {
      this.#reject((error as Error).message);
    }
  }

  #poll(): void {
    const contentsOnDisk = read(this.#options.paths);
    // The files are written one at a time, so they are used only once they are unchanged between two polls.
    const isSettled = this.#contentsAtLastPoll !== undefined && areSame(contentsOnDisk, this.#contentsAtLastPoll);
    this.#contentsAtLastPoll = contentsOnDisk;
    if (areSame(contentsOnDisk, this.#contentsInUse)) this.#problem = undefined;
    else if (isSettled) this.#use(contentsOnDisk);
  }

  #use(contentsOnDisk: FileContents): void {
    this.#current = this.#check(contentsOnDisk);
    this.#contentsInUse = contentsOnDisk;
    this.#problem = undefined;
    for (const listener of this.#listeners) listener();
    const expiresAt = Math.min(...this.#current.expiries.map(({ expiresAtMs }) => expiresAtMs));
    this.#options.log.info(
      { event: 'tls.reloaded', nextExpiry: new Date(expiresAt).toISOString() },
      'reloaded the TLS certificate files; new connections use them',
    );
  }

  /** Logs each reason only once. The files are still rechecked on every poll, because a certificate may become valid later. */
  #reject(problem: string): void {
    if (problem !== this.#problem)
      this.#options.log.error(
        { event: 'tls.reload_failed', reason: problem },
        'cannot load the changed TLS certificate files; the previous certificates stay in use until the files are fixed',
      );
    this.#problem = problem;
  }

  #check(contents: FileContents): Certificates {
    const { paths, isForPeers, clock } = this.#options;
    try {
      return checkCertificates(contents, isForPeers, clock.wallMs());
    } catch (error) {
      if (error instanceof UnusableFile) throw new Error(`${paths[error.file]}: ${error.message}`);
      throw error;
    }
  }
}

/** @throws UnreadableFile */
function read({ certificate, key, ca }: CertificatePaths): FileContents {
  const options = readTlsFiles({ certificate, key, rootCertificate: ca });
  return { certificate: options.cert as Buffer, key: options.key as Buffer, ca: options.ca as Buffer | undefined };
}

function areSame(one: FileContents, other: FileContents): boolean {
  return (
    one.certificate.equals(other.certificate) &&
    one.key.equals(other.key) &&
    (one.ca === other.ca || (one.ca !== undefined && other.ca !== undefined && one.ca.equals(other.ca)))
  );
}
