import { randomBytes } from 'node:crypto';

/** The command rate is measured over at least this interval. */
const RATE_MS = 1_000;

/** The counters of a Redis port since startup, for `INFO`. */
export class Statistics {
  /** Differs after each start. Clients use it to distinguish servers and detect restarts. */
  readonly runId = randomBytes(20).toString('hex');
  /** The port on which the server listens. */
  port = 0;
  openConnections = 0;
  acceptedConnections = 0;
  commands = 0;
  commandsPerSecond = 0;
  /** The numbers of reads that found a value (`hits`), and that found none (`misses`). */
  hits = 0;
  misses = 0;
  #sampledCommands = 0;
  #sampledAtMs = performance.now();

  countRead(isFound: boolean): void {
    if (isFound) this.hits += 1;
    else this.misses += 1;
  }

  /** Updates `commandsPerSecond`. It must be called regularly. */
  sample(): void {
    const nowMs = performance.now();
    const sinceMs = nowMs - this.#sampledAtMs;
    if (sinceMs < RATE_MS) return;
    this.commandsPerSecond = Math.round((1_000 * (this.commands - this.#sampledCommands)) / sinceMs);
    [this.#sampledCommands, this.#sampledAtMs] = [this.commands, nowMs];
  }
}
