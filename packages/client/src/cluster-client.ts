import { NO_OPTIONS, RING, writing } from './accepted-options.ts';
import { ensureSuccess } from './answers.ts';
import { createNamespace } from './create-namespace.ts';
import { ttlOf } from './envelopes.ts';
import { foreign, MeridianRequestError } from './errors.ts';
import { expectNoOptions, optionsOf } from './given-options.ts';
import { argumentText, argumentTexts, type Json, jsonObject } from './json-text.ts';
import { LIMIT, NUMBER, optional, TEXT, taken } from './kinds.ts';
import type { RequestOptions, WriteOptions } from './options.ts';
import { namespacePath, type Path, path, segment } from './paths.ts';
import type { Requests } from './requests.ts';
import type * as Api from './types.ts';

/** A comparison of stores can take long. Some platforms abort requests after five minutes without an answer. */
const SYNC_WAIT_MS = 280_000;
/** A webhook gets ten seconds for each of two messages. */
const TEST_ALERT_WAIT_MS = 20_000;

/** What operators do with a cluster: its namespaces, access, layout and health. */
export class ClusterClient {
  readonly #requests: Requests;

  // The nodes check the fields of settings and layouts themselves.
  static {
    expectNoOptions(ClusterClient.prototype, NO_OPTIONS, {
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
      changes: 2,
      namespaceId: 1,
    });
    expectNoOptions(ClusterClient.prototype, writing([]), {
      createNamespace: 2,
      putNamespace: 2,
      revokeToken: 1,
      putRole: 2,
      deleteRole: 1,
      finishUpgrade: 0,
      sendTestAlert: 0,
      retireStore: 1,
      refillStore: 1,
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

  /** The id changes when a namespace is created anew, or is restored from a backup. */
  async namespaceId(name: string): Promise<string> {
    const response = await this.#requests.ask('GET', path`${namespacePath(name)}/partitions`);
    return this.#requests.withField<{ readonly id: string }>(response, 'id').id;
  }

  /**
   * Creates a namespace. Of several calls for one name, in any regions, only one succeeds. The name of a dropped namespace is free.
   * @throws MeridianRequestError CONDITION_FAILED if the namespace exists. NAMESPACE_CONFLICT if a node before 0.8.0 has found it created
   * at the same moment, and may have changed its settings.
   */
  async createNamespace(name: string, settings: Api.NamespaceSettings = {}): Promise<Api.NamespaceInfo> {
    return createNamespace(this.#requests, name, argumentText('settings', withNullLimits(settings)));
  }

  /** Creates a namespace, or changes the given settings of the one that exists. Another `placement` moves its data. */
  async putNamespace(name: string, settings: Api.NamespaceSettings): Promise<Api.NamespaceInfo> {
    return this.#requests.withField<Api.NamespaceInfo>(
      await this.#requests.ask('PUT', namespacePath(name), wholeBody('settings', withNullLimits(settings))),
      'mode',
    );
  }

  /**
   * Drops a namespace, and returns until when it can be restored. With `purge`, its data is removed at once, and the
   * result is `null`. `purge` works on a dropped namespace too.
   */
  async dropNamespace(
    name: string,
    options?: { readonly purge?: boolean },
  ): Promise<{ readonly restorableUntil: string | null }> {
    const { purge } = optionsOf('dropNamespace', options, writing(['purge']));
    const query = { purge: purge ? 'true' : undefined };
    const response = ensureSuccess(
      await this.#requests.connection.send({ method: 'DELETE', path: namespacePath(name), query }),
    );
    if (response.status !== 204) throw foreign(this.#requests.connection.endpoint, response.status);
    return { restorableUntil: response.headers.get('meridian-restorable-until') };
  }

  /**
   * Restores a dropped namespace with its data and settings. `id` comes from `droppedNamespaces`; without it, the
   * namespace dropped last is restored. With `replace`, it takes the place of the live namespace of this name, which can
   * be restored in turn.
   */
  async restoreNamespace(
    name: string,
    id?: string,
    options?: { readonly replace?: boolean },
  ): Promise<Api.NamespaceInfo> {
    const { replace } = optionsOf('restoreNamespace', options, writing(['replace']));
    const wanted = bodyOf({ id: id === undefined ? undefined : taken('id', id, TEXT), replace: replace || undefined });
    const restored = await this.#requests.ask('POST', path`${namespacePath(name)}/restore`, wanted);
    return this.#requests.withField<Api.NamespaceInfo>(restored, 'mode');
  }

  /** Lists the dropped namespaces that can be restored. */
  async droppedNamespaces(): Promise<readonly Api.DroppedNamespace[]> {
    const response = await this.#requests.ask('GET', path`/namespaces`, undefined, { query: { dropped: true } });
    return this.#requests.listIn(response, 'dropped');
  }

  /**
   * Reads the health of the node. A node that is not healthy answers 503, which is no error here.
   * @throws MeridianRequestError FORBIDDEN if the token may not see more than that the node is healthy
   */
  async health(): Promise<Api.Health> {
    const response = await this.#requests.connection.send({ method: 'GET', path: path`/health` });
    const isHealth = response.status < 400 || response.status === 503;
    const health = this.#requests.json(isHealth ? response : ensureSuccess(response)) as Partial<Api.Health> | null;
    // A 503 of another server is an error.
    if (typeof health?.node !== 'string') ensureSuccess(response);
    if (typeof health?.status === 'string' && health.node === undefined)
      throw healthHidden(this.#requests.options.token);
    return this.#requests.withField<Api.Health>(health, 'node');
  }

  async isReady(timeoutMs: number): Promise<boolean> {
    const response = this.#requests.connection.send({
      method: 'GET',
      path: path`/health/ready`,
      timeoutMs: taken('timeoutMs', timeoutMs, optional(LIMIT)),
    });
    return response.then(
      ({ status }) => status < 400,
      () => false,
    );
  }

  async regions(): Promise<readonly Api.RegionStatus[]> {
    return this.#list(path`/admin/regions`, 'regions');
  }

  /** The keys that clients of this node have used most in the last minute, as far as this client may list them. */
  async busiestKeys(): Promise<readonly Api.BusyKey[]> {
    return this.#list(path`/admin/busy-keys`, 'keys');
  }

  /** The clock, the disk and the open files of this node. */
  async machine(): Promise<Api.MachineFigures> {
    return this.#requests.withField<Api.MachineFigures>(
      await this.#requests.ask('GET', path`/admin/machine`),
      'clockMs',
    );
  }

  /** Has this node begin a step of `meridian erase`. */
  async beginErasure(step: 'remove' | 'erase'): Promise<Api.ErasureStatus> {
    const response = await this.#requests.ask(
      'POST',
      path`/admin/erasure`,
      bodyOf({ step: taken('step', step, TEXT) }),
      {
        repeated: 'same',
      },
    );
    return this.#requests.withField<Api.ErasureStatus>(response, 'phase');
  }

  async erasure(): Promise<Api.ErasureStatus> {
    return this.#requests.withField<Api.ErasureStatus>(await this.#requests.ask('GET', path`/admin/erasure`), 'phase');
  }

  /** Has the node send an alert and its end to its webhook. Resolves with the reason if that fails. */
  async sendTestAlert(): Promise<string | undefined> {
    const response = await this.#requests.ask('POST', path`/admin/test-alert`, undefined, {
      waitMs: TEST_ALERT_WAIT_MS,
    });
    return this.#requests.withField<{ readonly problem: string | null }>(response, 'problem').problem ?? undefined;
  }

  /** The slowest operations on keys of the last quarter of an hour at this node, the slowest first. */
  async slowRequests(): Promise<readonly Api.SlowRequest[]> {
    return this.#list(path`/admin/requests`, 'requests');
  }

  /** The figures of the last hour at this node, and its recent events. Nodes before 0.4.0 do not support it. */
  async history(): Promise<Api.NodeHistory> {
    return this.#requests.withList<Api.NodeHistory>(await this.#requests.ask('GET', path`/admin/history`), 'periods');
  }

  /** What this client may do. */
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
    const { roles, ...ttlFields } = optionsOf('createToken', options, writing(['roles', 'ttlSeconds', 'ttl']));
    return this.#requests.withField<Api.NewToken>(
      await this.#requests.ask(
        'POST',
        path`/admin/tokens`,
        bodyOf({ name: taken('name', name, TEXT), roles, ttl: ttlOf(ttlFields) ?? null }),
      ),
      'token',
    );
  }

  /** Within 5 seconds, the token stops working in every region that can be reached. */
  async revokeToken(id: string): Promise<void> {
    await this.#requests.ask('DELETE', path`/admin/tokens/${segment('id', id)}`);
  }

  async roles(): Promise<readonly Api.RoleInfo[]> {
    return this.#list(path`/admin/roles`, 'roles');
  }

  /** Creates a role, or replaces all its grants. */
  async putRole(name: string, grants: readonly Api.Grant[]): Promise<Api.RoleInfo> {
    const response = await this.#requests.ask('PUT', path`/admin/roles/${segment('name', name)}`, bodyOf({ grants }));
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
   * Turns on the features that the previous release does not know. After that, no node can go back to it.
   * @throws MeridianRequestError UPGRADE_NOT_READY while a node runs the previous release or cannot be reached
   */
  async finishUpgrade(): Promise<Api.UpgradeStatus> {
    const response = await this.#requests.ask('POST', path`/admin/upgrade`, bodyOf({ action: 'finish' }), {
      repeated: 'same',
    });
    return this.#requests.withField<Api.UpgradeStatus>(response, 'isFinished');
  }

  /** The layout that the nodes agreed on. */
  async layout(): Promise<Api.LayoutInfo> {
    return this.#requests.withList<Api.LayoutInfo>(await this.#requests.ask('GET', path`/admin/layout`), 'regions');
  }

  /**
   * Lets the other stores go on without one that is lost.
   * @throws MeridianRequestError LAYOUT_CONFLICT if the store is up, or has the only replica of some keys
   */
  async retireStore(store: string): Promise<Api.LayoutInfo> {
    const response = await this.#requests.ask(
      'POST',
      path`/admin/layout`,
      bodyOf({ action: 'retire', store: taken('store', store, TEXT) }),
      { repeated: 'same' },
    );
    return this.#requests.withList<Api.LayoutInfo>(response, 'regions');
  }

  /**
   * Accepts that acknowledged writes may be lost with a majority of their replicas, so that such strong keys are served again. If no loss is
   * known, as after all disks were put back, it raises the versions of all strong namespaces.
   */
  async acceptLoss(): Promise<Api.AcceptedLoss> {
    const response = await this.#requests.ask('POST', path`/admin/loss`, bodyOf({ action: 'accept' }), {
      repeated: 'same',
    });
    return this.#requests.withList<Api.AcceptedLoss>(response, 'stores');
  }

  /**
   * Makes a store that has lost rows copy them from the other replicas. Resolves once the copy has begun.
   * @throws MeridianRequestError LAYOUT_CONFLICT if any store is down, or another is being bootstrapped
   */
  async refillStore(store: string): Promise<Api.StartedRefill> {
    const body = bodyOf({ store: taken('store', store, TEXT) });
    const response = await this.#requests.ask('POST', path`/admin/refill`, body, { repeated: 'same' });
    return this.#requests.withField<Api.StartedRefill>(response, 'store');
  }

  /** Lets the first node of a new or renamed cluster serve before it has met a peer. Use a client with only that node's endpoint. */
  async startAlone(): Promise<Api.LoneStart> {
    const response = await this.#requests.ask('POST', path`/admin/start`, bodyOf({ action: 'alone' }), {
      repeated: 'same',
    });
    return this.#requests.withField<Api.LoneStart>(response, 'wasWaiting');
  }

  /**
   * Says what another layout would move, and changes nothing. Without `layout`, it says what would even out the stores
   * of each region, or how even they are if the node accepts no changes.
   * @throws MeridianRequestError LAYOUT_CONFLICT if the change is impossible, with the reason
   */
  async planLayout(layout?: Api.WantedLayout): Promise<Api.LayoutPlan> {
    const response = await this.#requests.ask('POST', path`/admin/rebalance`, bodyOf({ dryRun: true, layout }), {
      repeated: 'same',
    });
    return this.#requests.withList<Api.LayoutPlan>(response, 'moves');
  }

  /**
   * Begins to change the layout while the cluster runs. Without `layout`,
   * evens out the stores of each region. `version`: that of the plan.
   * `layoutChange` says how far the change is.
   * @throws MeridianRequestError LAYOUT_CONFLICT if the change is impossible, or the layout has changed since
   */
  async changeLayout(layout: Api.WantedLayout | undefined, version: number): Promise<Api.LayoutChange> {
    const response = await this.#requests.ask(
      'POST',
      path`/admin/rebalance`,
      bodyOf({ dryRun: false, version, layout }),
    );
    return this.#requests.withList<Api.LayoutChange>(response, 'waitingFor');
  }

  /** How far the change of the layout is, and what it waits for. */
  async layoutChange(): Promise<Api.LayoutChange> {
    return this.#requests.withList<Api.LayoutChange>(
      await this.#requests.ask('GET', path`/admin/rebalance`),
      'waitingFor',
    );
  }

  /**
   * Pauses, resumes or cancels the change of the layout. Does nothing if none is under way.
   * @throws MeridianRequestError LAYOUT_CONFLICT if it is too late to cancel
   */
  async steerLayoutChange(action: 'pause' | 'resume' | 'cancel'): Promise<Api.LayoutChange> {
    const response = await this.#requests.ask(
      'POST',
      path`/admin/rebalance`,
      bodyOf({ action: taken('action', action, TEXT) }),
      { repeated: 'same' },
    );
    return this.#requests.withList<Api.LayoutChange>(response, 'waitingFor');
  }

  /** Compares the replicas of a key, without repairing them. Needs the permissions `read` and `monitor`, and a node of 0.9.0 or later. */
  async inspectKey(key: string, options?: Pick<RequestOptions, 'namespace'>): Promise<Api.KeyInspection> {
    const namespace = this.#requests.namespaceOf(optionsOf('inspectKey', options, RING));
    const query = { key: taken('key', key, TEXT), namespace: taken('namespace', namespace, TEXT) };
    return this.#requests.withList<Api.KeyInspection>(
      await this.#requests.ask('GET', path`/admin/inspect`, undefined, { query }),
      'replicas',
    );
  }

  /** Lists the partitions that each store holds of a namespace, and those that a layout change is moving. */
  async rings(options?: Pick<RequestOptions, 'namespace'>): Promise<Api.RegionRings> {
    const namespace = this.#requests.namespaceOf(optionsOf('rings', options, RING));
    const query = { namespace: taken('namespace', namespace, TEXT) };
    return this.#requests.withList<Api.RegionRings>(
      await this.#requests.ask('GET', path`/admin/rings`, undefined, { query }),
      'regions',
    );
  }

  /** Shows which stores hold the replicas of a key, and why. */
  async ring(key: string, options?: Pick<RequestOptions, 'namespace'>): Promise<Api.RingAnswer> {
    const namespace = this.#requests.namespaceOf(optionsOf('ring', options, RING));
    const query = { key: taken('key', key, TEXT), namespace: taken('namespace', namespace, TEXT) };
    return this.#requests.withList<Api.RingAnswer>(
      await this.#requests.ask('GET', path`/admin/ring`, undefined, { query }),
      'preferenceList',
    );
  }

  async metrics(): Promise<unknown> {
    return this.#requests.ask('GET', path`/admin/metrics`);
  }

  /** The node's rates, latency, errors, lag, keys and memory. Nodes up to 0.8.0 reject it with `INVALID_PARAMETER`. */
  async metricsSummary(): Promise<Api.MetricsSummary> {
    const response = await this.#requests.ask('GET', path`/admin/metrics`, undefined, { query: { format: 'summary' } });
    return this.#requests.withList<Api.MetricsSummary>(response, 'unreachablePeers');
  }

  /**
   * Reads the emulated links of this node, after it has applied `change`. Works only on nodes that run with
   * `--wan-lab`.
   */
  async wan(change?: Api.WanChange): Promise<Api.WanStatus> {
    const body = wholeBody('change', change ?? undefined);
    const asked = this.#requests.ask(body ? 'POST' : 'GET', path`/admin/wan`, body);
    return this.#requests.withList<Api.WanStatus>(await asked, 'regions');
  }

  /** The last backup of each store since its node started. */
  async backups(): Promise<Api.BackupStatus> {
    return this.#requests.withList<Api.BackupStatus>(await this.#requests.ask('GET', path`/admin/backups`), 'stores');
  }

  /**
   * Has every store copy what a target lacks: a folder that all nodes can write to, or a bucket. `backups` says how far
   * they are. `publicKey` encrypts the backup for its owner. `takeOver` lets a restored cluster go on in the place of the lost one.
   */
  async startBackup(
    target: string,
    options?: { readonly publicKey?: string; readonly takeOver?: boolean },
  ): Promise<Api.BackupStatus> {
    const accepted = writing(
      ['publicKey', 'takeOver'],
      [/key|encrypt|recipient/, 'A backup is encrypted with `publicKey`.'],
    );
    const { publicKey, takeOver } = optionsOf('startBackup', options, accepted);
    const response = await this.#requests.ask(
      'POST',
      path`/admin/backups`,
      bodyOf({ target: taken('target', target, TEXT), publicKey, takeOver }),
      { repeated: 'same' },
    );
    return this.#requests.withList<Api.BackupStatus>(response, 'stores');
  }

  /**
   * Prepares a namespace that nobody sees, to fill it with `restoreRecords`. Then `restoreNamespace` with `replace` puts
   * it in the place of the live one. Returns its id.
   */
  async prepareRestore(
    name: string,
    settings: Api.NamespaceSettings & {
      readonly formerGeneration?: number;
      readonly formerVersionBase?: number;
      readonly formerIds?: readonly string[];
    } = {},
  ): Promise<string> {
    const response = await this.#requests.ask(
      'POST',
      path`/admin/restore/${segment('name', name)}`,
      wholeBody('settings', withNullLimits(settings)),
    );
    return this.#requests.withField<{ readonly id: string }>(response, 'id').id;
  }

  /**
   * Writes values of a backup. `into`: the name of a namespace, or the id of one that was prepared. Keys that have a value
   * keep it, unless `replace` is true. Pass `repeated` if an earlier try has failed: it may have written only some values of a key.
   */
  async restoreRecords(
    into: string,
    records: readonly Api.RestoredRecord[],
    options?: { readonly replace?: boolean; readonly repeated?: boolean },
  ): Promise<Api.RestoreCounts> {
    const { replace = false, repeated } = optionsOf('restoreRecords', options, writing(['replace', 'repeated']));
    const response = await this.#requests.ask(
      'POST',
      path`/admin/restore`,
      bodyOf({ into: taken('into', into, TEXT), replace, repeated, records }),
      { repeated: 'same' },
    );
    return this.#requests.withField<Api.RestoreCounts>(response, 'written');
  }

  /** Adds the roles and tokens of a backup, and returns how many were new. A role that exists keeps its rights. */
  async restoreAccess(access: Api.RestoredAccess): Promise<{ readonly roles: number; readonly tokens: number }> {
    const response = await this.#requests.ask('POST', path`/admin/restore-access`, wholeBody('access', access), {
      repeated: 'same',
    });
    return this.#requests.withField<{ readonly roles: number; readonly tokens: number }>(response, 'tokens');
  }

  /** A page of what the store of this node has changed in a namespace after a sequence. Fails with `CHANGES_FORGOTTEN` if that is too long ago. */
  async changes(namespace: string, since: number): Promise<Api.ChangePage> {
    const query = {
      namespace: taken('namespace', namespace, TEXT),
      since: taken('since', since, NUMBER),
      limit: 1_000,
    };
    const response = await this.#requests.ask('GET', path`/replicate/changes`, undefined, { query });
    return this.#requests.withList<Api.ChangePage>(response, 'changes');
  }

  /** Merges versioned records, as replication does. Can be repeated safely. */
  async replicate(records: readonly unknown[]): Promise<Api.ReplicateAnswer> {
    return this.#requests.withField<Api.ReplicateAnswer>(
      await this.#requests.ask('POST', path`/replicate`, bodyOf({ records }), { repeated: 'same' }),
      'applied',
    );
  }

  /** Compares the store with one region or all, and repairs differences in both directions. */
  async sync(what: { region?: string; namespace?: string } = {}): Promise<Api.SyncAnswer> {
    const response = await this.#requests.ask('POST', path`/replicate/sync`, wholeBody('what', what), {
      waitMs: SYNC_WAIT_MS,
    });
    return this.#requests.withField<Api.SyncAnswer>(response, 'partitionsCompared');
  }

  /** The list in this field of the answer. */
  async #list<Item>(route: Path, field: string): Promise<readonly Item[]> {
    return this.#requests.listIn(await this.#requests.ask('GET', route), field);
  }
}

/** The API expresses "no limit" as `null`, because JSON has no `Infinity`. */
function withNullLimits(settings: Api.NamespaceSettings | undefined): unknown {
  const unlimited = (['defaultTtl', 'quotaBytes'] as const).filter(
    (name) => settings?.[name] === Number.POSITIVE_INFINITY,
  );
  return unlimited.length === 0
    ? settings
    : { ...settings, ...Object.fromEntries(unlimited.map((name) => [name, null])) };
}

function bodyOf(members: object): Json {
  return jsonObject(argumentTexts(members));
}

/** For an argument that is the body. */
function wholeBody(name: string, given: unknown): Json | undefined {
  return given === undefined ? undefined : argumentText(name, given);
}

/** A node of a closed cluster tells other clients only its `status`. */
function healthHidden(token: unknown): MeridianRequestError {
  return token === undefined
    ? new MeridianRequestError(401, 'UNAUTHENTICATED', 'The health of the node is shown only to clients with a token.')
    : new MeridianRequestError(
        403,
        'FORBIDDEN',
        'The token lacks the permission "monitor", which is required to see node health.',
      );
}
