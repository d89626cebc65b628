// Manages a store's PostgreSQL connections, and keeps them on the current primary across failovers.
// Each promotion of a standby starts a new PostgreSQL *timeline*, so a primary on an older timeline has been replaced.
// A server's *system* identifier names its installation, and is shared by a primary and its standbys.

import { type Client, type ClientConfig, Pool, type PoolClient } from 'pg';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { Timeline, TransactionRef } from '../../ports/store.ts';
import { EMPTY_DATABASE_MESSAGE } from '../shared-store/shared-database.ts';
import { clientClass } from './channel-binding.ts';
import { clientConfig } from './client-config.ts';
import { PostgresFailure, toPostgresFailure } from './failures.ts';
import { findPrimary, type Primary } from './find-primary.ts';
import type { PostgresCounters } from './metrics.ts';
import type { BoundStatement } from './pipeline.ts';
import {
  canCommitWithoutStandby,
  checkForMistakenPromotion,
  formerPrimaryRejection,
  otherInstallationMessage,
  promotedWithoutWritesMessage,
  type Rejection,
} from './rejections.ts';
import { isNewerTimeline, isSameTimeline, queryServerIdentity, type ServerIdentity } from './server-identity.ts';
import { ensurePrimary, rejectReadOnly, setUpSession } from './session-settings.ts';
import {
  type Address,
  addressesOf,
  addressText,
  CLOSE_TIMEOUT_MS,
  CONNECT_TIMEOUT_MS,
  POOL_IDLE_MS,
  type PostgresSettings,
} from './settings.ts';
import { CONTENT, findTransaction, hasTransaction, queryStoreContent } from './store-content.ts';
import { Timelines } from './timelines.ts';

/**
 * How many transactions `confirmLossOrReconnect` remembers as missing. The server is checked only for the latest
 * transaction that each node of the store knows. So a failover that loses commits adds at most one per node.
 */
const MISSING_TRANSACTIONS_MAX = 256;
/** The interval between checks for a promoted host. Each check opens a connection to every other host. */
const PROMOTION_CHECK_EVERY_MS = 5_000;
/** How long the reason for rejecting a server is reported to operators. Longer than a search of the hosts takes. */
const REJECTION_REPORTED_MS = 10_000;

export interface Connection {
  readonly client: Client;
  /** If the connection goes through a pooler, the statement that applies the session settings to a transaction. */
  readonly localSettings: BoundStatement | undefined;
}

export interface ConnectionsOptions {
  readonly settings: PostgresSettings;
  readonly clock: Clock;
  readonly counters: PostgresCounters;
  readonly log?: Pick<Log, 'warn'> | undefined;
}

/**
 * Owns all of a store's connections, for reads, writes and migrations, and keeps them on one primary. If
 * the primary changes or fails, all connections are dropped together. Otherwise reads could stay on a
 * former primary, where they would be stale and look like lost commits.
 */
export class Connections {
  readonly settings: PostgresSettings;
  /** Tracks the newest known timeline, and the latest transaction that this node knows. */
  readonly timelines: Timelines;
  readonly #clock: Clock;
  readonly #counters: PostgresCounters;
  readonly #log: ConnectionsOptions['log'];
  readonly #addresses: readonly Address[];
  readonly #openClients = new Set<Client>();
  /** The temporary connections of `#probe`. They are not in `#openClients`. */
  readonly #probes = new Set<Client>();
  readonly #pooledConnections = new WeakMap<Client, Connection>();
  /** The transactions that a server was found to lack. See `confirmLossOrReconnect`. */
  readonly #missingTransactions = new Set<string>();
  /** The problem that the latest check found with each of the other hosts. */
  readonly #otherPrimaryWarnings = new Map<Address, string>();
  #pool: Pool | undefined;
  #address: Address;
  /**
   * Whether `#address` is known to be the primary. This matters only if several hosts are configured.
   * - `found`: the last search of the hosts chose it.
   * - `doubted`: a connection has failed since. New connections search first, but pooled ones still serve reads.
   * - `unknown`: no new connection may use it until a search has run.
   */
  #addressState: 'found' | 'doubted' | 'unknown' = 'unknown';
  #search: Promise<void> | undefined;
  /** The server of the latest connection. */
  #server: ServerIdentity | undefined;
  #rejection: { readonly text: string; readonly untilMs: number } | undefined;
  #promotionCheckedAtMs = Number.NEGATIVE_INFINITY;
  #isClosed = false;

  constructor({ settings, clock, counters, log }: ConnectionsOptions) {
    this.settings = settings;
    this.#clock = clock;
    this.#counters = counters;
    this.#log = log;
    this.#addresses = addressesOf(settings);
    this.#address = this.#addresses[0] as Address;
    // If a promoted server disappears before any node has used it, the nodes return to the previous primary. The
    // callback then runs, with that primary as `server`.
    this.timelines = new Timelines(clock, (server) => {
      log?.warn(
        { event: 'postgres.failover_reverted', timeline: server.number },
        'the promoted database server disappeared before it accepted any writes; returning to the previous primary',
      );
      this.#server = server;
      this.#reconnect();
    });
  }

  /** The newest known timeline. Timeline 1 has not replaced any server, so it is not reported. */
  get timeline(): Timeline | undefined {
    const { newest } = this.timelines;
    return newest?.number === 1 ? undefined : newest;
  }

  /** Why a responsive server was recently rejected. A message for operators. */
  get rejectionMessage(): string | undefined {
    return this.#rejection && this.#clock.monotonicMs() < this.#rejection.untilMs ? this.#rejection.text : undefined;
  }

  /** A message for operators, set while another host is a primary with a different history of the store. */
  get otherPrimaryWarning(): string | undefined {
    return this.#otherPrimaryWarnings.values().next().value;
  }

  /** The system identifier of the server in use. */
  get systemIdentifier(): string | undefined {
    return this.#server?.system;
  }

  /** Reconnects if `timeline` shows that the server in use has been replaced by a promoted standby. */
  followTimeline(timeline: Timeline): void {
    if (!this.#isFormerPrimary(this.#server, timeline) || !isNewerTimeline(timeline, this.timelines.newest)) return;
    this.timelines.follow(timeline);
    this.#reconnect();
  }

  /**
   * Periodically probes the other hosts. Without a synchronous standby, a former primary keeps
   * committing, so no failure reveals that another host was promoted.
   */
  checkForPromotionIfDue(): void {
    const nowMs = this.#clock.monotonicMs();
    if (!this.#server || nowMs - this.#promotionCheckedAtMs < PROMOTION_CHECK_EVERY_MS) return;
    this.#promotionCheckedAtMs = nowMs;
    // `false`: a routine check, not a search for the primary. The probe rejects unless the host is a usable primary.
    for (const address of this.#addresses.filter((one) => one !== this.#address))
      this.#probe(address, false).then(
        (other) => this.#onOtherPrimary(other),
        () => this.#otherPrimaryWarnings.delete(address),
      );
  }

  /**
   * Handles a second host that is a primary too. `latestTransactionPresence` says whether that host has the latest
   * transaction that this node knows. If the host was promoted and has the transaction, the connections switch to it.
   * If the transaction is missing there, only a warning is recorded. The host remains a candidate in case the current
   * primary fails. A host that does not hold the store at all (`CONTENT.none`) is ignored.
   */
  #onOtherPrimary({ address, identity, content, latestTransactionPresence = 'present' }: Primary): void {
    this.#otherPrimaryWarnings.delete(address);
    if (!identity || content === CONTENT.none || address === this.#address) return;
    const [hostNumber, hostNumberInUse] = [
      this.#addresses.indexOf(address) + 1,
      this.#addresses.indexOf(this.#address) + 1,
    ];
    if (latestTransactionPresence === 'present') this.followTimeline(identity);
    else if (isNewerTimeline(identity, this.#server))
      this.#otherPrimaryWarnings.set(address, promotedWithoutWritesMessage(hostNumber, hostNumberInUse));
    else this.#otherPrimaryWarnings.set(address, otherInstallationMessage(hostNumber, hostNumberInUse));
  }

  /**
   * Call this if the server lacks a committed transaction. The server may just be a former primary, so the first call
   * drops all connections and returns false, and the caller must check again. A second call for the same transaction
   * returns true: it is missing on new connections too, so the database has lost it.
   */
  confirmLossOrReconnect(ref: TransactionRef): boolean {
    const { transaction } = ref;
    if (this.#missingTransactions.has(transaction)) return true;
    if (this.#missingTransactions.size >= MISSING_TRANSACTIONS_MAX) this.#missingTransactions.clear();
    this.#missingTransactions.add(transaction);
    this.timelines.lastMissingTransaction = ref;
    this.#reconnect();
    return false;
  }

  /**
   * Opens a connection outside the pool. The caller must close it.
   * @throws PostgresFailure
   */
  async open(statementTimeoutMs = this.settings.statementTimeoutMs): Promise<Connection> {
    await this.#findAddress();
    const settings = { ...this.settings, ...this.#address, statementTimeoutMs };
    const client = trackIn(this.#openClients, new (clientClass(settings))(clientConfig(settings)));
    try {
      await client.connect();
      return await this.#setUpAndCheckServer(client, settings);
    } catch (error) {
      this.end(client);
      throw this.#onConnectFailure(error);
    }
  }

  /**
   * Runs `use` with a connection from the pool.
   * @throws PostgresFailure
   */
  async withPooledConnection<Result>(use: (connection: Connection) => Promise<Result>): Promise<Result> {
    const client = await this.#acquireFromPool();
    try {
      const result = await use(this.#pooledConnections.get(client) as Connection);
      client.release();
      this.timelines.onNewestPrimaryReached();
      return result;
    } catch (error) {
      const failure = this.onFailure(client, error);
      // `true` closes the connection instead of returning it to the pool.
      client.release(true);
      throw failure;
    }
  }

  /** Call this if a statement fails. Depending on the error, it also drops all connections. */
  onFailure(client: Client, error: unknown): PostgresFailure {
    const failure = toPostgresFailure(error);
    // A rejected statement or a full disk does not suggest that the primary has changed.
    if (!this.#openClients.has(client) || failure.kind === 'refused' || failure.kind === 'full') return failure;
    this.#markAddressSuspect();
    // The other connections lead to the same server, and each would need its own timeout to detect the failure.
    if (!failure.isFromServer) this.#dropAll();
    return failure;
  }

  /** Closes one connection immediately. Its pending statements fail, which does not count as a server failure. */
  drop(client: Client): void {
    this.#openClients.delete(client);
    drop(client);
  }

  /** Closes one connection gracefully in the background. Over TLS, the server would log two errors if the connection were just dropped. */
  end(client: Client): void {
    const cancel = this.#clock.timer(CLOSE_TIMEOUT_MS, () => drop(client));
    client.end().then(cancel, cancel);
  }

  /** Closes all connections gracefully, or drops them if the server does not respond in time. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const probe of this.#probes) drop(probe);
    const cancel = this.#clock.timer(CLOSE_TIMEOUT_MS, () => this.#dropAll());
    const streams = [...this.#openClients]
      .map(({ connection }) => connection.stream)
      .filter((stream) => !stream.closed);
    const closed = streams.map((stream) => new Promise((resolve) => stream.once('close', resolve)));
    await this.#pool?.end();
    // The pool does not wait for idle connections. If the server hangs, they would keep the process alive.
    await Promise.all(closed);
    cancel();
  }

  async #acquireFromPool(): Promise<PoolClient> {
    // A `doubted` address does not delay reads while pooled connections still work.
    if (
      this.#isClosed ||
      (this.#needsSearch && ![...this.#openClients].some((client) => this.#pooledConnections.has(client)))
    )
      await this.#findAddress();
    this.#pool ??= this.#newPool();
    if (this.#pool.idleCount === 0 && this.#pool.totalCount >= this.settings.poolSize) this.#counters.poolWaits++;
    try {
      return await this.#pool.connect();
    } catch (error) {
      throw this.#onConnectFailure(error);
    }
  }

  #newPool(): Pool {
    const { settings } = this;
    // Built in advance, because the pool could not report an unreadable certificate.
    const configs = new Map(this.#addresses.map((address) => [address, clientConfig({ ...settings, ...address })]));
    const currentConfig = () => configs.get(this.#address) as ClientConfig;
    const open = this.#openClients;
    const pool = new Pool({
      Client: class extends clientClass(settings) {
        constructor() {
          super(currentConfig());
          trackIn(open, this);
        }
      },
      max: settings.poolSize,
      idleTimeoutMillis: POOL_IDLE_MS,
      connectionTimeoutMillis: currentConfig().connectionTimeoutMillis,
      // With the `verify` hook instead, the pool would leak the connection if its caller timed out in the meantime.
      // oxlint-disable-next-line typescript/no-misused-promises -- The pool awaits this hook, although its type says void.
      onConnect: (client) => this.#admitToPool(client as Client),
    });
    return pool.on('error', () => this.#counters.readsDisconnected++);
  }

  async #admitToPool(client: Client): Promise<void> {
    try {
      this.#pooledConnections.set(client, await this.#setUpAndCheckServer(client, this.settings));
    } catch (error) {
      // The pool reports the failure only when the connection has ended, and the server may not respond.
      drop(client);
      throw error;
    }
  }

  /** Sets up a new connection and checks its server. If that is a new primary, all other connections are dropped. */
  async #setUpAndCheckServer(client: Client, settings: PostgresSettings): Promise<Connection> {
    const localSettings = await setUpSession(client, settings);
    // `true`: this connection needs the primary.
    const server = await this.#identifyOrReject(client, true);
    // Fail if the connection was dropped meanwhile, or if a search of the hosts must come first. The latter happens
    // because the pool opens connections for queued reads by itself.
    if (!this.#openClients.has(client) || (this.#needsSearch && this.#addressState === 'unknown'))
      throw new PostgresFailure(
        'lost',
        'the primary has changed while this node was connecting to the database; the node reconnects',
      );
    if (server) {
      if (this.#server && !isSameTimeline(server, this.#server)) {
        this.#log?.warn(
          { event: 'postgres.primary_changed', server: addressText(this.#address), timeline: server.number },
          'the database has a new primary; reconnecting to it',
        );
        this.#dropAll(client);
      }
      this.#server = server;
      this.timelines.follow(server);
      this.timelines.onNewestPrimaryReached();
    }
    return { client, localSettings };
  }

  /**
   * Reads a server's identity, which is `undefined` if the engine has no timelines. `isSeekingPrimary` is false if this
   * is only the routine check of another host.
   * @throws PostgresFailure if this primary must not be used. Its kind, `lost`, means that the session is unusable.
   */
  async #identifyOrReject(client: Client, isSeekingPrimary: boolean): Promise<ServerIdentity | undefined> {
    if (this.settings.needsWritable) await rejectReadOnly(client);
    const server = await queryServerIdentity(client);
    if (!server) return undefined;
    const rejection =
      (await this.#checkForMissingData(client, server)) ??
      (await this.#checkForFormerPrimary(client, server, isSeekingPrimary));
    if (!rejection) return server;
    if (rejection.statusMessage)
      this.#rejection = { text: rejection.statusMessage, untilMs: this.#clock.monotonicMs() + REJECTION_REPORTED_MS };
    throw new PostgresFailure('lost', rejection.reason);
  }

  /** Rejects a server that lacks the store's data: a mistakenly promoted standby, or another installation. */
  async #checkForMissingData(client: Client, server: ServerIdentity): Promise<Rejection | undefined> {
    const { schema } = this.settings;
    if (!this.#server || this.#isFormerPrimary(server, this.timelines.newest)) return undefined;
    if (server.system === this.systemIdentifier)
      return checkForMistakenPromotion(client, schema, server, this.timelines);
    if ((await queryStoreContent(client, schema)) === CONTENT.data) return undefined;
    return {
      reason: 'the server is another PostgreSQL installation, and has no data of this store',
      // With a list of hosts, the real primary is probably just down.
      statusMessage: this.#addresses.length === 1 ? EMPTY_DATABASE_MESSAGE : undefined,
    };
  }

  /** Rejects a former primary. Must be the last check, because a promotion may become known during the other checks. */
  async #checkForFormerPrimary(
    client: Client,
    server: ServerIdentity,
    isSeekingPrimary: boolean,
  ): Promise<Rejection | undefined> {
    const { newest, latestTransaction } = this.timelines;
    if (!this.#isFormerPrimary(server, newest)) return undefined;
    // If the promoted server stays unreachable, the nodes may return to this one, provided that it lacks no commit.
    if (isSeekingPrimary && latestTransaction)
      this.timelines.onFormerPrimary(server, await hasTransaction(client, this.settings.schema, latestTransaction));
    return formerPrimaryRejection(server, newest);
  }

  /**
   * Whether `server` is a former primary, because its timeline is older than `newerTimeline`.
   * Exception: with a single configured address, a server that started after the promotion was first seen (`seenAtMs`)
   * is accepted. An operator must have pointed the address to it, for example after a restore. With several hosts, a
   * late start proves nothing, because the former primary may just have rebooted.
   */
  #isFormerPrimary(server: ServerIdentity | undefined, newerTimeline: Timeline | undefined): boolean {
    if (!server || !newerTimeline || !isNewerTimeline(newerTimeline, server)) return false;
    return this.#addresses.length > 1 || server.startedAtMs < newerTimeline.seenAtMs;
  }

  async #findAddress(): Promise<void> {
    if (this.#needsSearch && !this.#isClosed) {
      this.#search ??= this.#searchHosts().finally(() => {
        this.#search = undefined;
      });
      await this.#search;
    }
    if (this.#isClosed)
      throw new PostgresFailure('refused', 'the store is closed, because the node is stopping; retry at another node');
  }

  async #searchHosts(): Promise<void> {
    const address = await findPrimary(
      this.#addresses,
      (one) => this.#probe(one, true),
      this.#clock,
      this.systemIdentifier,
    );
    if (address !== this.#address) {
      this.#dropAll();
      this.#otherPrimaryWarnings.clear();
    }
    this.#address = address;
    this.#addressState = 'found';
  }

  /** Examines a host over a temporary connection. `isSeekingPrimary` is false for the routine check of other hosts. */
  async #probe(address: Address, isSeekingPrimary: boolean): Promise<Primary> {
    const settings = { ...this.settings, ...address };
    const config = { ...clientConfig(settings), query_timeout: settings.connectTimeoutMs ?? CONNECT_TIMEOUT_MS };
    const client = trackIn(this.#probes, new (clientClass(settings))(config));
    try {
      await client.connect();
      await ensurePrimary(client);
      const { latestTransaction } = this.timelines;
      return {
        address,
        identity: await this.#identifyOrReject(client, isSeekingPrimary),
        content: await queryStoreContent(client, settings.schema),
        latestTransactionPresence:
          latestTransaction && (await findTransaction(client, settings.schema, latestTransaction)),
        commitsWithoutStandby: latestTransaction !== undefined && (await canCommitWithoutStandby(client)),
      };
    } finally {
      this.end(client);
    }
  }

  /** Open connections are kept, because the server may only have reached its connection limit. */
  #onConnectFailure(error: unknown): PostgresFailure {
    this.#markAddressSuspect();
    return toPostgresFailure(error);
  }

  get #needsSearch(): boolean {
    return this.#addressState !== 'found' && this.#addresses.length > 1;
  }

  #markAddressSuspect(): void {
    if (this.#addressState === 'found') this.#addressState = 'doubted';
  }

  #reconnect(): void {
    this.#addressState = 'unknown';
    this.#dropAll();
  }

  #dropAll(except?: Client): void {
    for (const client of this.#openClients) if (client !== except) this.drop(client);
  }
}

function trackIn(clients: Set<Client>, client: Client): Client {
  clients.add(client);
  // Without a listener, an error would end the process. Callers receive the error through their pending query.
  client.on('error', () => undefined);
  // Deferred, so that the statements which fail with the connection are reported first.
  client.once('end', () => setImmediate(() => clients.delete(client)));
  return client;
}

function drop({ connection }: Client): void {
  connection.stream.destroy();
}
