// The client's administrative calls. Each validates its arguments, sends a request, and checks the response.
// - `requests.ask(method, path, body, fields)` sends a request, throws for an error status, and returns the parsed
//   response. Among the `fields`, `waitMs` extends the timeout, and `repeated: 'same'` marks the request as idempotent,
//   so that it may be retried on another node.

import { MeridianRequestError, notMeridianError } from './api/errors.ts';
import type { RequestOptions, WriteOptions } from './api/options.ts';
import type * as Api from './api/types.ts';
import { ttlOf } from './arguments/envelopes.ts';
import { expectNoOptions, validateOptions } from './arguments/given-options.ts';
import { argumentText, argumentTexts, type Json, jsonObject } from './arguments/json-text.ts';
import { namespacePath, type Path, path, segment } from './arguments/paths.ts';
import { LIMIT, NUMBER, optional, TEXT, validateArgument } from './arguments/validators.ts';
import { ensureSuccess } from './http/responses.ts';
import { JSON_BODY, type Requests } from './requests/requests.ts';

/**
 * The extra wait for `sync`, which can be slow. Some platforms abort a request after five minutes without a response.
 */
const SYNC_WAIT_MS = 280_000;
/** Allows the alert webhook ten seconds for each of its two messages: the test alert and its resolution. */
const TEST_ALERT_WAIT_MS = 20_000;

/** The client's administrative API: namespaces, access control, layout and health. */
export class ClusterClient {
  readonly #requests: Requests;

  // Wraps the methods that take no options, so that options passed anyway cause an error. Each number is
  // the method's argument count. The fields of settings and layouts are validated by the nodes.
  static {
    expectNoOptions(ClusterClient.prototype, {
      namespaces: 0,
      namespace: 1,
      droppedNamespaces: 0,
      health: 0,
      isReady: 1,
      regions: 0,
      slowRequests: 0,
      busiestKeys: 0,
      machine: 0,
      erasure: 0,
      history: 0,
      grants: 0,
      tokens: 0,
      roles: 0,
      upgradeStatus: 0,
      layout: 0,
      planLayout: 1,
      layoutChange: 0,
      metrics: 0,
      metricsSummary: 0,
      backups: 0,
      disputes: 0,
      previewDropRestored: 2,
      changes: 2,
      namespaceId: 1,
      nodeRegion: 1,
      reportDeletion: 3,
      createNamespace: 2,
      putNamespace: 2,
      revokeToken: 1,
      putRole: 2,
      deleteRole: 1,
      finishUpgrade: 0,
      sendTestAlert: 0,
      retireStore: 1,
      refillStore: 1,
      keepRows: 1,
      dropRestored: 1,
      acceptLoss: 0,
      startAlone: 0,
      beginErasure: 1,
      changeLayout: 2,
      steerLayoutChange: 1,
      wan: 1,
      prepareRestore: 2,
      restoreAccess: 1,
      replicate: 1,
      sync: 1,
    });
  }

  constructor(requests: Requests) {
    this.#requests = requests;
  }

  async namespaces(): Promise<readonly Api.NamespaceInfo[]> {
    return this.#list(path`/namespaces`, 'namespaces');
  }

  async namespace(name: string): Promise<Api.NamespaceInfo> {
    return this.#requests.withField<Api.NamespaceInfo>(await this.#requests.ask('GET', namespacePath(name)), 'mode');
  }

  /** The id changes when a namespace is recreated, or restored from a backup. */
  async namespaceId(name: string): Promise<string> {
    const response = await this.#requests.ask('GET', path`${namespacePath(name)}/partitions`);
    return this.#requests.withField<{ readonly id: string }>(response, 'id').id;
  }

  /** The region of the node that gets this client's requests. Unlike `health`, it needs only a permission in the namespace. */
  async nodeRegion(namespace: string): Promise<string> {
    const response = await this.#requests.ask('GET', path`${namespacePath(namespace)}/partitions`);
    return this.#requests.withField<{ readonly region: string }>(response, 'region').region;
  }

  /** Records in the audit log that the caller has deleted keys with this prefix one by one. It deletes nothing. */
  async reportDeletion(namespace: string, prefix: string, deleted: number): Promise<void> {
    await this.#requests.ask(
      'POST',
      path`${namespacePath(namespace)}/deletions`,
      bodyFromFields({
        prefix: validateArgument('prefix', prefix, TEXT),
        deleted: validateArgument('deleted', deleted, NUMBER),
      }),
    );
  }

  /**
   * Creates a namespace. Of several calls with the same name, in any regions, only one succeeds. The
   * name of a dropped namespace can be reused.
   * @throws MeridianRequestError CONDITION_FAILED if the namespace exists.
   */
  async createNamespace(name: string, settings: Api.NamespaceSettings = {}): Promise<Api.NamespaceInfo> {
    const body = argumentText('settings', withNullLimits(settings));
    const headers = { ...JSON_BODY, 'if-none-match': '*' };
    const response = await this.#requests.connection.send({ method: 'PUT', path: namespacePath(name), headers, body });
    return this.#requests.withField<Api.NamespaceInfo>(this.#requests.json(ensureSuccess(response)), 'mode');
  }

  /** Creates a namespace, or changes the given settings of an existing one. Changing `placement` moves its data. */
  async putNamespace(name: string, settings: Api.NamespaceSettings): Promise<Api.NamespaceInfo> {
    return this.#requests.withField<Api.NamespaceInfo>(
      await this.#requests.ask('PUT', namespacePath(name), bodyFromArgument('settings', withNullLimits(settings))),
      'mode',
    );
  }

  /**
   * Drops a namespace, and returns the time until which it can be restored. With `purge`, its data is removed
   * immediately, and that time is `null`. `purge` also works on an already dropped namespace. If an earlier
   * namespace of this name can still be restored, `purge` needs the `id` of the one to remove. `databases` lists the
   * numbered Redis databases that went with it, if there were any.
   */
  async dropNamespace(
    name: string,
    options?: { readonly purge?: boolean; readonly id?: string },
  ): Promise<{ readonly restorableUntil: string | null; readonly databases?: readonly string[] }> {
    const { purge, id } = validateOptions('dropNamespace', options, ['purge', 'id']);
    const query = { confirm: name, purge: purge ? 'true' : undefined, id };
    const response = ensureSuccess(
      await this.#requests.connection.send({ method: 'DELETE', path: namespacePath(name), query }),
    );
    if (response.status !== 204) throw notMeridianError(this.#requests.connection.endpoint, response.status);
    const databases = response.headers.get('meridian-dropped-databases')?.split(',');
    return { restorableUntil: response.headers.get('meridian-restorable-until'), ...(databases && { databases }) };
  }

  /**
   * Restores a dropped namespace with its data and settings. `id` comes from `droppedNamespaces`;
   * without it, the most recently dropped namespace is restored. With `replace`, it replaces the live
   * namespace of this name, which then becomes restorable itself.
   */
  async restoreNamespace(
    name: string,
    id?: string,
    options?: { readonly replace?: boolean },
  ): Promise<Api.NamespaceInfo> {
    const { replace } = validateOptions('restoreNamespace', options, ['replace']);
    const body = bodyFromFields({
      id: id === undefined ? undefined : validateArgument('id', id, TEXT),
      replace: replace || undefined,
    });
    const restored = await this.#requests.ask('POST', path`${namespacePath(name)}/restore`, body);
    return this.#requests.withField<Api.NamespaceInfo>(restored, 'mode');
  }

  /** Lists the dropped namespaces that can be restored. */
  async droppedNamespaces(): Promise<readonly Api.DroppedNamespace[]> {
    const response = await this.#requests.ask('GET', path`/namespaces`, undefined, { query: { dropped: true } });
    return this.#requests.listIn(response, 'dropped');
  }

  /**
   * Returns the node's health. An unhealthy node responds with 503, which is not treated as an error here.
   * @throws MeridianRequestError FORBIDDEN if the token may see only the node's overall status
   */
  async health(): Promise<Api.Health> {
    const response = await this.#requests.connection.send({ method: 'GET', path: path`/health` });
    const isHealth = response.status < 400 || response.status === 503;
    const health = this.#requests.json(isHealth ? response : ensureSuccess(response)) as Partial<Api.Health> | null;
    // A 503 from a server that is not a Meridian node is an error.
    if (typeof health?.node !== 'string') ensureSuccess(response);
    if (typeof health?.status === 'string' && health.node === undefined)
      throw healthHiddenError(this.#requests.options.token);
    return this.#requests.withField<Api.Health>(health, 'node');
  }

  async isReady(timeoutMs: number): Promise<boolean> {
    const response = this.#requests.connection.send({
      method: 'GET',
      path: path`/health/ready?data=false`,
      timeoutMs: validateArgument('timeoutMs', timeoutMs, optional(LIMIT)),
    });
    return response.then(
      ({ status }) => status < 400,
      () => false,
    );
  }

  async regions(): Promise<readonly Api.RegionStatus[]> {
    return this.#list(path`/admin/regions`, 'regions');
  }

  /** The hot keys: those that this node's clients used most in the last minute, limited to keys that this client may list. */
  async busiestKeys(): Promise<readonly Api.BusyKey[]> {
    return this.#list(path`/admin/busy-keys`, 'keys');
  }

  /** Stats on this node's clock, disk and open files. */
  async machine(): Promise<Api.MachineFigures> {
    return this.#requests.withField<Api.MachineFigures>(
      await this.#requests.ask('GET', path`/admin/machine`),
      'clockMs',
    );
  }

  /**
   * Starts a step of `meridian erase`, the command that purges deleted data from disk, on this node. `remove` garbage
   * collects deleted and expired keys. `erase` also clears overwritten fields, and rewrites the store's files.
   */
  async beginErasure(step: 'remove' | 'erase'): Promise<Api.ErasureStatus> {
    const response = await this.#requests.ask(
      'POST',
      path`/admin/erasure`,
      bodyFromFields({ step: validateArgument('step', step, TEXT) }),
      {
        repeated: 'same',
      },
    );
    return this.#requests.withField<Api.ErasureStatus>(response, 'phase');
  }

  async erasure(): Promise<Api.ErasureStatus> {
    return this.#requests.withField<Api.ErasureStatus>(await this.#requests.ask('GET', path`/admin/erasure`), 'phase');
  }

  /** Makes the node send a test alert and its resolution to its webhook. Resolves with the reason if that fails. */
  async sendTestAlert(): Promise<string | undefined> {
    const response = await this.#requests.ask('POST', path`/admin/test-alert`, undefined, {
      waitMs: TEST_ALERT_WAIT_MS,
    });
    return this.#requests.withField<{ readonly problem: string | null }>(response, 'problem').problem ?? undefined;
  }

  /** The slowest key operations on this node in the last 15 minutes, slowest first. */
  async slowRequests(): Promise<readonly Api.SlowRequest[]> {
    return this.#list(path`/admin/requests`, 'requests');
  }

  /** This node's metrics for the last hour, and its recent events. */
  async history(): Promise<Api.NodeHistory> {
    return this.#requests.withList<Api.NodeHistory>(await this.#requests.ask('GET', path`/admin/history`), 'periods');
  }

  /** This client's permissions. */
  async grants(): Promise<readonly Api.Grant[]> {
    return this.#list(path`/admin/grants`, 'grants');
  }

  async tokens(): Promise<readonly Api.TokenInfo[]> {
    return this.#list(path`/admin/tokens`, 'tokens');
  }

  /** Creates an API token with these roles. Without `ttlSeconds`, it never expires. */
  async createToken(
    name: string,
    options: { readonly roles: readonly string[] } & Pick<WriteOptions, 'ttlSeconds' | 'ttl'>,
  ): Promise<Api.NewToken> {
    const { roles, ...ttlFields } = validateOptions('createToken', options, ['roles', 'ttlSeconds', 'ttl']);
    return this.#requests.withField<Api.NewToken>(
      await this.#requests.ask(
        'POST',
        path`/admin/tokens`,
        bodyFromFields({ name: validateArgument('name', name, TEXT), roles, ttl: ttlOf(ttlFields) ?? null }),
      ),
      'token',
    );
  }

  /** Revokes a token. It stops working within 5 seconds in every reachable region. */
  async revokeToken(id: string): Promise<void> {
    await this.#requests.ask('DELETE', path`/admin/tokens/${segment('id', id)}`);
  }

  async roles(): Promise<readonly Api.RoleInfo[]> {
    return this.#list(path`/admin/roles`, 'roles');
  }

  /** Creates a role, or replaces all its grants. */
  async putRole(name: string, grants: readonly Api.Grant[]): Promise<Api.RoleInfo> {
    const response = await this.#requests.ask(
      'PUT',
      path`/admin/roles/${segment('name', name)}`,
      bodyFromFields({ grants }),
    );
    return this.#requests.withField<Api.RoleInfo>(response, 'grants');
  }

  async deleteRole(name: string): Promise<void> {
    await this.#requests.ask('DELETE', path`/admin/roles/${segment('name', name)}`);
  }

  async upgradeStatus(): Promise<Api.UpgradeStatus> {
    return this.#requests.withField<Api.UpgradeStatus>(
      await this.#requests.ask('GET', path`/admin/upgrade`),
      'isFinished',
    );
  }

  /**
   * Enables the features that the previous release does not support. After that, no node can be rolled back to that release.
   * @throws MeridianRequestError UPGRADE_NOT_READY while a node runs the previous release or is unreachable
   */
  async finishUpgrade(): Promise<Api.UpgradeStatus> {
    const response = await this.#requests.ask('POST', path`/admin/upgrade`, bodyFromFields({ action: 'finish' }), {
      repeated: 'same',
    });
    return this.#requests.withField<Api.UpgradeStatus>(response, 'isFinished');
  }

  /** The layout that the nodes agreed on. */
  async layout(): Promise<Api.LayoutInfo> {
    return this.#requests.withList<Api.LayoutInfo>(await this.#requests.ask('GET', path`/admin/layout`), 'regions');
  }

  /**
   * Retires a lost store, so that the other stores continue without it.
   * @throws MeridianRequestError LAYOUT_CONFLICT if the store is up, or has the only replica of some keys
   */
  async retireStore(store: string): Promise<Api.LayoutInfo> {
    const response = await this.#requests.ask(
      'POST',
      path`/admin/layout`,
      bodyFromFields({ action: 'retire', store: validateArgument('store', store, TEXT) }),
      { repeated: 'same' },
    );
    return this.#requests.withList<Api.LayoutInfo>(response, 'regions');
  }

  /**
   * Strong keys are not served after a majority of their replicas lost their disks, because acknowledged writes may be
   * gone. This accepts that data loss, so that the keys are served again. If no loss is known, as after all disks were
   * rolled back to a snapshot, it raises the key versions in all strong namespaces, so that old ones are not reused.
   */
  async acceptLoss(): Promise<Api.AcceptedLoss> {
    const response = await this.#requests.ask('POST', path`/admin/loss`, bodyFromFields({ action: 'accept' }), {
      repeated: 'same',
    });
    return this.#requests.withList<Api.AcceptedLoss>(response, 'stores');
  }

  /**
   * Makes a store that has lost rows copy them from the other replicas. Resolves once copying has started.
   * @throws MeridianRequestError LAYOUT_CONFLICT if any store is down, or another is being bootstrapped
   */
  async refillStore(store: string): Promise<Api.StartedRefill> {
    const body = bodyFromFields({ store: validateArgument('store', store, TEXT) });
    const response = await this.#requests.ask('POST', path`/admin/refill`, body, { repeated: 'same' });
    return this.#requests.withField<Api.StartedRefill>(response, 'store');
  }

  /**
   * Makes a store go on with a table of records that was emptied or restored alone. It keeps even rows of deleted keys.
   * @throws MeridianRequestError LAYOUT_CONFLICT if the store is down, or its tables match
   */
  async keepRows(store: string): Promise<Api.StartedRefill> {
    const body = bodyFromFields({ store: validateArgument('store', store, TEXT) });
    const response = await this.#requests.ask('POST', path`/admin/keep-rows`, body, { repeated: 'same' });
    return this.#requests.withField<Api.StartedRefill>(response, 'store');
  }

  /** The keys that one store has, and that another has either lost or deleted. */
  async disputes(): Promise<readonly Api.Dispute[]> {
    const response = await this.#requests.ask('GET', path`/admin/disputes`);
    return this.#requests.withList<{ disputes: readonly Api.Dispute[] }>(response, 'disputes').disputes;
  }

  /** Counts what `dropRestored` would erase in one part of a store. Repeat it with each `cursor`, until that is `null`. */
  async previewDropRestored(store: string, cursor?: string): Promise<Api.DropPreview> {
    const body = bodyFromFields({
      store: validateArgument('store', store, TEXT),
      cursor: validateArgument('cursor', cursor, optional(TEXT)),
    });
    const response = await this.#requests.ask('POST', path`/admin/drop-restored/preview`, body, { repeated: 'same' });
    return this.#requests.withList<Api.DropPreview>(response, 'samples');
  }

  /**
   * Refills a store that got old rows back, and erases its keys that all other replicas lack. Resolves once copying has
   * started.
   * @throws MeridianRequestError LAYOUT_CONFLICT if any store is down, or is being bootstrapped
   */
  async dropRestored(store: string): Promise<Api.StartedRefill> {
    const body = bodyFromFields({ store: validateArgument('store', store, TEXT) });
    const response = await this.#requests.ask('POST', path`/admin/drop-restored`, body, { repeated: 'same' });
    return this.#requests.withField<Api.StartedRefill>(response, 'store');
  }

  /**
   * Lets the first node of a new cluster serve requests before it has contacted a peer. Use a
   * client with only that node's endpoint.
   */
  async startAlone(): Promise<Api.LoneStart> {
    const response = await this.#requests.ask('POST', path`/admin/start`, bodyFromFields({ action: 'alone' }), {
      repeated: 'same',
    });
    return this.#requests.withField<Api.LoneStart>(response, 'wasWaiting');
  }

  /**
   * Dry run of a layout change: reports which data would move. Without `layout`, plans a rebalance of each
   * region's stores.
   * @throws MeridianRequestError LAYOUT_CONFLICT if the change is impossible, with the reason
   */
  async planLayout(layout?: Api.WantedLayout): Promise<Api.LayoutPlan> {
    const response = await this.#requests.ask(
      'POST',
      path`/admin/rebalance`,
      bodyFromFields({ dryRun: true, layout }),
      {
        repeated: 'same',
      },
    );
    return this.#requests.withList<Api.LayoutPlan>(response, 'moves');
  }

  /**
   * Starts an online layout change. Without `layout`, rebalances the stores of each region. `version` is
   * the version returned with the plan. `layoutChange` reports the progress.
   * @throws MeridianRequestError LAYOUT_CONFLICT if the change is impossible, or the layout has changed since the plan
   */
  async changeLayout(layout: Api.WantedLayout | undefined, version: number): Promise<Api.LayoutChange> {
    const response = await this.#requests.ask(
      'POST',
      path`/admin/rebalance`,
      bodyFromFields({ dryRun: false, version, layout }),
    );
    return this.#requests.withList<Api.LayoutChange>(response, 'waitingFor');
  }

  /** The progress of the layout change, and what it is waiting for. */
  async layoutChange(): Promise<Api.LayoutChange> {
    return this.#requests.withList<Api.LayoutChange>(
      await this.#requests.ask('GET', path`/admin/rebalance`),
      'waitingFor',
    );
  }

  /**
   * Pauses, resumes or cancels the layout change. Does nothing if none is in progress.
   * @throws MeridianRequestError LAYOUT_CONFLICT if it is too late to cancel
   */
  async steerLayoutChange(action: 'pause' | 'resume' | 'cancel'): Promise<Api.LayoutChange> {
    const response = await this.#requests.ask(
      'POST',
      path`/admin/rebalance`,
      bodyFromFields({ action: validateArgument('action', action, TEXT) }),
      { repeated: 'same' },
    );
    return this.#requests.withList<Api.LayoutChange>(response, 'waitingFor');
  }

  /** Compares the replicas of a key, without repairing them. Needs the permissions `read` and `monitor`. */
  async inspectKey(key: string, options?: Pick<RequestOptions, 'namespace'>): Promise<Api.KeyInspection> {
    const namespace = this.#requests.namespaceOf(validateOptions('inspectKey', options, ['namespace']));
    const query = {
      key: validateArgument('key', key, TEXT),
      namespace: validateArgument('namespace', namespace, TEXT),
    };
    return this.#requests.withList<Api.KeyInspection>(
      await this.#requests.ask('GET', path`/admin/inspect`, undefined, { query }),
      'replicas',
    );
  }

  /** Lists each store's partitions of a namespace, and the partitions that a layout change is moving. */
  async rings(options?: Pick<RequestOptions, 'namespace'>): Promise<Api.RegionRings> {
    const namespace = this.#requests.namespaceOf(validateOptions('rings', options, ['namespace']));
    const query = { namespace: validateArgument('namespace', namespace, TEXT) };
    return this.#requests.withList<Api.RegionRings>(
      await this.#requests.ask('GET', path`/admin/rings`, undefined, { query }),
      'regions',
    );
  }

  /** Shows which stores hold the replicas of a key, and why. For a whole namespace, use `rings`. */
  async ring(key: string, options?: Pick<RequestOptions, 'namespace'>): Promise<Api.RingAnswer> {
    const namespace = this.#requests.namespaceOf(validateOptions('ring', options, ['namespace']));
    const query = {
      key: validateArgument('key', key, TEXT),
      namespace: validateArgument('namespace', namespace, TEXT),
    };
    return this.#requests.withList<Api.RingAnswer>(
      await this.#requests.ask('GET', path`/admin/ring`, undefined, { query }),
      'preferenceList',
    );
  }

  async metrics(): Promise<unknown> {
    return this.#requests.ask('GET', path`/admin/metrics`);
  }

  /** The node's rates, latency, errors, lag, keys and memory. */
  async metricsSummary(): Promise<Api.MetricsSummary> {
    const response = await this.#requests.ask('GET', path`/admin/metrics`, undefined, { query: { format: 'summary' } });
    return this.#requests.withList<Api.MetricsSummary>(response, 'unreachablePeers');
  }

  /** Applies `change`, if given, and returns this node's emulated WAN links. Works only on nodes that run with `--wan-lab`. */
  async wan(change?: Api.WanChange): Promise<Api.WanStatus> {
    const body = bodyFromArgument('change', change ?? undefined);
    const pendingResponse = this.#requests.ask(body ? 'POST' : 'GET', path`/admin/wan`, body);
    return this.#requests.withList<Api.WanStatus>(await pendingResponse, 'regions');
  }

  /** The last backup of each store since its node started. */
  async backups(): Promise<Api.BackupStatus> {
    return this.#requests.withList<Api.BackupStatus>(await this.#requests.ask('GET', path`/admin/backups`), 'stores');
  }

  /**
   * Starts an incremental backup of every store to `target`: a directory that all nodes can write to, or a
   * bucket. `backups` reports the progress. `publicKey` encrypts the backup for the key's owner. `takeOver`
   * lets a restored cluster continue the backups of the lost cluster. `region` says where the target is, which a
   * namespace with a `residency` needs.
   */
  async startBackup(
    target: string,
    options?: { readonly publicKey?: string; readonly takeOver?: boolean; readonly region?: string },
  ): Promise<Api.BackupStatus> {
    const { publicKey, takeOver, region } = validateOptions('startBackup', options, [
      'publicKey',
      'takeOver',
      'region',
    ]);
    const response = await this.#requests.ask(
      'POST',
      path`/admin/backups`,
      bodyFromFields({ target: validateArgument('target', target, TEXT), publicKey, takeOver, region }),
      { repeated: 'same' },
    );
    return this.#requests.withList<Api.BackupStatus>(response, 'stores');
  }

  /**
   * Creates a hidden namespace to be filled with `restoreRecords`, and returns its id.
   * `restoreNamespace` with `replace` then swaps it in for the live namespace.
   * Two settings describe the namespace in the backup:
   * - `formerGeneration`: its generation, which rises each time that its name is reused. The restore raises it.
   * - `formerVersionBase`: the version at which its keys started. New versions start far above it.
   */
  async prepareRestore(
    name: string,
    settings: Api.NamespaceSettings & {
      readonly formerGeneration?: number;
      readonly formerVersionBase?: number;
    } = {},
  ): Promise<string> {
    const response = await this.#requests.ask(
      'POST',
      path`/admin/restore/${segment('name', name)}`,
      bodyFromArgument('settings', withNullLimits(settings)),
    );
    return this.#requests.withField<{ readonly id: string }>(response, 'id').id;
  }

  /**
   * Writes values from a backup. `into` is the name of a namespace, or the id of a prepared namespace.
   * Keys that have a value keep it, unless `replace` is true. Pass the option `repeated: true` if an earlier attempt
   * failed, since that may have written only some of a key's values.
   */
  async restoreRecords(
    into: string,
    records: readonly Api.RestoredRecord[],
    options?: { readonly replace?: boolean; readonly repeated?: boolean },
  ): Promise<Api.RestoreCounts> {
    const { replace = false, repeated } = validateOptions('restoreRecords', options, ['replace', 'repeated']);
    const response = await this.#requests.ask(
      'POST',
      path`/admin/restore`,
      // The caller's `repeated` is a body field. It is unrelated to `repeated: 'same'`, which allows retries.
      bodyFromFields({ into: validateArgument('into', into, TEXT), replace, repeated, records }),
      { repeated: 'same' },
    );
    return this.#requests.withField<Api.RestoreCounts>(response, 'written');
  }

  /** Adds the roles and tokens of a backup, and returns how many were new. An existing role keeps its permissions. */
  async restoreAccess(access: Api.RestoredAccess): Promise<{ readonly roles: number; readonly tokens: number }> {
    const response = await this.#requests.ask('POST', path`/admin/restore-access`, bodyFromArgument('access', access), {
      repeated: 'same',
    });
    return this.#requests.withField<{ readonly roles: number; readonly tokens: number }>(response, 'tokens');
  }

  /**
   * One page of the changes to a namespace in this node's store after the sequence number `since`. Fails
   * with `CHANGES_FORGOTTEN` if `since` is too old.
   */
  async changes(namespace: string, since: number): Promise<Api.ChangePage> {
    const query = {
      namespace: validateArgument('namespace', namespace, TEXT),
      since: validateArgument('since', since, NUMBER),
      limit: 1_000,
    };
    const response = await this.#requests.ask('GET', path`/replicate/changes`, undefined, { query });
    return this.#requests.withList<Api.ChangePage>(response, 'changes');
  }

  /** Merges versioned records, as replication does. Idempotent. */
  async replicate(records: readonly unknown[]): Promise<Api.ReplicateAnswer> {
    return this.#requests.withField<Api.ReplicateAnswer>(
      await this.#requests.ask('POST', path`/replicate`, bodyFromFields({ records }), { repeated: 'same' }),
      'applied',
    );
  }

  /**
   * Anti-entropy: compares this node's store with the stores of `region`, or by default of all regions, and repairs
   * differences in both directions.
   */
  async sync(what: { region?: string; namespace?: string } = {}): Promise<Api.SyncAnswer> {
    const response = await this.#requests.ask('POST', path`/replicate/sync`, bodyFromArgument('what', what), {
      waitMs: SYNC_WAIT_MS,
    });
    return this.#requests.withField<Api.SyncAnswer>(response, 'partitionsCompared');
  }

  /** Fetches `route`, and returns the list in the given field of the response. */
  async #list<Item>(route: Path, field: string): Promise<readonly Item[]> {
    return this.#requests.listIn(await this.#requests.ask('GET', route), field);
  }
}

/** The API expresses "no limit" as `null`, because JSON has no `Infinity`. */
function withNullLimits(settings: Api.NamespaceSettings | undefined): unknown {
  const unlimitedSettings = (['defaultTtl', 'quotaBytes'] as const).filter(
    (name) => settings?.[name] === Number.POSITIVE_INFINITY,
  );
  return unlimitedSettings.length === 0
    ? settings
    : { ...settings, ...Object.fromEntries(unlimitedSettings.map((name) => [name, null])) };
}

function bodyFromFields(members: object): Json {
  return jsonObject(argumentTexts(members));
}

/** Serializes an argument that forms the whole request body. */
function bodyFromArgument(name: string, given: unknown): Json | undefined {
  return given === undefined ? undefined : argumentText(name, given);
}

/** The error for hidden health details: in a cluster that requires authentication, a node shows unauthorized clients only its `status`. */
function healthHiddenError(token: unknown): MeridianRequestError {
  return token === undefined
    ? new MeridianRequestError(401, 'UNAUTHENTICATED', 'The health of the node is shown only to clients with a token.')
    : new MeridianRequestError(
        403,
        'FORBIDDEN',
        'The token lacks the permission "monitor", which is required to see node health.',
      );
}
