import { namespaceOfDatabase, parseDatabaseName } from '@meridian/core/base/database-names';
import { type Figures, MeridianError } from '@meridian/core/base/errors';
import { type NamespaceId, namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import { ACCESS_DEFINITION_NAME } from '@meridian/core/cluster/definitions/access-definition';
import { withDatabase } from '@meridian/core/cluster/definitions/databases';
import { LAYOUT_DEFINITION_NAME } from '@meridian/core/cluster/definitions/layout-definition';
import { withSettings, withVersionsAbove } from '@meridian/core/cluster/definitions/namespace-changes';
import {
  CATALOG_NAMESPACE,
  DEFAULT_DEFINITION,
  type Definition,
  namespaceFromDefinition,
  namespaceNameOf,
} from '@meridian/core/cluster/definitions/namespace-definition';
import { isSamePlacement, type Placement } from '@meridian/core/cluster/placement/layout';
import { DEFAULT_NAMESPACE, type Namespace } from '@meridian/core/cluster/placement/namespace';
import { ALL_SETTINGS, checkSettings } from '@meridian/core/cluster/placement/namespace-settings';
import { isPlacedWithin, isSameResidency, type Residency } from '@meridian/core/cluster/placement/residency';
import type { BackupSchedule } from '../../ports/backup-target.ts';
import { yieldToOthers } from '../runtime/timing.ts';
import type {
  AdminOptions,
  NamespaceChange,
  NamespaceRequest,
  NamespaceService,
  NonAtomicCount,
} from '../service/namespaces.ts';
import type { RequestOptions } from '../service/request.ts';
import { NotAtomic } from '../service/several-keys.ts';
import type { NodeContext } from '../store/context.ts';
import { linkedDatabases, linkedOwner, notDatabaseError, ownerNameOf } from './database-links.ts';
import {
  changeFollowingOwner,
  databaseNumberOf,
  ensureWithinOwner,
  nestedDatabaseError,
  settingsOfDatabase,
} from './database-settings.ts';
import type { DefaultNamespace } from './default-namespace.ts';
import type { DefinitionRegisters } from './definition-registers.ts';
import { invalidNameError, isNamespaceName, namespaceExistsError, namespaceNotFound } from './namespace-errors.ts';
import { ensureLocalReadRegionsExist, ensureValidPlacement, ensureWillHaveReplicas } from './placement-checks.ts';
import { ensurePlacedWithin, ensureResidencyRegionsExist, ensureWillBeBackedUp } from './residency-checks.ts';

type Dependencies = Pick<
  NodeContext,
  'catalog' | 'clock' | 'clusterClock' | 'log' | 'losses' | 'placement' | 'upgrade'
>;

/** How many definition reads a node starts per turn of the event loop. This many take a few milliseconds. */
const READS_PER_TURN = 64;

/** `mayMove` is awaited after each read of the layout, and throws to reject the move. */
export type MoveNamespaces = (
  namespaces: readonly Namespace[],
  placement: Placement,
  options: RequestOptions,
  mayMove: () => Promise<void>,
) => Promise<void>;

/** A change with the fields of a definition that record a link. */
type LinkedChange = NamespaceChange & Pick<Namespace, 'databaseOf'>;

/**
 * Finds, creates and changes namespaces. (`NamespaceDrops` drops and restores them.)
 *
 * A namespace's *definition* holds its settings. It is stored in a Paxos register (`#definitions`), and cached in each
 * node's catalog. The definition has the placement with which the namespace was created. A later *move* to another
 * placement is recorded in the layout instead, and `catalog.withEffectivePlacement` combines the two.
 */
export class Namespaces implements NamespaceService {
  readonly #context: Dependencies;
  readonly #definitions: DefinitionRegisters;
  readonly #defaultNamespace: DefaultNamespace;
  readonly #move: MoveNamespaces;
  readonly #backupSchedules: readonly BackupSchedule[];
  /** The running lookups of `learnNamespaceOfKey`, by namespace name. Concurrent requests share one lookup. */
  readonly #runningLookups = new Map<string, Promise<void>>();
  /** How often each command has run non-atomically, by namespace and command. See `permitNonAtomic`. */
  readonly #nonAtomic = new Map<string, NonAtomicCount>();

  /** `move` moves the keys of namespaces to the replicas of another placement. */
  constructor(
    context: Dependencies,
    definitions: DefinitionRegisters,
    defaultNamespace: DefaultNamespace,
    move: MoveNamespaces,
    backupSchedules: readonly BackupSchedule[] = [],
  ) {
    this.#context = context;
    this.#definitions = definitions;
    this.#defaultNamespace = defaultNamespace;
    this.#move = move;
    this.#backupSchedules = backupSchedules;
  }

  all(): readonly Namespace[] {
    return this.#context.catalog.all();
  }

  /**
   * Returns the namespace from the catalog, or else reads its definition from a quorum.
   * @throws NAMESPACE_NOT_FOUND, QUORUM_UNAVAILABLE
   */
  async find(name: string, options: RequestOptions): Promise<Namespace> {
    // A node with a new disk may have to learn the definition of `default` before it can serve that namespace.
    if (name === DEFAULT_NAMESPACE && this.#context.catalog.isDefaultWithheld)
      await this.#defaultNamespace.untilServed(options);
    const known = this.#context.catalog.get(name);
    if (known) return known;
    if (isNamespaceName(name)) {
      // Only a quorum can show that a namespace does not exist. A miss is never cached, because another node may create
      // the namespace at any time.
      await this.#definitions.refresh(name, options);
      const found = this.#context.catalog.get(name);
      if (found) return found;
    }
    throw namespaceNotFound(name, this.#context.catalog.restorable());
  }

  /**
   * Decides whether a multi-key Redis command that cannot run atomically may run as separate operations instead.
   * `obstacle` is the error that says why it cannot, for example that it has too many keys. A permitted command is
   * counted, and logged the first time.
   * @throws `obstacle` if the setting `atomicOnly` forbids it
   */
  permitNonAtomic(
    name: string,
    command: NonAtomicCount['command'],
    obstacle: unknown,
    baseName: string,
    options: RequestOptions,
  ): void | Promise<void> {
    const known = this.#context.catalog.get(name);
    if (!known)
      return this.find(name, options).then(() => this.permitNonAtomic(name, command, obstacle, baseName, options));
    const atomicOnly = known.atomicOnly ?? this.#context.catalog.get(baseName)?.atomicOnly;
    if (atomicOnly ?? ['multi', 'mset', 'rename'].includes(command))
      throw withAtomicOnlyHint(obstacle, known.atomicOnly ? name : baseName);
    const count = (this.#nonAtomic.get(`${name} ${command}`)?.count ?? 0) + 1;
    this.#nonAtomic.set(`${name} ${command}`, { namespace: name, command, count });
    if (count > 1) return;
    // Log only the kind of obstacle, because its message may quote a key. An obstacle that is not a `MeridianError`
    // comes from a MULTI with a command that names no keys.
    const code = obstacle instanceof MeridianError ? obstacle.code : 'unnamed keys';
    const cause = obstacle instanceof NotAtomic ? obstacle.obstacle : code;
    this.#context.log.warn(
      {
        event: 'namespace.command_not_atomic',
        requestId: options.requestId,
        address: options.address,
        namespace: name,
        command,
        cause,
      },
      'a command could not run atomically and runs as separate operations; repeats in this namespace are counted but not logged',
    );
  }

  nonAtomic(): readonly NonAtomicCount[] {
    return [...this.#nonAtomic.values()];
  }

  /**
   * Rereads from a quorum the definitions of all known namespaces, the tokens and roles, and the layout.
   * @throws QUORUM_UNAVAILABLE
   */
  async refreshAll(options: RequestOptions): Promise<void> {
    const names = [
      ...this.#context.catalog.all().map(({ name }) => name),
      ACCESS_DEFINITION_NAME,
      LAYOUT_DEFINITION_NAME,
    ];
    const slices: Promise<unknown>[] = [];
    for (let at = 0; at < names.length; at += READS_PER_TURN) {
      // Do not await the previous slice: that would add a round trip per slice, and writes may wait for this refresh.
      if (at > 0) await yieldToOthers(this.#context.clock);
      const reads = names.slice(at, at + READS_PER_TURN).map((name) => this.#definitions.refresh(name, options));
      const slice = Promise.all(reads);
      // Prevents an unhandled rejection during the loop. The `await` below still throws the error.
      slice.catch(() => undefined);
      slices.push(slice);
    }
    await Promise.all(slices);
  }

  /**
   * Reads the definition of an unknown namespace, because a peer has asked for one of its keys. Never rejects: without
   * a quorum, the namespace stays unknown.
   */
  learnNamespaceOfKey(key: RecordKey, requestId: string, timeoutMs: number): Promise<void> {
    const name = namespaceNameOf(namespaceIdOf(key));
    const runningLookup = this.#runningLookups.get(name);
    if (runningLookup) return runningLookup;
    const lookup = this.#definitions
      .refresh(name, { requestId, timeoutMs, level: 'strong' })
      .then(
        () => undefined,
        () => undefined,
      )
      .finally(() => this.#runningLookups.delete(name));
    this.#runningLookups.set(name, lookup);
    return lookup;
  }

  ownerOf(name: string): string | null | undefined {
    return ownerNameOf(this.#context.catalog, name);
  }

  /** The previous release links no database. So until the upgrade is finished, the name is enough. */
  isDatabase(name: string): boolean {
    const { catalog, upgrade } = this.#context;
    const owner = this.ownerOf(name);
    return owner === undefined ? catalog.get(name) !== undefined && !upgrade.status().isFinished : owner !== null;
  }

  checkDatabase(name: string): void {
    if (!this.isDatabase(name)) throw notDatabaseError(this.#context.catalog, name);
  }

  async findDatabase(name: string, options: RequestOptions): Promise<void> {
    if (!this.isDatabase(name)) await this.#refreshWithOwner(name, options);
    this.checkDatabase(name);
  }

  async createDatabase(name: string, options: RequestOptions): Promise<void> {
    const { catalog } = this.#context;
    const databaseOf = parseDatabaseName(name)?.owner;
    const owner = await this.find(databaseOf ?? name, options);
    // A dropped namespace could no longer be restored under its name. A database of a former owner is no obstacle,
    // because this owner and its databases would have to go first anyway.
    const isNameReserved = catalog
      .retainedNamespaces()
      .some((one) => one.name === name && (!one.databaseOf || one.databaseOf === owner.databases?.ownerId));
    if (!isNameReserved)
      await this.create(name, { databaseOf }, options).catch((error: unknown) => {
        if (!(error instanceof MeridianError && error.code === 'CONDITION_FAILED')) throw error;
      });
    // A concurrent change of the owner has either seen this database, or is seen here.
    await this.#refreshWithOwner(name, options);
    this.checkDatabase(name);
  }

  async #refreshWithOwner(name: string, options: RequestOptions): Promise<void> {
    if (!isNamespaceName(name)) throw namespaceNotFound(name, []);
    const names = [name, parseDatabaseName(name)?.owner ?? []].flat();
    await Promise.all(names.map((one) => this.#definitions.refresh(one, options)));
  }

  /** Resolves the `databaseOf` of a request, and lists the database in its owner's definition. */
  async #withLink(name: string, request: NamespaceRequest, options: AdminOptions): Promise<LinkedChange> {
    const { catalog } = this.#context;
    const { databaseOf: ownerName, ...change } = request;
    if (!ownerName) {
      if (!parseDatabaseName(name) || (ownerName === undefined && change.residency === undefined)) return change;
      await this.#refreshWithOwner(name, options);
      const existing = catalog.get(name);
      const owner = existing && linkedOwner(catalog, existing);
      if (owner && ownerName === null) options.checkAdmin?.(owner.name);
      else if (owner) ensureWithinOwner(name, change.residency, owner);
      return { ...change, databaseOf: ownerName === null ? null : undefined };
    }
    const number = databaseNumberOf(name, ownerName);
    options.checkAdmin?.(ownerName);
    if (ownerName === DEFAULT_NAMESPACE) await this.#defaultNamespace.settle(options);
    await this.#definitions.refresh(name, options);
    const definition = await this.#definitions.change(ownerName, options, (found) => {
      const former = found ?? (ownerName === DEFAULT_NAMESPACE ? DEFAULT_DEFINITION : undefined);
      if (!former || former.isDropped) throw namespaceNotFound(ownerName, catalog.restorable());
      if (linkedOwner(catalog, namespaceFromDefinition(ownerName, former))) throw nestedDatabaseError(ownerName);
      return withDatabase(ownerName, former, number);
    });
    if (catalog.layout.epoch > 0) await this.#definitions.refresh(LAYOUT_DEFINITION_NAME, options);
    const owner = catalog.withEffectivePlacement(namespaceFromDefinition(ownerName, definition));
    const existing = catalog.get(name);
    if (existing && linkedDatabases(catalog, existing).length > 0) throw nestedDatabaseError(name);
    const settings = settingsOfDatabase(existing, owner, change);
    if (settings.residency !== undefined) ensureWithinOwner(name, settings.residency, owner);
    this.#check(name, settings);
    return { ...settings, databaseOf: owner.databases?.ownerId };
  }

  async create(name: string, request: NamespaceRequest, options: AdminOptions): Promise<Namespace> {
    this.#check(name, request);
    if (name === DEFAULT_NAMESPACE) throw namespaceExistsError(name);
    const settings = await this.#withLink(name, request, options);
    const definition = await this.#definitions.change(name, options, (found) => {
      if (found && !found.isDropped) throw namespaceExistsError(name);
      return this.#newDefinition(name, found, settings);
    });
    return this.#context.catalog.withEffectivePlacement(namespaceFromDefinition(name, definition));
  }

  /** Creates the namespace, or changes its settings if it exists. */
  async put(
    name: string,
    request: NamespaceRequest,
    options: AdminOptions,
  ): Promise<{ namespace: Namespace; isNew: boolean }> {
    this.#check(name, request);
    // The cluster must agree on the initial definition of `default` before that definition can be changed.
    if (name === DEFAULT_NAMESPACE) await this.#defaultNamespace.settle(options);
    const change = await this.#withLink(name, request, options);
    const isPlacing = change.placement !== undefined || change.residency !== undefined;
    if (isPlacing) await this.#place(name, change, options);
    const result = await this.#apply(name, change, options);
    // A database may have been created meanwhile, with the former settings.
    if (isPlacing && result.namespace.databases) await this.#place(name, change, options);
    return result;
  }

  /** Writes the change to the definition. With an `id`, it changes only that namespace, and creates none. */
  async #apply(
    name: string,
    change: LinkedChange,
    options: RequestOptions,
    id?: NamespaceId,
  ): Promise<{ namespace: Namespace; isNew: boolean }> {
    const { catalog } = this.#context;
    let isNew = false;
    let formerResidency: Residency;
    const definition = await this.#definitions.change(name, options, (found) => {
      const former = found ?? (name === DEFAULT_NAMESPACE ? DEFAULT_DEFINITION : undefined);
      isNew = !former || former.isDropped;
      if (id && catalog.get(name)?.id !== id) throw concurrentChangeError(name);
      if (!former || former.isDropped) return this.#newDefinition(name, former, change);
      const namespace = catalog.withEffectivePlacement(namespaceFromDefinition(name, former));
      rejectConflictingChange(namespace, change);
      this.#checkResidencyChange(namespace, change);
      formerResidency = former.residency;
      return this.#withSettings(former, change);
    });
    const namespace = namespaceFromDefinition(name, definition);
    if (change.residency && !isNew) await this.#excludeConcurrentMove(namespace, formerResidency, options);
    return { namespace: catalog.withEffectivePlacement(namespace), isNew };
  }

  #withSettings(former: Definition, change: LinkedChange): Definition {
    const definition = withDatabaseOf(withSettings(former, change), change);
    if (isSameResidency(former.residency, definition.residency)) return definition;
    return { ...definition, residencyChangedAtMs: Math.floor(this.#context.clusterClock.wallMs()) };
  }

  /** Checks the placement and the residency that an existing namespace would have after the change. */
  #checkResidencyChange(namespace: Namespace, change: NamespaceChange): void {
    const { placement = namespace.placement, residency = namespace.residency } = change;
    if (change.placement !== undefined || change.residency) ensurePlacedWithin(namespace.name, placement, residency);
    if (!isSameResidency(residency, namespace.residency))
      ensureWillBeBackedUp(namespace.name, residency, this.#backupSchedules);
  }

  /**
   * The residency is in the namespace's register and a move in the layout's, so two requests could each pass the check
   * of the other's setting. Rewriting the layout orders them: a later move has to read the layout again, and then reads
   * the new residency. If the move was earlier, the residency is taken back.
   */
  async #excludeConcurrentMove(namespace: Namespace, former: Residency, options: RequestOptions): Promise<void> {
    await this.#definitions.change(LAYOUT_DEFINITION_NAME, options, (layout) => layout);
    const { name, placement, residency } = this.#context.catalog.withEffectivePlacement(namespace);
    if (isPlacedWithin(placement, residency)) return;
    await this.#definitions.change(name, options, (found) =>
      found && isSameResidency(found.residency, residency)
        ? this.#withSettings(found, { residency: former ?? null })
        : undefined,
    );
    throw concurrentChangeError(name);
  }

  #check(name: string, change: NamespaceChange): void {
    if (!isNamespaceName(name)) throw invalidNameError(name);
    if (change.placement !== undefined) ensureValidPlacement(change.placement, this.#context);
    checkSettings(change);
    if (change.residency) ensureResidencyRegionsExist(change.residency, this.#context);
    if (change.localReads !== undefined && change.localReads !== 'none')
      ensureLocalReadRegionsExist(change.localReads, this.#context);
  }

  /** The definition of a new namespace. `dropped` is the definition of the last namespace with this name. */
  #newDefinition(name: string, dropped: Definition | undefined, settings: LinkedChange): Definition {
    const definition = withSettings(dropped, {
      ...settings,
      // A stored definition without `partitionBy` means `key`. A new namespace defaults to `tag` (Redis hash tags).
      partitionBy: settings.partitionBy === 'key' ? undefined : (settings.partitionBy ?? 'tag'),
      placement: settings.placement ?? this.#defaultNamespace.placementForNewNamespace(settings.residency),
    });
    ensurePlacedWithin(name, definition.placement, definition.residency);
    ensureWillBeBackedUp(name, definition.residency, this.#backupSchedules);
    ensureWillHaveReplicas(definition.placement, this.#context);
    return this.#withVersionBase(withDatabaseOf(definition, settings), dropped);
  }

  /**
   * Sets a new strong namespace's `versionBase`, which all its key versions will exceed. Clients use versions as
   * fencing tokens, so if "locks" is dropped and created again, its versions must not start over. The new base is
   * therefore derived from the clock, and is above any base that the name has had before.
   *
   * Normally `former`, the definition of the dropped namespace, has the previous base. But `former` may have been lost
   * with the disks that stored the definitions (`CATALOG_NAMESPACE`). Each such loss has a `mark`, an upper bound on
   * all bases at that time, so the new base exceeds the marks too. For the losses that an operator has already
   * accepted, the layout keeps one bound on their marks, `lossesAcceptedBelow`.
   */
  #withVersionBase(definition: Definition, former: Definition | undefined): Definition {
    const { catalog, losses, clusterClock } = this.#context;
    const marks = losses.known
      .filter(({ namespaces }) => namespaces.includes(CATALOG_NAMESPACE))
      .map(({ mark }) => mark);
    const acceptedLossBound = catalog.layout.latest?.lossesAcceptedBelow;
    if (acceptedLossBound) marks.push(acceptedLossBound);
    if (former) marks.push(former.versionBase ?? 0);
    if (marks.length === 0 || definition.mode !== 'strong') return definition;
    const { versionBase } = withVersionsAbove(definition, Math.max(...marks), clusterClock.wallMs());
    return { ...definition, versionBase };
  }

  /**
   * Starts to move an existing namespace and its databases to the placement in the change, and gives the databases its
   * residency. This runs before the other settings are changed, so that the request has no effect if it is rejected.
   */
  async #place(name: string, change: NamespaceChange, options: AdminOptions): Promise<void> {
    const { catalog } = this.#context;
    const { placement } = change;
    const refresh = async (): Promise<void> => {
      await this.#definitions.refresh(name, options);
      const numbers = catalog.get(name)?.databases?.numbers ?? [];
      await Promise.all(numbers.map((number) => this.#definitions.refresh(namespaceOfDatabase(name, number), options)));
    };
    // Another node may have moved the namespace while this node was disconnected, so ask a quorum.
    await refresh();
    // Moves are recorded in the layout. At epoch 0, this node knows of no move or other online layout change.
    if (catalog.layout.epoch > 0) await this.#definitions.refresh(LAYOUT_DEFINITION_NAME, options);
    const namespace = catalog.get(name);
    if (!namespace) return;
    const moves = (one: Namespace): boolean => placement !== undefined && !isSamePlacement(one.placement, placement);
    const check = (): readonly { readonly database: Namespace; readonly residency: Residency }[] => {
      const owner = catalog.get(name) ?? namespace;
      rejectFixedSettings(owner, change);
      // Throws for a setting that the mode does not support.
      withSettings({ ...DEFAULT_DEFINITION, mode: owner.mode }, change);
      this.#checkResidencyChange(owner, change);
      return linkedDatabases(catalog, owner).map((database) => {
        const followed = changeFollowingOwner(database, owner, change);
        if (moves(database) || followed.residency !== undefined) options.checkAdmin?.(database.name);
        this.#checkResidencyChange(database, followed);
        return { database, residency: followed.residency };
      });
    };
    const followers = check();
    const moving = [namespace, ...followers.map(({ database }) => database)].filter(moves);
    if (placement !== undefined && moving.length > 0)
      await this.#move(moving, placement, options, async () => {
        await refresh();
        check();
      });
    for (const { database, residency } of followers)
      if (residency !== undefined) await this.#apply(database.name, { residency }, options, database.id);
  }
}

function withDatabaseOf(definition: Definition, { databaseOf }: LinkedChange): Definition {
  return databaseOf === undefined ? definition : { ...definition, databaseOf };
}

/**
 * Rejects a change of a setting that is fixed at creation, such as the mode. Also rejects a placement that still
 * differs after `#place`, which only a concurrent request can cause.
 */
function rejectConflictingChange(namespace: Namespace, change: NamespaceChange): void {
  const { placement } = change;
  rejectFixedSettings(namespace, change);
  if (placement === undefined || isSamePlacement(placement, namespace.placement)) return;
  throw concurrentChangeError(namespace.name);
}

function concurrentChangeError(name: string): MeridianError {
  return new MeridianError(
    'NAMESPACE_CONFLICT',
    'A concurrent request created the namespace or changed its placement. Check its current placement, and try again if needed.',
    { namespace: name },
  );
}

function rejectFixedSettings(namespace: Namespace, change: NamespaceChange): void {
  for (const { name, apiName, defaultValue, changes } of ALL_SETTINGS) {
    const value = namespace[name] ?? defaultValue;
    if (changes !== 'never' || (change[name] ?? value) === value) continue;
    const what = name === 'mode' ? 'The mode' : `The setting "${apiName}"`;
    throw new MeridianError(
      'NAMESPACE_CONFLICT',
      `${what} of a namespace cannot be changed. Create another namespace and copy the data.`,
      { namespace: namespace.name, [apiName]: value } as Figures,
    );
  }
}

/**
 * Adds a hint about "atomicOnly" to the error's message. The error keeps its class and code, on which
 * clients branch. It is not modified in place, because requests share some error objects.
 */
function withAtomicOnlyHint(obstacle: unknown, name: string): unknown {
  // Giving up atomicity is no remedy for a store that is full or failing.
  const isOfStore = obstacle instanceof MeridianError && ['STORE_FULL', 'STORE_UNAVAILABLE'].includes(obstacle.code);
  if (!(obstacle instanceof Error) || isOfStore) return obstacle;
  const value = `${obstacle.message} If the command need not be atomic, as in a cache, turn off the setting "atomicOnly": meridian namespace create ${name} --update --no-atomic-only`;
  return Object.create(obstacle, { message: { value } });
}
