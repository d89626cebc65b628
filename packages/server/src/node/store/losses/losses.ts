import { MeridianError } from '@meridian/core/base/errors';
import { type NamespaceId, namespaceIdOf, type RecordKey, type StoreId, type StoreName } from '@meridian/core/base/ids';
import { areMajorityOf, type Loss, mergeLosses } from '@meridian/core/cluster/definitions/loss';
import { versionByClock } from '@meridian/core/cluster/definitions/namespace-changes';
import { CATALOG_NAMESPACE } from '@meridian/core/cluster/definitions/namespace-definition';
import type { WallClock } from '../../../ports/clock.ts';
import type { Log } from '../../../ports/log.ts';
import type { Store } from '../../../ports/store.ts';
import type { Catalog } from '../catalog/catalog.ts';

const LOSSES_ENTRY = 'losses';
/** After a loss has changed, this many pings list all losses. */
const ANNOUNCEMENT_PINGS = 10;

interface Dependencies {
  readonly store: Store;
  readonly catalog: Catalog;
  readonly clusterClock: WallClock;
  readonly layoutFingerprint: () => number;
  readonly log: Log;
}

/**
 * The losses that this node knows of. A *loss* means that a majority of some keys' replicas lost their data, so
 * acknowledged writes may be gone. Pings spread the losses, and each store keeps them on disk. A loss is *open*, and
 * requests for its strong keys are rejected, until an operator *accepts* it.
 *
 * If versions 8 and 9 of a key were lost, the next write must not get version 8 again. So accepting a loss raises each
 * affected namespace's *version base*, the number that new key versions must exceed. The raised base also serves as the
 * record of the acceptance. When a loss is detected, it gets a `mark` at or above all current bases, say 500. Accepting
 * it raises the bases above 500, so it is open in each affected namespace whose base is still 500 or lower.
 *
 * Invariant: a store that came back empty or rolled back has the loss on disk before it votes, and votes on no lost key
 * until the loss is accepted. Every majority for such a key includes one of these stores, so it does not matter how
 * late the other nodes learn of the loss.
 */
export class Losses {
  readonly #dependencies: Dependencies;
  #known: readonly Loss[] = [];
  /** The text of the metadata entry `LOSSES_ENTRY`, as last read. */
  #entry: string | undefined;
  /** The result of `unaccepted`, which is cached because every strong request needs it. */
  #open: readonly Loss[] = [];
  /** What `#open` was computed from. `definitions` is the catalog's fingerprint, which covers the version bases. */
  #openInputs: { readonly known: readonly Loss[]; readonly definitions: number } | undefined;
  #announcement = { known: this.#known, pings: 0 };

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * All known losses, including accepted ones. The metadata entry is read each time, because another
   * node of a shared store may have written it.
   */
  get known(): readonly Loss[] {
    const entry = this.#dependencies.store.metadataEntry(LOSSES_ENTRY);
    if (entry !== this.#entry) this.#known = mergeLosses(this.#known, lossesIn(entry));
    this.#entry = entry;
    return this.#known;
  }

  /** The open losses. Each lists only the namespaces in which it is still open. */
  get unaccepted(): readonly Loss[] {
    const { known } = this;
    if (known.length === 0) return known;
    const definitions = this.#dependencies.catalog.fingerprint;
    if (this.#openInputs?.known !== known || this.#openInputs.definitions !== definitions) {
      this.#openInputs = { known, definitions };
      this.#open = known
        .map((loss) => ({ ...loss, namespaces: loss.namespaces.filter((id) => this.#versionBaseOf(id) <= loss.mark) }))
        .filter(({ namespaces }) => namespaces.length > 0);
    }
    return this.#open;
  }

  /** The losses to send in the next pings: the open ones, and for a while the accepted ones too. Call this once per tick. */
  lossesToSend(): readonly Loss[] {
    const { known } = this;
    if (this.#announcement.known !== known) this.#announcement = { known, pings: 0 };
    return this.#announcement.pings++ < ANNOUNCEMENT_PINGS ? known : this.unaccepted;
  }

  /** The namespace's version base: losses with a lower mark are accepted. Infinite if it is dropped or unknown. */
  #versionBaseOf(id: NamespaceId): number {
    const { catalog } = this.#dependencies;
    // The internal namespace that holds the cluster's definitions keeps its base in the layout.
    if (id === CATALOG_NAMESPACE) return catalog.layout.latest?.lossesAcceptedBelow ?? 0;
    const namespace = catalog.byId(id);
    return namespace === undefined || namespace === 'dropped' ? Number.POSITIVE_INFINITY : (namespace.versionBase ?? 0);
  }

  /**
   * Identifies the current placement of keys: by the layout's epoch, or by a hash of the first layout if that
   * was never changed online. A loss stores this id as `placedBy`. Under any other placement, it is unknown
   * which keys the loss affected.
   */
  get #placementId(): number {
    return this.#dependencies.catalog.layout.epoch || this.#dependencies.layoutFingerprint();
  }

  /** Whether this id is fenced. A loss that has been accepted lists the ids of its lost disks in `shutOut`. */
  isStoreFenced(id: StoreId | undefined): boolean {
    return id !== undefined && this.known.some(({ shutOut: fenced }) => fenced?.includes(id));
  }

  get isOwnDiskFenced(): boolean {
    return this.known.length > 0 && this.isStoreFenced(this.#dependencies.store.id);
  }

  /**
   * The open loss, if any, that blocks requests for this strong key. The keys that hold the cluster's definitions are
   * never blocked, because accepting a loss has to write them.
   */
  openLossFor(key: RecordKey): Loss | undefined {
    const { unaccepted } = this;
    if (unaccepted.length === 0) return undefined;
    const { catalog } = this.#dependencies;
    const id = namespaceIdOf(key);
    if (id === CATALOG_NAMESPACE) return undefined;
    const mayHaveHeld = ({ placedBy, stores }: Loss): boolean =>
      placedBy !== this.#placementId || catalog.layout.isChanging || areMajorityOf(stores, catalog.replicas(key));
    return unaccepted.find((loss) => loss.namespaces.includes(id) && mayHaveHeld(loss));
  }

  /** @throws QUORUM_UNAVAILABLE if the register may have lost writes */
  rejectIfLost(key: RecordKey): void {
    const loss = this.openLossFor(key);
    if (loss) throw lossNotAcceptedError(loss);
  }

  /** @throws QUORUM_UNAVAILABLE if any key of the namespace may have lost writes */
  rejectIfNamespaceLost(id: NamespaceId): void {
    const loss = this.unaccepted.find(({ namespaces }) => namespaces.includes(id));
    if (loss) throw lossNotAcceptedError(loss);
  }

  /**
   * Records a loss that this node has detected. It is durable when the promise resolves.
   * `isRollback` means that the disks of `stores` were rolled back to a snapshot, rather than emptied.
   */
  recordDetectedLoss(
    stores: readonly StoreName[],
    namespaces: readonly NamespaceId[],
    isRollback = false,
  ): Promise<void> {
    this.#dependencies.log.error(
      { event: 'loss.detected', stores, namespaces },
      'acknowledged writes may be lost with a majority of their replicas',
    );
    return this.learn([this.buildLoss(stores, namespaces, isRollback)]);
  }

  /** Builds a `Loss` for the current time, without recording it. */
  buildLoss(stores: readonly StoreName[], namespaces: readonly NamespaceId[], isRollback: boolean): Loss {
    // The mark must not be below any version base, including one that only the lost stores knew. `versionByClock`
    // ensures that: it derives a version from the time, above every version that was issued until now.
    const bases = namespaces.map((id) => this.#versionBaseOf(id)).filter(Number.isFinite);
    const highest = Math.max(versionByClock(this.#dependencies.clusterClock.wallMs()), ...bases);
    // Pings say which losses are rollbacks by listing their marks. If emptied disks detected at the same time had the
    // same mark, their loss would be taken for a rollback too.
    const mark = isRollback ? highest + 1 : highest;
    return { stores: stores.toSorted(), namespaces, mark, placedBy: this.#placementId, isRollback };
  }

  /** Adds losses to the known ones. They take effect immediately, and are durable when the promise resolves. */
  learn(losses: readonly Loss[]): Promise<void> {
    this.#known = mergeLosses(this.known, losses);
    return this.save();
  }

  async save(): Promise<void> {
    const { known } = this;
    const saved = lossesIn(this.#entry);
    if (mergeLosses(saved, known) === saved) return;
    await this.#dependencies.store.update([], (view) => {
      const all = mergeLosses(lossesIn(view.metadataEntry(LOSSES_ENTRY)), known);
      return { writes: [], metadataEntries: new Map([[LOSSES_ENTRY, JSON.stringify(all)]]), result: undefined };
    });
  }
}

/** Like `Losses.isOwnDiskFenced`, for a store that no node uses yet. */
export function isFenced(store: Store): boolean {
  return lossesIn(store.metadataEntry(LOSSES_ENTRY)).some(({ shutOut: fenced }) => fenced?.includes(store.id));
}

export function storesNamedInLosses(losses: readonly Loss[]): readonly StoreName[] {
  return [...new Set(losses.flatMap(({ stores }) => stores))].sort();
}

function lossesIn(entry: string | undefined): readonly Loss[] {
  return entry ? (JSON.parse(entry) as Loss[]) : [];
}

function lossNotAcceptedError({ stores }: Loss): MeridianError {
  return new MeridianError(
    'QUORUM_UNAVAILABLE',
    `Acknowledged writes may be lost, because these stores lost their data: ${stores.join(', ')}. Nothing was done. To continue, an operator has to run "meridian layout accept-loss".`,
    { stores },
  );
}
