import type { MeridianError } from '@meridian/core/base/errors';
import type { NodeName, RegionName } from '@meridian/core/base/ids';
import type { ClientCertificate } from '../../ports/client-certificates.ts';
import type { AccessService } from './access.ts';
import type { BackupService, RestoreService } from './backups.ts';
import type { ChannelService } from './channels.ts';
import type { ErasureService } from './erasure.ts';
import type { InspectionService } from './inspection.ts';
import type { KeyValueService, ListingService, SessionService } from './key-values.ts';
import type { LayoutService } from './layout.ts';
import type { DropService, LedgerService, NamespaceService } from './namespaces.ts';
import type { RequiredOnAnyKey, RequiredPermission } from './permissions.ts';
import type { ChangeService, ComparisonService, ImportService, RefillService } from './replication.ts';
import type { Caller } from './request.ts';
import type { SeveralKeysService } from './several-keys.ts';
import type { DemandService, SlowRequestService, StatusService, UpgradeService } from './status.ts';
import type { TransactionService } from './transactions.ts';
import type { WatchService } from './watch.ts';

/**
 * The node's API for front ends (HTTP or Redis), grouped by the subsystem that handles the calls.
 * Calls fail with a `MeridianError` from the table in core/base/errors.
 */
export interface Service {
  /** Reads and writes of single keys. They throw REPLICA_UNAVAILABLE while this node's store is not part of the cluster's layout. */
  readonly keyValues: KeyValueService;
  /** Atomic multi-key operations, in both eventual and strong namespaces. */
  readonly severalKeys: SeveralKeysService;
  readonly transactions: TransactionService;
  readonly listing: ListingService;
  readonly watches: WatchService;
  readonly channels: ChannelService;
  /** Merges session tokens. API tokens are managed by `access`. */
  readonly tokens: SessionService;
  readonly namespaces: NamespaceService;
  /** Drops namespaces, and restores dropped ones. */
  readonly drops: DropService;
  readonly ledger: LedgerService;
  readonly recordImport: ImportService;
  /** Runs anti-entropy repair on request. */
  readonly storeComparison: ComparisonService;
  /** Makes a store that has lost rows copy its keys from the other replicas again. */
  readonly refills: RefillService;
  readonly changeFeed: ChangeService;
  readonly status: StatusService;
  readonly inspection: InspectionService;
  readonly slowRequests: SlowRequestService;
  /** Reports the hottest keys. */
  readonly demand: DemandService;
  readonly upgrade: UpgradeService;
  readonly layout: LayoutService;
  /** Physically removes the data of deleted and expired keys from the disk. */
  readonly erasure: ErasureService;
  readonly backups: BackupService;
  readonly backupRestore: RestoreService;
  readonly access: AccessService;
  readonly node: NodeName;
  readonly region: RegionName;
  /** The client that this service is for, or `undefined` if the client is not authenticated. */
  readonly client: ClientIdentity | undefined;
  /**
   * Checks a cluster-wide permission for work that a front end does on its own, such as serving metrics or emulating network links. If the
   * work is an administrative change, `act` names it for the audit log.
   * @throws FORBIDDEN, UNAUTHENTICATED
   */
  permit(verb: 'monitor' | 'admin', caller: Caller, act?: string): void;
  /**
   * Checks a permission early, so that a request can be rejected before its body is read or before the
   * first of several calls. It grants nothing, because each call is still checked.
   * @throws FORBIDDEN, UNAUTHENTICATED
   */
  checkAhead(permission: RequiredPermission | RequiredOnAnyKey, caller: Caller): void;
  /** Whether the client may write or delete a key. A client that may not must never block others on that key. */
  mayChange(namespace: string, key: string): boolean;
}

/** An authenticated client. */
export interface ClientIdentity {
  /** The client's unique name, which is the same on all nodes. */
  readonly name: string;
  readonly roles: readonly string[];
}

/** The result of authenticating a request. */
export interface Identity {
  /** The name by which the log refers to the client. */
  readonly name: string;
  /** The service, restricted to the client's permissions. `undefined` if the request must be rejected, whatever it asks for. */
  readonly service: Service | undefined;
  /** Set if the credentials could not be verified at the moment, although they may be valid. */
  readonly isUnchecked?: boolean;
}

/** Authenticates clients, and gives each a service that is restricted to its permissions. Front ends get the service only from here. */
export interface ServiceAccess {
  /** Whether access control is off. Every client may then do everything, so there is nothing to check or to log. */
  readonly isOpen: boolean;
  /**
   * Authenticates a request by its `Authorization` header or, without one, by its client certificate. Returns
   * a promise only for a token that is new to this node. The promise never rejects.
   */
  identify(authorization: string | undefined, certificate?: ClientCertificate): Identity | Promise<Identity>;
  /** The service for requests that need no credentials. It rejects every call that requires a permission. */
  readonly publicService: Service;
  /** Logs that a request was rejected because of its credentials, and returns the error for the client. */
  rejectCredentials(identity: Identity, caller: Caller): MeridianError;
  /** Logs the number of rejected requests that were too many to log individually. Call this when the node stops. */
  stop(): void;
}
