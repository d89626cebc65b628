import { DEFAULT_NAMESPACE } from '@meridian/core/cluster/placement/namespace';
import type { RequestOptions } from '../node/service/request.ts';
import type { Identity, Service } from '../node/service/service.ts';
import type { ClientCertificate } from '../ports/client-certificates.ts';
import { Budget } from './budget.ts';
import type { Outlet } from './channels/pushes.ts';
import type { FrontEnd } from './front-end.ts';
import { Keyspace } from './keyspace.ts';
import { type Protocol, type RedisError, Rejection, redisErrorOf, rejection } from './protocol/replies.ts';
import { copyOf } from './protocol/values.ts';

/** The expected size of an answer, until the connection has had one. */
const FIRST_REPLY_BYTES = 1024 * 1024;

const USER_LENGTH_MAX = 256;

/** The commands since `MULTI`. */
export interface MultiTransaction {
  readonly commands: (readonly string[])[];
  bytes: number;
  /** The keys that they name, but not many more than a strong namespace allows. */
  readonly keys: Set<string>;
  mayWrite: boolean;
  /** One was refused, so none will run. */
  isAborted: boolean;
}

/** The keys since `WATCH`. */
export interface Watched {
  readonly namespace: string;
  /** The version that each key had then. */
  readonly versions: Map<string, string>;
  /** How many `WATCH` commands have not succeeded. After one, `EXEC` must not run as if its keys were not watched. */
  unconfirmed: number;
}

/** What the commands of one connection have set: who the client is, its namespace, its transaction. */
export class Client {
  readonly frontEnd: FrontEnd;
  readonly id: number;
  /** Of all its requests. */
  readonly options: RequestOptions;
  readonly budget: Budget;
  /** Changes only while no other command runs. */
  protocol: Protocol = 2;
  name = '';
  transaction: MultiTransaction | undefined;
  watched: Watched | undefined;
  /** The expected size of each answer that is not ready yet. */
  expectedBytes = FIRST_REPLY_BYTES;
  /** It has sent `QUIT`. */
  isLeaving = false;
  /** Set by its connection. */
  outlet: Outlet | undefined;
  /** Set by its first command that subscribes. */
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
      level: 'eventual',
      isDefaultLevel: true,
      isOrderedWithUpdates: true,
      lastWrites: new Map(),
      timeoutMs: frontEnd.limits.operationTimeoutMs,
    };
    this.#certificate = certificate;
  }

  /** The user is the name of a namespace. */
  get user(): string {
    return this.#user;
  }

  get database(): number {
    return this.#database;
  }

  /** Takes effect even if the token is wrong, so that the commands behind it do not reach another namespace. */
  logIn(user: string, token: string): void {
    // They are kept as long as the connection. Neither a name nor a token is valid at the length where it is cut.
    this.#user = copyOf(user.slice(0, USER_LENGTH_MAX));
    this.#authorization =
      token === '' ? undefined : `Bearer ${copyOf(token.slice(0, this.frontEnd.limits.lineBytesMax))}`;
    this.#keyspace = undefined;
  }

  /** As it was when it connected, but for the protocol: earlier commands may still have to be answered. */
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

  /** Finds out what the client may do now. Connections outlive tokens, so this comes before each batch of commands. Never rejects. */
  identify(): Promise<void> | undefined {
    const identity = this.frontEnd.access.identify(this.#authorization, this.#certificate);
    if (identity instanceof Promise) return identity.then((later) => this.#setIdentity(later));
    this.#setIdentity(identity);
    return undefined;
  }

  /** The same for its subscriptions, which get messages between commands. @throws UNAUTHENTICATED */
  reidentify(): Service | Promise<Service> {
    const identity = this.frontEnd.access.identify(this.#authorization, this.#certificate);
    return identity instanceof Promise ? identity.then((later) => this.#serviceOf(later)) : this.#serviceOf(identity);
  }

  #serviceOf(identity: Identity): Service {
    if (!identity.service) throw this.frontEnd.access.refuse(identity, this.options);
    return identity.service;
  }

  get isSubscribed(): boolean {
    return this.subscriptions !== undefined && this.subscriptions.count > 0;
  }

  /** In RESP2, a subscriber may send only a few commands. */
  get isOnlySubscriber(): boolean {
    return this.protocol === 2 && this.isSubscribed;
  }

  #setIdentity(identity: Identity): void {
    if (identity.service !== this.#identity.service) this.#keyspace = undefined;
    this.#identity = identity;
  }

  get isLoggedIn(): boolean {
    return this.#identity.service !== undefined;
  }

  get namespace(): string {
    return namespaceOf(this.#user, this.#database);
  }

  /** @throws UNAUTHENTICATED, or REPLICA_UNAVAILABLE if its token cannot be checked */
  keyspace(): Keyspace {
    const service = this.#serviceOf(this.#identity);
    this.#keyspace ??= new Keyspace(this.frontEnd, this.budget, service, this.namespace, this.options);
    return this.#keyspace;
  }

  /** The reply for anything that was thrown. What clients must not see is logged. */
  readonly failed = (thrown: unknown): RedisError => {
    const error = redisErrorOf(thrown);
    if (error instanceof Rejection) this.#logOnce(error);
    if (error) return error;
    const { requestId } = this.options;
    this.frontEnd.log.error(
      { event: 'redis.command_failed', requestId, err: thrown },
      'a Redis command failed with an internal error; please report this as a bug',
    );
    return rejection('INTERNAL', `The node failed unexpectedly. Look for ${requestId} in its log.`);
  };

  /** Some frameworks swallow every error of their cache. The text is left out, because it may quote a key. */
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

export const DATABASES = 16;

export function namespaceOf(user: string, database: number): string {
  return database === 0 ? user : `${user}-${database}`;
}
