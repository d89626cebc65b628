/** Only a connection that has been idle this long may be evicted. One used more recently will probably be reused. */
const IDLE_MS_MIN = 1_000;
/**
 * One scan collects up to this many idle connections, because scanning thousands for each new connection would cost more than serving it.
 */
const CANDIDATES_MAX = 64;
/** The delay before the next scan, after a scan that found no idle connection. */
const SEARCH_INTERVAL_MS = 250;

export interface LimitedConnection {
  readonly address: string;
  /** How long the connection has been idle. */
  readonly idleMs: number;
  onClose(listener: () => void): void;
  destroy(): void;
}

/**
 * Limits the number of connections, in total and per address. A new connection over the limit evicts the
 * connection that has been idle longest. If none is idle, the new connection is closed.
 */
export class ConnectionLimits {
  readonly #perAddressMax: number;
  readonly #all: ConnectionGroup;
  readonly #byAddress = new Map<string, ConnectionGroup>();

  constructor(connectionsMax: number, perAddressMax: number) {
    this.#all = new ConnectionGroup(connectionsMax);
    this.#perAddressMax = perAddressMax;
  }

  /** Must be called once for each new connection. */
  readonly admit = (connection: LimitedConnection): void => {
    const { address } = connection;
    connection.onClose(() => this.#forget(connection, address));
    this.#count(connection, address);
  };

  /**
   * Excludes a connection from the count, because another limit applies to it. Returns a function that
   * counts the connection again, for use while it is still open.
   */
  exempt(connection: LimitedConnection): () => void {
    const { address } = connection;
    this.#forget(connection, address);
    return () => this.#count(connection, address);
  }

  #count(connection: LimitedConnection, address: string): void {
    const addressGroup = this.#byAddress.get(address) ?? new ConnectionGroup(this.#perAddressMax);
    this.#byAddress.set(address, addressGroup);
    for (const group of [addressGroup, this.#all]) group.members.add(connection);
    for (const group of [addressGroup, this.#all]) {
      if (group.members.size <= group.max) continue;
      const victim = group.longestIdle() ?? connection;
      this.#forget(victim, victim.address);
      victim.destroy();
      if (victim === connection) return;
    }
  }

  #forget(connection: LimitedConnection, address: string): void {
    this.#all.members.delete(connection);
    const addressGroup = this.#byAddress.get(address);
    addressGroup?.members.delete(connection);
    if (addressGroup?.members.size === 0) this.#byAddress.delete(address);
  }
}

class ConnectionGroup {
  readonly max: number;
  readonly members = new Set<LimitedConnection>();
  /** The idle connections found by the last scan, with the longest idle last. */
  #evictionCandidates: LimitedConnection[] = [];
  #foundNoneAtMs = Number.NEGATIVE_INFINITY;

  constructor(max: number) {
    this.max = max;
  }

  /** The connection that has been idle longest, or `undefined` if all are in use. */
  longestIdle(): LimitedConnection | undefined {
    if (this.#evictionCandidates.length === 0) this.#search();
    for (let candidate = this.#evictionCandidates.pop(); candidate; candidate = this.#evictionCandidates.pop())
      if (this.members.has(candidate) && candidate.idleMs >= IDLE_MS_MIN) return candidate;
    return undefined;
  }

  #search(): void {
    const nowMs = performance.now();
    if (nowMs - this.#foundNoneAtMs < SEARCH_INTERVAL_MS) return;
    const idle = [...this.members]
      .map((member) => ({ member, idleMs: member.idleMs }))
      .filter(({ idleMs }) => idleMs >= IDLE_MS_MIN)
      .sort((one, other) => other.idleMs - one.idleMs);
    this.#evictionCandidates = idle
      .slice(0, CANDIDATES_MAX)
      .map(({ member }) => member)
      .reverse();
    if (idle.length === 0) this.#foundNoneAtMs = nowMs;
  }
}
