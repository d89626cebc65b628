import {
  definitionAfterDrop,
  definitionAfterPurge,
  definitionAfterRestore,
  listDroppedNamespaces,
  withoutExpiredDrops,
} from '@meridian/core/cluster/definitions/namespace-changes';
import {
  type Definition,
  type DroppedNamespace,
  generationOf,
  type HiddenNamespace,
  lastGenerationOf,
  namespaceFromDefinition,
  namespaceIdFor,
} from '@meridian/core/cluster/definitions/namespace-definition';
import { DEFAULT_NAMESPACE, type Namespace } from '@meridian/core/cluster/placement/namespace';
import { Job, type PassResult } from '../runtime/job.ts';
import type { AdminOptions, DropService } from '../service/namespaces.ts';
import type { NodeContext } from '../store/context.ts';
import {
  changeDatabases,
  checkDatabases,
  type DatabaseChange,
  dropping,
  NO_CHANGE,
  purging,
  restoring,
} from './database-drops.ts';
import type { DefinitionRegisters } from './definition-registers.ts';
import {
  ambiguousNameError,
  cannotDropDefaultError,
  isNamespaceName,
  namespaceNotFound,
  nameTakenError,
  notRestorableError,
  unknownIdError,
} from './namespace-errors.ts';
import { ensureWillHaveReplicas } from './placement-checks.ts';
import { ensureDatabasesKeepResidency, ensureKeepsResidency } from './residency-checks.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'clock' | 'clusterClock' | 'log' | 'peers' | 'placement' | 'self'>;

/**
 * Staggers the nodes' attempts to end the retention of a dropped namespace, since only one node has to
 * record that. The live node with the lowest name acts as soon as the retention expires. Each further node
 * waits this much longer, and so acts only if the nodes before it failed.
 */
const STAGGER_MS = 10_000;
/** The pause after an attempt to mark expired dropped namespaces for deletion. */
const PAUSE_MS = 5_000;
const REMOVE_TIMEOUT_MS = 5_000;

/**
 * Drops and restores namespaces, and ends the retention of dropped ones. All three only change definitions:
 * the one under the namespace's name, and those of its Redis databases (`database-drops.ts`).
 * Each time a name is created again, the new namespace gets a new *generation*, and
 * so a new id. The definition's `kept` lists the dropped generations that can still be restored. Every store deletes
 * the data of any other dropped generation (`purge.ts`).
 */
export class NamespaceDrops implements DropService {
  readonly job: Job;
  readonly #context: Dependencies;
  readonly #definitions: DefinitionRegisters;
  readonly #retentionMs: number;

  constructor(context: Dependencies, definitions: DefinitionRegisters, retentionMs: number) {
    this.#context = context;
    this.#definitions = definitions;
    this.#retentionMs = retentionMs;
    this.job = new Job(context, {
      name: 'drop-retention',
      isDue: () => this.#namesWithExpiredRetention().length > 0,
      pass: () => this.#pass(),
      backlog: () => this.#namesWithExpiredRetention().length,
      retryMs: { min: PAUSE_MS, max: 2 * PAUSE_MS },
    });
  }

  /**
   * The dropped namespaces that can be restored. A restore from a backup writes into a hidden generation, which `kept`
   * also lists, with `isFilling` set. Such generations are omitted.
   */
  restorable(): readonly DroppedNamespace[] {
    return this.#context.catalog.restorable().filter(({ isFilling }) => !isFilling);
  }

  /**
   * Drops a namespace, and returns what can be restored and until when, or `undefined` if the data is removed
   * immediately. It is idempotent, so a client that retries after a lost response gets the same result.
   */
  async drop(name: string, options: AdminOptions): Promise<DroppedNamespace | undefined> {
    const { clusterClock } = this.#context;
    const definition = await this.#change(
      name,
      options,
      (existing) =>
        existing.isDropped ? existing : definitionAfterDrop(existing, clusterClock.wallMs(), this.#retentionMs),
      ({ databases }) => checkDatabases(this.#definitions, name, dropping(databases, 0, 0), options),
    );
    const id = namespaceIdFor(name, definition.generation);
    const dropped = listDroppedNamespaces(name, definition).find((one) => one.id === id);
    // The common time tells a restore which databases were dropped with their owner.
    const nowMs = dropped?.droppedAtMs ?? clusterClock.wallMs();
    await changeDatabases(this.#definitions, name, dropping(definition.databases, nowMs, this.#retentionMs), options);
    return dropped;
  }

  /**
   * Deletes the data of a live or dropped namespace immediately, so that it cannot be restored. It is idempotent.
   * @throws NAMESPACE_CONFLICT if an earlier namespace of this name can still be restored, and so may be the one meant
   */
  async purge(name: string, options: AdminOptions): Promise<void> {
    await this.#purge(name, options, (existing) => {
      const dropped = listDroppedNamespaces(name, existing).flatMap(({ id, isFilling }) => (isFilling ? [] : id));
      const latest = namespaceIdFor(name, existing.generation);
      if (dropped.some((id) => id !== latest))
        throw ambiguousNameError(name, existing.isDropped ? undefined : latest, dropped);
      return existing.generation;
    });
  }

  /**
   * Like `purge`, for the one namespace of this name that has this id.
   * @throws NAMESPACE_NOT_FOUND if no namespace of this name ever had the id
   */
  async purgeById(name: string, id: string, options: AdminOptions): Promise<void> {
    await this.#purge(name, options, (existing) => {
      const generation = generationOf(name, id);
      if (generation === undefined || generation > lastGenerationOf(existing)) throw unknownIdError(name);
      return generation;
    });
  }

  /** The databases go first, because a retry could not find them once their owner is gone. */
  async #purge(name: string, options: AdminOptions, choose: (existing: Definition) => number): Promise<void> {
    let databases = NO_CHANGE;
    await this.#change(
      name,
      options,
      (existing) => definitionAfterPurge(existing, choose(existing)),
      (existing) => {
        databases = purging(existing, choose(existing));
        return this.#changeDatabases(name, databases, options);
      },
    );
    // A `SELECT` may have created one again meanwhile.
    await changeDatabases(this.#definitions, name, databases, options);
  }

  /**
   * Changes the definition of an existing namespace. If `change` returns it unchanged, it is still written and sent to all connected nodes.
   */
  async #change(
    name: string,
    options: AdminOptions,
    change: (existing: Definition) => Definition,
    prepare: (existing: Definition) => Promise<void>,
  ): Promise<Definition> {
    if (name === DEFAULT_NAMESPACE) throw cannotDropDefaultError();
    const notFound = () => namespaceNotFound(name, this.#context.catalog.restorable());
    // An invalid name is not looked up, because peers may reject the key of its definition.
    if (!isNamespaceName(name)) throw notFound();
    const changeExisting = (existing: Definition | undefined): Definition => {
      if (!existing) throw notFound();
      return change(existing);
    };
    return this.#definitions.change(name, options, changeExisting, (existing) => existing && prepare(existing));
  }

  /** Changes no database unless the client may change all that are affected. */
  async #changeDatabases(name: string, change: DatabaseChange, options: AdminOptions): Promise<void> {
    await checkDatabases(this.#definitions, name, change, options);
    await changeDatabases(this.#definitions, name, change, options);
  }

  /**
   * Restores the dropped namespace `id`, or the most recently dropped one with this name if `id` is omitted. It is idempotent.
   * @throws NAMESPACE_NOT_FOUND, NAMESPACE_CONFLICT
   */
  restore(name: string, id: string | undefined, options: AdminOptions): Promise<Namespace> {
    return this.#restore(name, id, options, /* replacesLiveNamespace */ false);
  }

  /**
   * Like `restore`, but if a live namespace has the name, it is dropped in the same step and can be restored later.
   * @throws NAMESPACE_NOT_FOUND
   */
  replace(name: string, id: string | undefined, options: AdminOptions): Promise<Namespace> {
    return this.#restore(name, id, options, /* replacesLiveNamespace */ true);
  }

  async #restore(
    name: string,
    id: string | undefined,
    options: AdminOptions,
    replacesLiveNamespace: boolean,
  ): Promise<Namespace> {
    if (!isNamespaceName(name)) throw notRestorableError(name);
    const { catalog, clusterClock } = this.#context;
    let nowMs = 0;
    let replacedDatabases = NO_CHANGE;
    const choose = (existing: Definition | undefined) =>
      this.#chooseRestored(name, id, existing, replacesLiveNamespace);
    const definition = await this.#definitions.change(
      name,
      options,
      (found): Definition => {
        const { existing, drop } = choose(found);
        if (!drop) return existing;
        if (existing.isDropped) return definitionAfterRestore(existing, drop, nowMs);
        const restored = definitionAfterRestore(definitionAfterDrop(existing, nowMs, this.#retentionMs), drop, nowMs);
        if (!continues(existing, drop)) return restored;
        return { ...restored, databases: existing.databases, databaseOf: existing.databaseOf };
      },
      // The databases go first, because a retry could not tell which to restore once their owner is live.
      (found) => {
        const { existing, drop } = choose(found);
        nowMs = clusterClock.wallMs();
        replacedDatabases = NO_CHANGE;
        if (!drop || continues(existing, drop)) return undefined;
        if (!existing.isDropped) replacedDatabases = dropping(existing.databases, nowMs, this.#retentionMs);
        return this.#changeDatabases(name, restoring(drop, replacedDatabases, nowMs), options);
      },
    );
    await changeDatabases(this.#definitions, name, replacedDatabases, options);
    return catalog.withEffectivePlacement(namespaceFromDefinition(name, definition));
  }

  /** Checks a restore, and returns the hidden namespace that becomes live. There is none if the request is a retry. */
  #chooseRestored(
    name: string,
    id: string | undefined,
    existing: Definition | undefined,
    replacesLiveNamespace: boolean,
  ): { readonly existing: Definition; readonly drop?: HiddenNamespace } {
    const isWanted = ({ generation, isFilling }: HiddenNamespace) =>
      id === undefined ? !isFilling : id === namespaceIdFor(name, generation);
    const drop = existing?.kept?.findLast(isWanted);
    if (existing && !existing.isDropped && isRetryOfRestore(name, existing, id)) return { existing };
    if (existing && !existing.isDropped && !replacesLiveNamespace)
      throw nameTakenError(name, drop && namespaceIdFor(name, drop.generation), this.#retentionMs > 0);
    if (!existing || !drop) throw notRestorableError(name);
    if (!existing.isDropped) ensureKeepsResidency(name, existing.residency, drop.residency);
    if (continues(existing, drop)) ensureDatabasesKeepResidency(name, existing, drop.residency);
    // Check the placement, because the namespace's regions may have left the cluster since it was dropped.
    // `withEffectivePlacement` applies any move of the namespace, which only the layout records.
    ensureWillHaveReplicas(
      this.#context.catalog.withEffectivePlacement(namespaceFromDefinition(name, drop)).placement,
      this.#context,
    );
    return { existing, drop };
  }

  /** The names of the dropped namespaces whose retention this node should end. The stores then delete their data. */
  #namesWithExpiredRetention(): readonly string[] {
    const { catalog, clusterClock, peers, self } = this.#context;
    const liveNodesWithLowerName = [...peers.all()].filter((peer) => peer.node < self.node && peers.isLive(peer));
    const dueMs = clusterClock.wallMs() - liveNodesWithLowerName.length * STAGGER_MS;
    const expired = catalog.restorable().filter(({ keptUntilMs }) => keptUntilMs <= dueMs);
    // Wait until a majority of the cluster's clocks is known, because the clock of a node that has just started may be wrong.
    return expired.length > 0 && clusterClock.knowsMajorityOfClocks
      ? [...new Set(expired.map(({ name }) => name))]
      : [];
  }

  async #pass(): Promise<PassResult> {
    await Promise.all(this.#namesWithExpiredRetention().map((name) => this.#endRetention(name)));
    return { pauseMs: PAUSE_MS };
  }

  #endRetention(name: string): Promise<unknown> {
    const options = { requestId: 'remove-dropped', level: 'strong', timeoutMs: REMOVE_TIMEOUT_MS } as const;
    return this.#definitions.change(
      name,
      options,
      (existing) => existing && withoutExpiredDrops(existing, this.#context.clusterClock.wallMs()),
    );
  }
}

/**
 * Whether the hidden namespace is another state of the live one, and so takes over its links to Redis databases: it
 * comes from a backup, or such a restore has replaced it.
 */
function continues(live: Definition, hidden: HiddenNamespace): boolean {
  const isSameOwner = live.databases !== undefined && hidden.databases?.ownerId === live.databases.ownerId;
  return !live.isDropped && (hidden.isFilling === true || isSameOwner);
}

/**
 * Whether a restore request repeats one that has succeeded. With an `id`, it does if the live namespace has this id.
 * Without an `id`, the request is taken as a retry if there was any earlier restore of the name. `lastGeneration` shows
 * that there was one: it is unset until a dropped namespace is restored, or a restore from a backup begins.
 */
function isRetryOfRestore(name: string, { generation, lastGeneration }: Definition, id: string | undefined): boolean {
  return id === undefined ? lastGeneration !== undefined : id === namespaceIdFor(name, generation);
}
