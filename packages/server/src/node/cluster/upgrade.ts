// During a rolling upgrade, any node may still be rolled back, so no node may write or send anything that the previous
// release cannot read. This file decides when that ends, and the features of the new protocol version are *enabled*:
// 1. An operator calls `finish`. This node's store then *requires* the new version: older programs cannot open it.
// 2. The other nodes see that in this node's pings, and make their stores require the version too.
// 3. Once all stores require it, no node can be rolled back, and each node enables the features.
//
// A cluster whose stores were all created by the new version takes these steps without an operator. Step 3 does not
// wait for retired stores, which are rejected if they return with the previous release. A node also enables the
// features as soon as any peer reports them enabled, so a new disk does not depend on stores that are down.
//
// The features of `PROTOCOL_VERSION_MIN` cannot be turned off. So `start` makes the store require that
// version, and `version-gate.ts` keeps out the nodes whose stores do not require it.

import { MeridianError } from '@meridian/core/base/errors';
import { NO_SEQUENCE, type NodeName, type StoreName } from '@meridian/core/base/ids';
import type { AnnouncedVersions } from '@meridian/core/protocol/ping';
import { PREVIOUS_RELEASE, PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { Store } from '../../ports/store.ts';
import { PROTOCOL_METADATA, StoreFailedError, StoreFullError } from '../../ports/store.ts';
import type { Transport } from '../../ports/transport.ts';
import { Deadline, type RunningRequest, startRequest } from '../runtime/deadline.ts';
import { PING_MS } from '../runtime/limits.ts';
import { inBackground, pollUntil, sleep } from '../runtime/timing.ts';
import type { RequestOptions } from '../service/request.ts';
import type { UpgradeService, UpgradeStatus } from '../service/status.ts';
import type { Peer } from './peer.ts';
import type { Peers } from './peers.ts';

/** The protocol version of the first release, whose stores have no metadata entry with their versions. */
const FIRST_RELEASE = 9;

/** How long a request waits for a new cluster to enable its features, which takes a few pings. */
const NEW_CLUSTER_MS_MAX = 3_000;

/** The protocol versions that a store records in a metadata entry on its disk. */
interface StoredVersions {
  /**
   * The version that created the cluster. It starts as the version that created this store, and is lowered whenever a
   * peer reports an older one.
   */
  readonly madeBy: number;
  /** The version that this store requires. */
  readonly needed: number;
  /** The highest version that all stores are known to require. The features up to this version are enabled. */
  readonly neededByAll: number;
}

export interface UpgradeDependencies {
  readonly store: Store;
  readonly transport: Transport;
  readonly peers: Peers;
  /** Whether an operator has retired the store, so that an upgrade does not wait for it. */
  readonly isRetired: (store: StoreName) => boolean;
  /** Throws if an operator must take a step before the upgrade can be finished. */
  readonly ensureMayFinish?: () => void;
  readonly clock: Clock;
  readonly log: Log;
  /** The release number of this program, such as `0.12.0`, as opposed to its protocol version. */
  readonly program: string;
}

/** Tracks which protocol versions the stores require, and enables their features. */
export class Upgrade implements UpgradeService {
  readonly #dependencies: UpgradeDependencies;
  /** The newest protocol version that this program supports. */
  readonly #newestVersion: number;
  /**
   * Caches the parsed metadata entry (`noted`) together with its text. The text is compared on each use, because
   * another node of a shared store may change it.
   */
  #cachedEntry: { readonly text: string | undefined; readonly noted: StoredVersions };
  #runningUpdate: Promise<void> | undefined;

  constructor(dependencies: UpgradeDependencies) {
    this.#dependencies = dependencies;
    this.#newestVersion = dependencies.transport.newestVersion;
    this.#cachedEntry = {
      text: dependencies.store.metadataEntry(PROTOCOL_METADATA),
      noted: readStoredVersions(dependencies.store, this.#newestVersion),
    };
  }

  get #storedVersions(): StoredVersions {
    const { store } = this.#dependencies;
    const text = store.metadataEntry(PROTOCOL_METADATA);
    if (text !== this.#cachedEntry.text)
      this.#cachedEntry = { text, noted: readStoredVersions(store, this.#newestVersion) };
    return this.#cachedEntry.noted;
  }

  /**
   * Makes the store require `PROTOCOL_VERSION_MIN`, and sets the protocol version that the transport requires of
   * peers. Call it before the node writes anything, and before the transport starts.
   * @throws if the store does not require that version yet, and neither does that of a running node. The store's
   * versions are then left unchanged
   */
  async start(): Promise<void> {
    const { store, transport, log } = this.#dependencies;
    const isOld = Math.max(this.#storedVersions.madeBy, this.#storedVersions.needed) < PROTOCOL_VERSION_MIN;
    // A blank disk asks too, because it may replace a disk of such a cluster.
    if (this.#storedVersions.needed < PROTOCOL_VERSION_MIN) await this.#rejectOldCluster();
    while (!this.isEnabled(PROTOCOL_VERSION_MIN)) {
      await store.requireVersion(PROTOCOL_VERSION_MIN);
      // Compare and set, because another node of a shared store may have recorded higher versions meanwhile.
      const needed = Math.max(this.#storedVersions.needed, PROTOCOL_VERSION_MIN);
      const stored: StoredVersions = { ...this.#storedVersions, needed, neededByAll: PROTOCOL_VERSION_MIN };
      if (!(await store.replaceMetadataEntry(PROTOCOL_METADATA, this.#cachedEntry.text, JSON.stringify(stored))))
        await store.shared?.refresh();
    }
    if (isOld)
      log.warn(
        { event: 'upgrade.store_converted' },
        'the store was upgraded; releases before 0.12.0 can no longer open it',
      );
    // A new single-node cluster has no peers to wait for, so even its first write uses the newest rules.
    if (
      this.#otherNodes().length === 0 &&
      this.#storedVersions.madeBy >= this.#newestVersion &&
      !this.isEnabled(this.#newestVersion)
    )
      await this.#enable(this.#newestVersion);
    transport.requireVersion(this.#storedVersions.needed);
  }

  /**
   * Throws if other nodes have not finished the upgrade to the previous release. This node could not communicate with
   * them. And once its store requires that release, its pings would finish their upgrade, even after a rollback.
   */
  async #rejectOldCluster(): Promise<void> {
    // Each node that responds reports the range of protocol versions that it still accepts, from `oldest` on.
    const reported = await this.#dependencies.transport.askVersions();
    const outdatedPeers = this.#otherNodes().filter(
      ({ node }) => (reported.get(node)?.oldest ?? Infinity) < PROTOCOL_VERSION_MIN,
    );
    if (outdatedPeers.length === 0) return;
    throw new Error(
      `the upgrade to ${PREVIOUS_RELEASE} is not finished at ${outdatedPeers.map(({ node }) => node).join(', ')}. Stop all nodes, and then start them with this version. Or start the former release on this node again, upgrade all nodes to ${PREVIOUS_RELEASE}, and run "meridian upgrade finish"`,
    );
  }

  /** The protocol version that all stores require, as far as this node knows. Sent with each ping. */
  get neededByAll(): number {
    return this.#storedVersions.neededByAll;
  }

  /** The other nodes, excluding those of retired stores. */
  #otherNodes(): readonly Peer[] {
    const { peers, isRetired } = this.#dependencies;
    return [...peers.all()].filter(({ storeName }) => !isRetired(storeName));
  }

  /** Whether features that need this protocol version may be used. */
  isEnabled(version: number): boolean {
    return this.#storedVersions.neededByAll >= version;
  }

  /**
   * Checks that the features of `version` are enabled, and waits briefly if they are about to be, as in a new cluster.
   * Returns the request with its deadline.
   * @throws UPGRADE_NOT_READY. Its message begins with `allowedAction`: what the features will make possible
   */
  async ensureEnabled(version: number, allowedAction: string, options: RequestOptions): Promise<RunningRequest> {
    const { clock } = this.#dependencies;
    const request = startRequest(clock, options);
    const isDecided = (): boolean => this.isEnabled(version) || !this.#isEnabling(version);
    if (!isDecided()) await pollUntil(clock, Math.min(NEW_CLUSTER_MS_MAX, request.deadline.leftMs), isDecided);
    if (this.isEnabled(version)) return request;
    const waitingFor = this.#nodesBehind(version);
    const missing = waitingFor.length > 0 ? ` Missing: ${waitingFor.join(', ')}.` : '';
    const condition = this.#isEnabling(version)
      ? `all nodes have connected to each other.${missing}`
      : 'the upgrade is finished: meridian upgrade finish.';
    throw new MeridianError('UPGRADE_NOT_READY', `${allowedAction} once ${condition}`, { waitingFor });
  }

  /**
   * Whether the features of `version` will be enabled without further action: that version created the
   * cluster, or an operator has finished the upgrade to it.
   */
  #isEnabling(version: number): boolean {
    return (
      this.#oldestCreatingVersion(this.#peersWithKnownVersions()) >= version ||
      [...this.#dependencies.peers.all()].some((peer) => versionRequiredBy(peer) >= version)
    );
  }

  /** Whether no store known to this node was created by a program older than this version. */
  knowsNoStoreOlderThan(version: number): boolean {
    return this.#oldestCreatingVersion(this.#peersWithKnownVersions()) >= version;
  }

  /** The peers whose versions are known. Peers report them in their first ping, shortly after connecting. */
  #peersWithKnownVersions(): readonly Peer[] {
    return [...this.#dependencies.peers.all()].filter(
      ({ protocol, versions }) => protocol !== undefined && versions !== undefined,
    );
  }

  /** The versions of this program and its store, which every ping reports to the peers. */
  announcedVersions(): AnnouncedVersions {
    const { madeBy, needed } = this.#storedVersions;
    return { program: this.#dependencies.program, madeBy, needed };
  }

  /** Enables the features that the peer reports as enabled, as far as this program supports them. */
  onPing({ versions }: Peer): void {
    const version = Math.min(versions?.neededByAll ?? 0, this.#newestVersion);
    if (!this.isEnabled(version)) this.#updateInBackground(() => this.#enable(version));
    // Running the tick early shortens the time in which a new cluster writes by the rules of the previous release.
    else this.onTick();
  }

  /**
   * Called every `PING_MS`, to take steps 2 and 3. This store comes to require a version if any other store does, or if
   * no store was created by an older version.
   */
  onTick(): void {
    if (this.isEnabled(this.#newestVersion)) return;
    const others = this.#otherNodes();
    const { madeBy, needed } = this.#storedVersions;
    const oldest = Math.min(madeBy, ...others.map(({ versions }) => versions?.madeBy ?? madeBy));
    const versionToRequire = Math.min(
      Math.max(this.#oldestCreatingVersion(others), ...others.map(versionRequiredBy)),
      this.#newestVersion,
    );
    const neededByAll = Math.min(needed, ...others.map(versionRequiredBy), this.#newestVersion);
    if (!this.isEnabled(neededByAll)) this.#updateInBackground(() => this.#enable(neededByAll));
    else if (versionToRequire > needed) this.#updateInBackground(() => this.#require(versionToRequire));
    // Adopt the oldest `madeBy`. Otherwise an upgrade that replaces all disks one by one would look like a
    // new cluster, and finish by itself.
    else if (oldest < madeBy) this.#updateInBackground(() => this.#persist({ madeBy: oldest }));
  }

  /**
   * The oldest protocol version among the programs that created the stores of this node and of `others`, or 0
   * if any of them has not reported it. Features up to that version are enabled without an operator.
   */
  #oldestCreatingVersion(others: readonly Peer[]): number {
    return Math.min(this.#storedVersions.madeBy, ...others.map(({ versions }) => versions?.madeBy ?? 0));
  }

  status(): UpgradeStatus {
    const isFinished =
      this.isEnabled(this.#newestVersion) ||
      this.#oldestCreatingVersion(this.#peersWithKnownVersions()) >= this.#newestVersion;
    return {
      version: this.#dependencies.program,
      isFinished,
      waitingFor: isFinished ? [] : this.#nodesBehind(this.#newestVersion),
    };
  }

  /** The nodes that are unreachable or run a protocol version below `version`. */
  #nodesBehind(version: number): readonly NodeName[] {
    const { peers } = this.#dependencies;
    const isBehind = (peer: Peer) => !peers.isLive(peer) || (peer.protocol ?? 0) < version;
    return this.#otherNodes()
      .filter(isBehind)
      .map(({ node }) => node);
  }

  /**
   * Finishes a rolling upgrade: makes all stores require this program's protocol version, and resolves once they do.
   * @throws UPGRADE_NOT_READY if a node is unreachable or runs the previous release, or a step is missing; nothing was changed
   * @throws OUTCOME_UNKNOWN on a timeout; the nodes then continue by themselves
   */
  async finish(options: RequestOptions): Promise<UpgradeStatus> {
    const { clock } = this.#dependencies;
    const { waitingFor, isFinished } = this.status();
    if (isFinished) {
      await this.ensureEnabled(
        this.#newestVersion,
        'This cluster has no upgrade to finish. It enables all features',
        options,
      );
      return this.status();
    }
    if (waitingFor.length > 0) throw notReadyError(waitingFor);
    this.#dependencies.ensureMayFinish?.();
    const deadline = new Deadline(clock, options.timeoutMs);
    await this.#require(this.#newestVersion).catch((error: unknown) => {
      if (!(error instanceof StoreFailedError || error instanceof StoreFullError)) throw error;
      throw new MeridianError(
        'STORE_UNAVAILABLE',
        "This node could not record the upgrade in its store. Fix the cause that the node's log reports, and try again.",
      );
    });
    for (this.onTick(); !this.isEnabled(this.#newestVersion); this.onTick()) {
      if (deadline.isOver) throw this.#unconfirmedError();
      await sleep(clock, PING_MS / 10);
    }
    return this.status();
  }

  #unconfirmedError(): MeridianError {
    const unconfirmedNodes = this.#otherNodes()
      .filter((peer) => versionRequiredBy(peer) < this.#newestVersion)
      .map(({ node }) => node);
    return new MeridianError(
      'OUTCOME_UNKNOWN',
      `The upgrade is being finished, but ${unconfirmedNodes.join(', ')} did not confirm it in time. The nodes finish it by themselves: "meridian status" shows when they are done.`,
      { waitingFor: unconfirmedNodes },
    );
  }

  /**
   * Runs `change`, an update of the stored versions, in the background, unless another update is running. The next tick
   * or ping retries a failed or skipped update.
   */
  #updateInBackground(change: () => Promise<void>): void {
    if (this.#runningUpdate) return;
    this.#runningUpdate = change().finally(() => {
      this.#runningUpdate = undefined;
    });
    inBackground(this.#dependencies.log, 'changing the version that the store needs', this.#runningUpdate);
  }

  async #require(version: number): Promise<void> {
    const { store, transport } = this.#dependencies;
    if (this.#storedVersions.needed >= version) return;
    // Lock older programs out first, and only then record `needed`, which the pings report. If the second write is
    // lost, both are repeated later, which is harmless.
    await store.requireVersion(version);
    // Another node of a shared store may have recorded a higher version meanwhile, which must not be overwritten.
    await this.#persist({ needed: Math.max(this.#storedVersions.needed, version) });
    transport.requireVersion(version);
  }

  async #enable(version: number): Promise<void> {
    await this.#require(version);
    await this.#persist({ neededByAll: Math.max(this.#storedVersions.neededByAll, version) });
    this.#dependencies.log.info(
      { event: 'upgrade.protocol_required', protocol: version },
      'the cluster now requires this protocol version; nodes that lack it can no longer connect',
    );
  }

  #persist(change: Partial<StoredVersions>): Promise<void> {
    return this.#dependencies.store.setMetadataEntry(
      PROTOCOL_METADATA,
      JSON.stringify({ ...this.#storedVersions, ...change }),
    );
  }
}

function versionRequiredBy({ versions }: Peer): number {
  return versions?.needed ?? 0;
}

function readStoredVersions(store: Store, newest: number): StoredVersions {
  // A store without writes is treated as new. Another node of a shared store may have created it a moment ago.
  const madeBy = store.isNew || store.sequence === NO_SEQUENCE ? newest : FIRST_RELEASE;
  return {
    madeBy,
    needed: 0,
    neededByAll: 0,
    ...(JSON.parse(store.metadataEntry(PROTOCOL_METADATA) ?? '{}') as Partial<StoredVersions>),
  };
}

function notReadyError(waitingFor: readonly string[]): MeridianError {
  return new MeridianError(
    'UPGRADE_NOT_READY',
    `The upgrade cannot be finished yet: ${waitingFor.join(', ')} cannot be reached or runs an earlier version. Upgrade and start every node, then try again.`,
    { waitingFor },
  );
}
