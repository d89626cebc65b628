import { namespaceOfDatabase } from '@meridian/core/base/database-names';
import { DEFAULT_NAMESPACE } from '@meridian/core/cluster/placement/namespace';
import type { RequestOptions } from '../node/service/request.ts';
import type { Identity, Service } from '../node/service/service.ts';
import type { ClientCertificate } from '../ports/client-certificates.ts';
import { Budget } from './budget.ts';
import type { PushTarget } from './channels/pushes.ts';
import type { FrontEnd } from './front-end.ts';
import { Keyspace } from './keyspace.ts';
import { type Protocol, type RedisError, Rejection, rejection, toRedisError } from './protocol/replies.ts';
import { detachedCopy } from './protocol/values.ts';

/** The expected reply size, until the connection has had its first reply. */
const FIRST_REPLY_BYTES = 1024 * 1024;

const USER_LENGTH_MAX = 256;

/** The commands queued since `MULTI`. */
export interface MultiTransaction {
  readonly commands: (readonly string[])[];
  bytes: number;
  /** The keys that the commands name, capped slightly above the limit of a strong namespace. */
  readonly keys: Set<string>;
  mayWrite: boolean;
  /** Whether a command was rejected, so that none will run. */
  isAborted: boolean;
}

/** The keys watched with `WATCH`. */
export interface WatchState {
  readonly namespace: string;
  /** Each key's version at the time of `WATCH`. */
  readonly versions: Map<string, string>;
  /** The number of `WATCH` commands that have not succeeded. If there are any, `EXEC` is rejected. */
  unconfirmedWatchCount: number;
}

/** The state of one Redis connection, as set by its commands: the client's identity, namespace and transaction. */
export class Client {
  readonly frontEnd: FrontEnd;
  readonly id: number;
  /** The options for all of this client's requests. */
  readonly options: RequestOptions;
  /** Limits the CPU time and memory that this connection's commands use. */
  readonly budget: Budget;
  /** Changes only while no other command runs. */
  protocol: Protocol = 2;
  name = '';
  transaction: MultiTransaction | undefined;
  watched: WatchState | undefined;
  /** The expected size of each pending reply. */
  expectedReplyBytes = FIRST_REPLY_BYTES;
  /** Whether the client has sent `QUIT`. */
  hasSentQuit = false;
  /** Pushes pub/sub messages to the client. Set by the client's connection. */
  pushTarget: PushTarget | undefined;
  /** Set by the client's first subscribe command. */
  subscriptions: { readonly count: number; close(): void } | undefined;
  readonly #certificate: ClientCertificate | undefined;
  #user = DEFAULT_NAMESPACE;
  #database = 0;
  #authorization: string | undefined;
  #identity: Identity = { name: 'anonymous', service: undefined };
  #keyspace: Keyspace | undefined;

  constructor(
    frontEnd: FrontEnd,
    id: number,
    caller: Pick<RequestOptions, 'requestId' | 'address'>,
    certificate?: ClientCertificate,
  ) {
    this.frontEnd = frontEnd;
    this.id = id;
    this.budget = new Budget(frontEnd);
    this.options = {
      ...caller,
      // Redis clients cannot name a consistency level.
      level: 'eventual',
      isDefaultLevel: true,
      isOrderedWithUpdates: true,
      lastWrites: new Map(),
      timeoutMs: frontEnd.limits.operationTimeoutMs,
    };
    this.#certificate = certificate;
  }

  /** The Redis user name, which is the name of a namespace. */
  get user(): string {
    return this.#user;
  }

  get database(): number {
    return this.#database;
  }

  /**
   * Sets the user and token. That happens even if the token is wrong, so that the commands pipelined after the login do
   * not reach another namespace.
   */
  logIn(user: string, token: string): void {
    // Both strings are kept for the connection's lifetime, so they are truncated. No name or token is valid at the truncation length.
    this.#user = detachedCopy(user.slice(0, USER_LENGTH_MAX));
    this.#authorization =
      token === '' ? undefined : `Bearer ${detachedCopy(token.slice(0, this.frontEnd.limits.lineBytesMax))}`;
    this.#keyspace = undefined;
  }

  /** Restores the connection's initial state, except for the protocol: earlier commands may still need their replies. */
  reset(): void {
    this.subscriptions?.close();
    this.logIn(DEFAULT_NAMESPACE, '');
    this.select(0);
    Object.assign(this, { name: '', transaction: undefined, watched: undefined });
  }

  select(database: number): void {
    this.#database = database;
    this.#keyspace = undefined;
  }

  /** Resolves the client's current permissions. Connections outlive tokens, so this runs before each batch of commands. Never rejects. */
  identify(): Promise<void> | undefined {
    const identity = this.frontEnd.access.identify(this.#authorization, this.#certificate);
    if (identity instanceof Promise) return identity.then((resolvedIdentity) => this.#setIdentity(resolvedIdentity));
    this.#setIdentity(identity);
    return undefined;
  }

  /**
   * Like `identify`, for the client's subscriptions, which receive messages between commands.
   * @throws UNAUTHENTICATED
   */
  reidentify(): Service | Promise<Service> {
    const identity = this.frontEnd.access.identify(this.#authorization, this.#certificate);
    return identity instanceof Promise
      ? identity.then((resolvedIdentity) => this.#serviceOf(resolvedIdentity))
      : this.#serviceOf(identity);
  }

  #serviceOf(identity: Identity): Service {
    if (!identity.service) throw this.frontEnd.access.rejectCredentials(identity, this.options);
    return identity.service;
  }

  get isSubscribed(): boolean {
    return this.subscriptions !== undefined && this.subscriptions.count > 0;
  }

  /** In RESP2, a subscriber may send only a few commands. */
  get isResp2Subscriber(): boolean {
    return this.protocol === 2 && this.isSubscribed;
  }

  #setIdentity(identity: Identity): void {
    if (identity.service !== this.#identity.service) this.#keyspace = undefined;
    this.#identity = identity;
  }

  /** An identity has a `service`, the node's API with the client's permissions, only if it is authenticated. */
  get isLoggedIn(): boolean {
    return this.#identity.service !== undefined;
  }

  get namespace(): string {
    return namespaceOfDatabase(this.#user, this.#database);
  }

  /**
   * The key operations of the selected namespace, with this client's permissions.
   * @throws UNAUTHENTICATED, or REPLICA_UNAVAILABLE if the client's token cannot be verified
   */
  keyspace(): Keyspace {
    const service = this.#serviceOf(this.#identity);
    this.#keyspace ??= new Keyspace(this.frontEnd, this.budget, service, this.namespace, this.options, this.user);
    return this.#keyspace;
  }

  /** Converts any thrown value to an error reply. Errors that clients must not see are logged. */
  readonly toErrorReply = (thrown: unknown): RedisError => {
    const error = toRedisError(thrown);
    if (error instanceof Rejection) this.#logOnce(error);
    if (error) return error;
    const { requestId } = this.options;
    this.frontEnd.log.error(
      { event: 'redis.command_failed', requestId, err: thrown },
      'a Redis command failed with an internal error; please report this as a bug',
    );
    return rejection('INTERNAL', `The node failed unexpectedly. Look for ${requestId} in its log.`);
  };

  /**
   * Logs the first rejection of each kind, because some frameworks swallow every cache error. The
   * message is omitted, because it may quote a key.
   */
  #logOnce({ kind }: Rejection): void {
    const { loggedRejections, log } = this.frontEnd;
    if (loggedRejections.has(kind)) return;
    loggedRejections.add(kind);
    log.warn(
      { event: 'redis.command_rejected', requestId: this.options.requestId, address: this.options.address, kind },
      'rejected a Redis command; further rejections of this kind are not logged',
    );
  }
}
