// Shows what `meridian layout drop-restored` would erase, and changes nothing. It reads every row: a shared store's
// cached digests do not show the rows that another program has put back.

import { MeridianError } from '@meridian/core/base/errors';
import {
  compareKeys,
  endOfNamespace,
  namespaceIdOf,
  plainKeyOf,
  type RecordKey,
  recordKey,
  type StoreName,
} from '@meridian/core/base/ids';
import { namespaceNameOf } from '@meridian/core/cluster/definitions/namespace-definition';
import { decodeBallots, isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { type ReportedDropPreview, SAMPLE_KEYS_MAX } from '@meridian/core/protocol/calls/repair';
import { RECORD_KEY_LENGTH_MAX } from '@meridian/core/protocol/fields';
import { descends } from '@meridian/core/record/causality/version-vector';
import { decodeVector } from '@meridian/core/record/codec/record-codec';
import { hiddenFromReadsAtMs, isReadable } from '@meridian/core/replication/stored-record';
import type { StoredRow } from '../../ports/store.ts';
import { CallFailed } from '../cluster/calls.ts';
import type { AbsentRecords } from '../eventual/absent-records.ts';
import { Deadline } from '../runtime/deadline.ts';
import type { DropPreview, SampleKey } from '../service/replication.ts';
import type { RequestOptions } from '../service/request.ts';
import type { ClusterView, NodeContext } from '../store/context.ts';
import { smallestKeyAfter } from '../store/rows/pages.ts';
import { rethrowAsMeridianError } from '../store/store-errors.ts';
import { conflict, liveNodeOf, sendRequest, withHalfTimeout } from './store-requests.ts';

type Dependencies = ClusterView & Pick<NodeContext, 'calls' | 'clock' | 'clusterClock' | 'placement'>;

const PAGE = { rowsMax: 1_000, bytesMax: 4 * 1024 * 1024 };

export class DropPreviews {
  readonly #context: Dependencies;
  readonly #absentRecords: AbsentRecords;

  constructor(context: Dependencies, absentRecords: AbsentRecords) {
    this.#context = context;
    this.#absentRecords = absentRecords;
  }

  async preview(name: string, cursor: string | undefined, options: RequestOptions): Promise<DropPreview> {
    const store = name as StoreName;
    const from = (cursor ?? '') as RecordKey;
    if (from.length > RECORD_KEY_LENGTH_MAX)
      throw new MeridianError('INVALID_BODY', 'The cursor is invalid. Pass the "cursor" of the previous response.');
    const { erased, kept, sampleKeys, next } =
      store === this.#context.self.store
        ? await this.previewHere(from, options)
        : await this.#previewAt(store, from, options);
    return { store, erased, kept, samples: sampleKeys.map(sampleKeyOf), cursor: next };
  }

  /** Whether this store certainly has nothing to erase. `false` if it is too large to be checked in one request. */
  async findsNothing(options: RequestOptions): Promise<boolean> {
    const { erased, next } = await this.previewHere('' as RecordKey, options);
    return erased === 0 && next === null;
  }

  async #previewAt(store: StoreName, from: RecordKey, options: RequestOptions): Promise<ReportedDropPreview> {
    const peer = liveNodeOf(this.#context, store);
    const { preview } = await sendRequest(this.#context, peer, { kind: 'previewDrop', from }, options);
    return preview;
  }

  /** Checks at least one page of rows, and begins no further one after a quarter of the timeout. */
  async previewHere(start: RecordKey, options: RequestOptions): Promise<ReportedDropPreview> {
    const { clock, store } = this.#context;
    const deadline = new Deadline(clock, options.timeoutMs / 4);
    let [erasedCount, keptCount] = [0, 0];
    let samples: readonly RecordKey[] = [];
    let from = this.#firstInNamespaceFrom(start);
    while (from !== undefined) {
      const to = endOfNamespace(namespaceIdOf(from));
      const { rows, isComplete } = await store.scan(from, to, PAGE).catch(rethrowAsMeridianError);
      const { erased, kept } = await this.#check(rows, withHalfTimeout(options));
      erasedCount += erased.length;
      keptCount += kept;
      samples = [...samples, ...erased].slice(0, SAMPLE_KEYS_MAX);
      const last = rows.at(-1);
      from = this.#firstInNamespaceFrom(isComplete || !last ? to : smallestKeyAfter(last.key));
      if (deadline.isOver) break;
    }
    return { erased: erasedCount, kept: keptCount, sampleKeys: samples, next: from ?? null };
  }

  /** `key` itself if it lies in a namespace, and otherwise the start of the next namespace. */
  #firstInNamespaceFrom(key: RecordKey): RecordKey | undefined {
    const [start] = this.#context.catalog
      .retainedNamespaces()
      .filter(({ id }) => compareKeys(key, endOfNamespace(id)) < 0)
      .map(({ id }) => recordKey(id, ''))
      .sort(compareKeys);
    return start !== undefined && compareKeys(start, key) < 0 ? key : start;
  }

  /** A key is erased if all other replicas lack it. It counts as kept if only some do. */
  async #check(page: readonly StoredRow[], options: RequestOptions): Promise<{ erased: RecordKey[]; kept: number }> {
    const { catalog, peers } = this.#context;
    const rows = page.filter((row) => this.#hasValue(row));
    const lacked = new Set<RecordKey>();
    const held = new Set<RecordKey>();
    const askStore = async (name: StoreName): Promise<void> => {
      const shared = rows.filter(({ key }) => catalog.replicas(key).some(({ store }) => store === name));
      const deleted = await this.#deletedAt(name, shared, options);
      for (const { key } of shared) (deleted.has(key) ? lacked : held).add(key);
    };
    const others = peers.otherStores().flatMap(([name]) => (catalog.layout.isRetiredAndAway(name) ? [] : name));
    await Promise.all(others.map(askStore));
    const erased = rows.map(({ key }) => key).filter((key) => lacked.has(key) && !held.has(key));
    return { erased, kept: lacked.size - erased.length };
  }

  #hasValue({ record }: StoredRow): boolean {
    if (!isReadable(record) || (isRegisterBytes(record) && !decodeBallots(record).accepted)) return false;
    return (hiddenFromReadsAtMs(record) ?? Number.POSITIVE_INFINITY) > this.#context.clusterClock.wallMs();
  }

  /** The keys that the store `name` lacks, except those with a write that has merely not reached it yet. */
  async #deletedAt(name: StoreName, rows: readonly StoredRow[], options: RequestOptions): Promise<Set<RecordKey>> {
    if (rows.length === 0) return new Set();
    const peer = liveNodeOf(this.#context, name);
    const { keys, claims } = await this.#absentRecords
      .queryAbsentKeys(
        peer,
        rows.map(({ key }) => key),
        options,
      )
      .catch((error: unknown) => {
        if (error instanceof MeridianError && error.code === 'STORE_UNAVAILABLE')
          throw conflict(`The store ${name} cannot be read. Resolve that first: see "meridian status".`);
        throw error instanceof CallFailed ? conflict(`${peer.node} did not respond. Try again.`) : error;
      });
    if (claims.size === 0)
      throw conflict(`The store ${name} is starting or being refilled. Try again when it is serving.`);
    const absent = new Set(keys);
    const wasMerged = ({ record }: StoredRow): boolean =>
      isRegisterBytes(record) || descends(claims, decodeVector(record));
    return new Set(rows.filter((row) => absent.has(row.key) && wasMerged(row)).map(({ key }) => key));
  }
}

export function sampleKeyOf(key: RecordKey): SampleKey {
  return { namespace: namespaceNameOf(namespaceIdOf(key)), key: plainKeyOf(key) };
}
