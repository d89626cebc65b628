import { type NamespaceId, namespaceIdOf, plainKeyOf, type RecordKey } from '@meridian/core/base/ids';
import {
  ACCESS_DEFINITION_NAME,
  type AccessDefinition,
  NO_ACCESS_DEFINITION,
} from '@meridian/core/cluster/definitions/access-definition';
import { KnownLayout } from '@meridian/core/cluster/definitions/known-layout';
import {
  effectivePlacement,
  LAYOUT_DEFINITION_NAME,
  type LayoutDefinition,
  type RunningLayout,
} from '@meridian/core/cluster/definitions/layout-definition';
import { listDroppedNamespaces } from '@meridian/core/cluster/definitions/namespace-changes';
import {
  CATALOG_NAMESPACE,
  DEFAULT_DEFINITION,
  type Definition,
  type DroppedNamespace,
  definitionKey,
  lastGenerationOf,
  namespaceFromDefinition,
  namespaceIdFor,
} from '@meridian/core/cluster/definitions/namespace-definition';
import { DEFAULT_NAMESPACE, type Namespace } from '@meridian/core/cluster/placement/namespace';
import type { WireRows } from '@meridian/core/protocol/fields';
import type { VersionedRecord } from '@meridian/core/record/entries/record';
import { decodeRowAsRecord } from '@meridian/core/replication/stored-record';
import type { Hashes } from '../../../ports/hash.ts';
import type { Store, StoredRow } from '../../../ports/store.ts';
import { scanNamespacePages } from '../rows/pages.ts';
import { parseDefinition } from './stored-definition.ts';

export const CATALOG_PREFIX = `${CATALOG_NAMESPACE}\0`;
const DEFAULT_KEY = definitionKey(DEFAULT_NAMESPACE);
const LAYOUT_KEY = definitionKey(LAYOUT_DEFINITION_NAME);
const PAGE = { rowsMax: 1_000, bytesMax: 4 * 1024 * 1024 };

/**
 * What a namespace id refers to. A dropped namespace remains a normal `Namespace` for as long as it can be restored.
 * After that it becomes `'dropped'`, which means that its data is to be deleted.
 */
export type KnownNamespace = Namespace | 'dropped';

/** A definition that Paxos has chosen. Each definition is stored in a register of its own. */
export interface ChosenDefinition<Stored> {
  readonly definition: Stored | undefined;
  /** The version of the register that stores the definition; 0 if there is no such register. */
  readonly version: number;
}

/** The generations of one namespace name. Each time a name is created again, it gets a new generation. */
interface NameGenerations {
  readonly lastGeneration: number;
  /** The generations whose data the stores keep: the live one, and dropped ones that can still be restored. */
  readonly defined: readonly Namespace[];
  /** The same as `defined`, but with the effective placements, which a layout change may have overridden. */
  readonly retained: readonly Namespace[];
  /** The dropped generations that can still be restored. */
  readonly dropped: readonly DroppedNamespace[];
}

/** The events that the catalog emits. */
export interface CatalogListener {
  /**
   * The layout has entered a new *epoch*, a number that increases with each phase of each layout change. Called before
   * any other component sees the new layout.
   */
  onLayoutChange(layout: RunningLayout): void;
  /** There is a new version of a layout that was never changed online. */
  onFirstLayout(layout: LayoutDefinition): void;
  onPlacementChange(namespace: Namespace): void;
  /** The data of the namespace is to be deleted. */
  onDrop(id: NamespaceId): void;
  /** There are new tokens or roles. */
  onAccessChange(access: AccessDefinition): void;
}

/**
 * This node's in-memory copy of the cluster's definitions: namespaces, access tokens, roles and the layout. It learns only
 * definitions that consensus has chosen, and never reverts a definition to an older version. It may lag behind other nodes.
 */
export class KnownDefinitions {
  readonly #hashes: Hashes;
  readonly #byName = new Map<string, Namespace>();
  readonly #byId = new Map<NamespaceId, KnownNamespace>();
  readonly #names = new Map<string, NameGenerations>();
  readonly #chosen = new Map<string, ChosenDefinition<object>>();
  /**
   * A 32-bit hash of the versions of all definitions, including those of dropped namespaces. Nodes
   * compare fingerprints to detect that a node is behind.
   */
  fingerprint = 0;
  /** `false` as long as no namespace has had a quota. */
  mayHaveQuotas = false;
  /**
   * Set while this node does not know whether the namespace `default` still has its built-in definition, or the cluster
   * has changed it. `get` then returns `undefined` for that namespace.
   */
  isDefaultWithheld = false;
  /**
   * 1 if this node's store has a row with the definition of `default`, and otherwise 0. It is subtracted from the
   * reported number of records, so that an empty cluster reports zero.
   */
  defaultDefinitionRowCount = 0;
  #listener: Partial<CatalogListener> = {};
  /** The layout that the nodes agreed on, and the retired stores. */
  readonly layout = new KnownLayout();
  /** The tokens and roles that were created at run time. */
  access = NO_ACCESS_DEFINITION;

  constructor(hashes: Hashes) {
    this.#hashes = hashes;
    this.#applyNamespaceDefinition(DEFAULT_NAMESPACE, DEFAULT_DEFINITION);
  }

  listen(listener: Partial<CatalogListener>): void {
    this.#listener = listener;
  }

  /** Recomputes the placement of every namespace after the layout has changed. */
  protected recomputePlacements(): void {
    for (const [name, entry] of this.#names)
      this.#setGenerations(name, { ...entry, retained: entry.defined.map(this.withEffectivePlacement) });
  }

  /**
   * Returns the namespace with its effective placement. If the placement was changed after the namespace was created,
   * the cluster's current layout (`running`) has the new one, which overrides the one in the namespace's definition.
   */
  readonly withEffectivePlacement = (namespace: Namespace): Namespace => {
    const running = this.layout.latest?.running;
    return running?.placements
      ? { ...namespace, ...effectivePlacement(running, namespace.id, namespace.placement) }
      : namespace;
  };

  /** Stores the generations of a name, and updates the lookups by id and by name. */
  #setGenerations(name: string, entry: NameGenerations): void {
    this.#names.set(name, entry);
    for (const namespace of entry.retained) this.#byId.set(namespace.id, namespace);
    this.mayHaveQuotas ||= entry.retained.some(({ quotaBytes }) => quotaBytes !== undefined);
    // `#byName` has the name only if one of its generations is live. That generation comes first in `retained`.
    const [first] = entry.retained;
    if (first && this.#byName.has(name)) this.#byName.set(name, first);
  }

  async load(store: Store): Promise<void> {
    for await (const rows of scanNamespacePages(store, CATALOG_NAMESPACE, PAGE)) this.onRows(rows);
  }

  /** Learns the definitions among rows that are committed to this node's store. */
  onRows(rows: readonly StoredRow[]): void {
    for (const { key, record } of rows) {
      if (!key.startsWith(CATALOG_PREFIX)) continue;
      if (key === DEFAULT_KEY) this.defaultDefinitionRowCount = 1;
      const definition = this.#learnRow(key, record);
      if (definition && key === LAYOUT_KEY) this.layout.recordSaved(parseDefinition<LayoutDefinition>(definition));
    }
  }

  /** Learns the definitions among rows that another node has sent. */
  learnRows(rows: WireRows): void {
    for (const [key, bytes] of rows) if (key.startsWith(CATALOG_PREFIX)) this.#learnRow(key, bytes);
  }

  #learnRow(key: RecordKey, bytes: Uint8Array): VersionedRecord | undefined {
    const record = decodeRowAsRecord(bytes);
    if (record) this.learn(plainKeyOf(key), record);
    return record;
  }

  /** Learns a chosen definition, unless a newer version is known. */
  learn(name: string, record: VersionedRecord): void {
    // A register is passed as a record with one value. The sequence in that value's dot is the register's version.
    const version = record.siblings[0]?.dot.sequence ?? 0;
    const knownVersion = this.#chosen.get(name)?.version ?? 0;
    if (version <= knownVersion) return;
    this.#chosen.set(name, { version, definition: parseDefinition<object>(record) });
    const hashDifference = this.#hashOf(name, version) - (knownVersion === 0 ? 0 : this.#hashOf(name, knownVersion));
    this.fingerprint = (this.fingerprint + hashDifference) >>> 0;
    if (name === ACCESS_DEFINITION_NAME) {
      this.access = parseDefinition<AccessDefinition>(record) ?? NO_ACCESS_DEFINITION;
      this.#listener.onAccessChange?.(this.access);
      return;
    }
    if (name === LAYOUT_DEFINITION_NAME) {
      const { epoch, latest: previous } = this.layout;
      this.layout.learn(parseDefinition<LayoutDefinition>(record));
      const { latest } = this.layout;
      if (latest?.running && latest.running.epoch > epoch) this.#listener.onLayoutChange?.(latest.running);
      else if (latest && !latest.running && latest !== previous) this.#listener.onFirstLayout?.(latest);
      return;
    }
    const definition = parseDefinition(record);
    if (definition) this.#applyNamespaceDefinition(name, definition);
    if (name === DEFAULT_NAMESPACE) this.isDefaultWithheld = false;
  }

  /** Whether consensus is known to have chosen a definition of this name. */
  hasDefinitionOf(name: string): boolean {
    return this.#chosen.has(name);
  }

  /** The newest definition of this name that this node has learned. */
  chosenDefinition(name: string): ChosenDefinition<object> | undefined {
    return this.#chosen.get(name);
  }

  chosenDefinitions(): readonly (readonly [name: string, ChosenDefinition<object>])[] {
    return [...this.#chosen];
  }

  #hashOf(name: string, version: number): number {
    return Number(BigInt.asUintN(32, this.#hashes.text(`${name}:${version}`)));
  }

  /** Applies a new definition of a namespace, and notifies the listener of drops and placement changes. */
  #applyNamespaceDefinition(name: string, definition: Definition): void {
    const previousGenerations = this.#names.get(name);
    const previousNamespace = this.#byName.get(name);
    const live = definition.isDropped ? undefined : namespaceFromDefinition(name, definition);
    // `kept` lists the dropped generations that can still be restored.
    const restorable = (definition.kept ?? []).map((drop) => namespaceFromDefinition(name, drop));
    const defined = live ? [live, ...restorable] : restorable;
    const retained = defined.map(this.withEffectivePlacement);
    const lastGeneration = Math.max(lastGenerationOf(definition), previousGenerations?.lastGeneration ?? 0);
    if (live) this.#byName.set(name, live);
    else this.#byName.delete(name);
    this.#setGenerations(name, { lastGeneration, defined, retained, dropped: listDroppedNamespaces(name, definition) });
    // Check every generation since the last known one, because some may have been created and dropped while this node was down.
    const candidateIds = previousGenerations?.retained.map(({ id }) => id) ?? [];
    for (let next = (previousGenerations?.lastGeneration ?? 0) + 1; next <= lastGeneration; next++)
      candidateIds.push(namespaceIdFor(name, next));
    for (const id of candidateIds) if (!retained.some((namespace) => namespace.id === id)) this.#drop(id);
    const currentNamespace = this.#byName.get(name);
    if (
      previousNamespace &&
      currentNamespace &&
      previousNamespace.id === currentNamespace.id &&
      !this.placesAlike(previousNamespace, currentNamespace)
    )
      this.#listener.onPlacementChange?.(currentNamespace);
  }

  /** Whether two definitions of a namespace put each key on the same stores. */
  protected placesAlike(one: Namespace, other: Namespace): boolean {
    return JSON.stringify(one.placement) === JSON.stringify(other.placement);
  }

  #drop(id: NamespaceId): void {
    const previousState = this.#byId.get(id);
    this.#byId.set(id, 'dropped');
    if (previousState !== 'dropped') this.#listener.onDrop?.(id);
  }

  get(name: string): Namespace | undefined {
    return this.isDefaultWithheld && name === DEFAULT_NAMESPACE ? undefined : this.#byName.get(name);
  }

  all(): readonly Namespace[] {
    return [...this.#byName.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** The namespaces whose data the stores keep: the live ones, and dropped ones that can still be restored. */
  retainedNamespaces(): readonly Namespace[] {
    return [...this.#names.values()].flatMap(({ retained }) => retained);
  }

  /** The dropped namespaces that can still be restored, ordered by name. */
  restorable(): readonly DroppedNamespace[] {
    const namespaces = [...this.#names.values()].flatMap(({ dropped }) => dropped);
    return namespaces.sort((a, b) => (a.name === b.name ? a.droppedAtMs - b.droppedAtMs : a.name < b.name ? -1 : 1));
  }

  /** The ids of the dropped namespaces whose data must be deleted. */
  droppedNamespaceIds(): readonly NamespaceId[] {
    return [...this.#byId].filter(([, known]) => known === 'dropped').map(([id]) => id);
  }

  byId(id: NamespaceId): KnownNamespace | undefined {
    return this.#byId.get(id);
  }

  /** Whether the key's namespace is known here. */
  knowsNamespaceOf(key: RecordKey): boolean {
    return key.startsWith(CATALOG_PREFIX) || this.#byId.has(namespaceIdOf(key));
  }
}
