import { type NamespaceId, plainKeyOf, type Sequence, type StoreId } from '@meridian/core/base/ids';
import { DEFAULT_DEFINITION, namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { DEFAULT_NAMESPACE } from '@meridian/core/cluster/placement/namespace';
import { EMPTY_VECTOR, sequenceIn } from '@meridian/core/record/causality/version-vector';
import { decodeRecord } from '@meridian/core/record/codec/record-codec';
import { shownValues } from '@meridian/core/record/view/whole-values';
import type { StoredRow } from '../../ports/store.ts';
import { FULL_SCAN_BEHIND_AFTER_MS, Job } from '../runtime/job.ts';
import { publicReason } from '../runtime/public-reason.ts';
import type { ImportService, PortableRecord } from '../service/replication.ts';
import type { RequestOptions } from '../service/request.ts';
import type { NodeContext } from '../store/context.ts';
import { scanNamespacePages } from '../store/rows/pages.ts';
import { toPortableRecord } from './portable-record.ts';

type Dependencies = Pick<
  NodeContext,
  'bootstrap' | 'catalog' | 'clock' | 'clusterClock' | 'log' | 'peers' | 'store' | 'valueCompressor'
>;

/** The id of the `default` namespace with which every store starts. A restore gives `default` another id. */
const BUILT_IN = namespaceIdFor(DEFAULT_NAMESPACE, DEFAULT_DEFINITION.generation);
/**
 * The metadata entry that lists the store ids under which this store may have made early writes (see `EarlyWrites`).
 * It is empty once no early writes are left to track.
 */
const WRITERS_ENTRY = 'early-writers';
const PAGE = { rowsMax: 128, bytesMax: 1024 * 1024 };
const IMPORT_OPTIONS: RequestOptions = { requestId: 'early-writes', level: 'eventual', timeoutMs: 10_000 };

/**
 * Preserves *early writes*: those that a new store acknowledged before its first contact with its cluster.
 * Example: a cluster has restored `default` from a backup, which gave that namespace a new id. A new store does not
 * know this yet, and writes a key under the built-in id, where nobody will read it. Once the store has bootstrapped, it
 * *carries the write over*: it imports the value into the live `default`, as concurrent with any existing value.
 */
export class EarlyWrites {
  readonly job: Job;
  readonly #context: Dependencies;
  readonly #importer: ImportService;
  #problem: string | undefined;

  constructor(context: Dependencies, importer: ImportService) {
    this.#context = context;
    this.#importer = importer;
    this.job = new Job(context, {
      name: 'early-writes',
      isDue: () => this.#mustRecordWriter || (this.#writerIds.length > 0 && this.#canFinish),
      pass: () => (this.#mustRecordWriter ? this.recordWriter() : this.#finish()),
      behindAfterMs: FULL_SCAN_BEHIND_AFTER_MS,
    });
  }

  /**
   * Records the store's id as a possible early writer. Must be called before the node serves. The job
   * repeats it if the store takes a new id.
   */
  async recordWriter(): Promise<void> {
    const { store } = this.#context;
    if (this.#mustRecordWriter) await store.setMetadataEntry(WRITERS_ENTRY, [...this.#writerIds, store.id].join(' '));
  }

  /** Whether a dropped namespace's rows must not be deleted yet, because they may hold early writes to carry over. */
  needsRowsOf(id: NamespaceId): boolean {
    return id === BUILT_IN && this.#writerIds.length > 0;
  }

  /** Phrases for the node's status, in which "it" is this node. */
  problems(): readonly string[] {
    if (this.#problem === undefined || this.#writerIds.length === 0) return [];
    return [
      `it holds writes from before it joined its cluster, and cannot move them to the namespace "default" yet: ${this.#problem}`,
    ];
  }

  get #writerIds(): readonly StoreId[] {
    const entry = this.#context.store.metadataEntry(WRITERS_ENTRY);
    return entry ? (entry.split(' ') as StoreId[]) : [];
  }

  /** Whether the store may make early writes under its current id, and `WRITERS_ENTRY` does not list that id yet. */
  get #mustRecordWriter(): boolean {
    const { bootstrap, catalog, peers, store } = this.#context;
    if (this.#writerIds.length > 0) return !this.#writerIds.includes(store.id);
    // The store is new, has not learned the cluster's definition of `default`, and is not the cluster's only store.
    return (
      bootstrap.isNeverBootstrapped && !catalog.hasDefinitionOf(DEFAULT_NAMESPACE) && peers.otherStores().length > 0
    );
  }

  get #isDefaultReplaced(): boolean {
    return (this.#context.catalog.get(DEFAULT_NAMESPACE)?.id ?? BUILT_IN) !== BUILT_IN;
  }

  /**
   * Whether the store has bootstrapped, or has learned that the cluster still uses the built-in `default`. In the
   * second case, the early writes are already in the right namespace, and tracking stops at once. Otherwise a later
   * restore, which should replace them like any other write, would cause them to be carried over.
   */
  get #canFinish(): boolean {
    const { bootstrap, catalog } = this.#context;
    return bootstrap.isBootstrapped() || (catalog.hasDefinitionOf(DEFAULT_NAMESPACE) && !this.#isDefaultReplaced);
  }

  async #finish(): Promise<void> {
    const { store } = this.#context;
    // If several nodes share the store, first read what the others have written to it.
    await store.shared?.refresh();
    if (this.#isDefaultReplaced) await this.#carryOver();
    if (!this.job.isStopped) await store.setMetadataEntry(WRITERS_ENTRY, '');
  }

  async #carryOver(): Promise<void> {
    const { store, log } = this.#context;
    let keys = 0;
    for await (const rows of scanNamespacePages(store, BUILT_IN, PAGE)) {
      if (this.job.isStopped) return;
      const records = rows.flatMap((row) => this.#recordToImport(row) ?? []);
      if (records.length === 0) continue;
      await this.#importer.importRecords(records, IMPORT_OPTIONS).catch((error: unknown) => {
        this.#problem = publicReason(error);
        throw error;
      });
      keys += records.length;
    }
    if (keys > 0)
      log.warn(
        { event: 'namespace.early_writes_imported', keys },
        'writes that this node accepted before it joined the cluster were imported into the current default namespace',
      );
  }

  /**
   * Converts a row's early writes to a record for import, or returns `undefined` if it has none. A store that is not
   * bootstrapped accepts no partial updates, so only complete values have to be carried over.
   */
  #recordToImport({ key, record: bytes }: StoredRow): PortableRecord | undefined {
    const { catalog, clusterClock, valueCompressor } = this.#context;
    const { decompress } = valueCompressor.synchronous;
    const [record, writers] = [decodeRecord(bytes), this.#writerIds];
    const lastEarlySequence = Math.max(0, ...writers.map((id) => sequenceIn(record.vector, id)));
    if (lastEarlySequence === 0) return undefined;
    const ttlSeconds = catalog.get(DEFAULT_NAMESPACE)?.defaultTtlSeconds;
    // Replicas would drop the original dots as already seen. So the values get new dots of an invented store: for the
    // writer `us-1.k3j9`, `early-writes.k3j9`. The new dots are the same in every attempt, so the import is idempotent.
    const store = `early-writes.${writers[0]?.split('.')[1]}` as StoreId;
    // `isLww: false` lists all concurrent values, not only the last writer's. The copies carry no session token.
    const siblings = shownValues(record, { nowMs: clusterClock.wallMs(), isLww: false, decompress })
      .filter(({ dot }) => writers.includes(dot.store))
      .map(({ body, contentType, timeMs, expiresAtMs }, at) => ({
        dot: { store, sequence: (lastEarlySequence + at) as Sequence },
        body,
        contentType,
        timeMs,
        expiresAtMs: expiresAtMs ?? (ttlSeconds ? timeMs + 1_000 * ttlSeconds : null),
        session: EMPTY_VECTOR,
      }));
    if (siblings.length === 0) return undefined;
    const vector = new Map([[store, (lastEarlySequence + siblings.length - 1) as Sequence]]);
    return toPortableRecord(DEFAULT_NAMESPACE, plainKeyOf(key), { vector, siblings, ledger: [] }, decompress);
  }
}
