import { type RecordKey, type Sequence, type StoreId, type StoreName, storeNameOf } from '../base/ids.ts';
import { dotText } from '../record/causality/dot.ts';
import { EMPTY_VECTOR, join, meet, type VersionVector } from '../record/causality/version-vector.ts';
import { decodeRecord, encodeRecord } from '../record/codec/record-codec.ts';
import type { VersionedRecord } from '../record/entries/record.ts';
import { mergeRecords } from '../record/merge/merge.ts';
import { updateRecord } from '../record/merge/update.ts';
import {
  isContiguous,
  mustSend,
  positionAfter,
  START_POSITION,
  type StreamBatch,
  type StreamPosition,
} from './change-stream.ts';
import {
  addReport,
  allowsRemoval,
  baseRecordForNewKey,
  NO_REPORTS,
  type PeerClaimReports,
  withoutCollectedByPeer,
} from './gc.ts';

/** What the tests switch off, one at a time, to see what it prevents. */
export type Rule =
  | 'guard'
  | 'claim-apart-from-cursor'
  | 'filter-by-claim'
  | 'no-gaps'
  | 'fill'
  | 'merged-before-report'
  | 'whole-vector'
  | 'write-has-seen'
  | 'absence';
export type Rules = ReadonlySet<Rule>;

interface Row {
  readonly sequence: Sequence;
  readonly bytes: Uint8Array;
}

/** The same bytes are read many times, and reading them takes a third of a run. */
const records = new WeakMap<Uint8Array, VersionedRecord>();

function recordOf(bytes: Uint8Array): VersionedRecord {
  const known = records.get(bytes);
  if (known) return known;
  const record = decodeRecord(bytes);
  records.set(bytes, record);
  return record;
}

/** What an origin knows of one who follows it. It sends ahead of the acknowledgements it receives, so its idea can be wrong. */
interface Follower {
  readonly stream: number;
  sentTo: Sequence;
  claim: Sequence;
  isBootstrap: boolean;
}

export interface Follow {
  /** The number of the request. Its batches carry it. */
  readonly stream: number;
  readonly cursor: Sequence;
  readonly applied: Sequence;
  readonly isBootstrap: boolean;
}

export interface ModelOptions {
  readonly without: Rules;
  /** Whether the last writer wins. */
  readonly isLww?: boolean;
  readonly clockAheadMs?: number;
}

export interface Batch extends StreamBatch {
  readonly stream: number;
  readonly rows: readonly (readonly [RecordKey, Uint8Array])[];
}

/** A store as the model sees it: records as bytes under their keys, one index row a key, all decisions made by the core. */
export class ModelStore {
  readonly id: StoreId;
  readonly rows = new Map<RecordKey, Row>();
  /** By name: what the others have reported of their claims. */
  readonly #reports = new Map<StoreName, PeerClaimReports>();
  readonly #without: Rules;
  readonly #isLww: boolean;
  readonly #clockAheadMs: number;
  readonly #positions = new Map<StoreId, StreamPosition>();
  readonly #followers = new Map<StoreId, Follower>();
  /** By origin: the number of the last request. */
  readonly #streams = new Map<StoreId, number>();
  /** Whether it has taken in what its peers held when it was made. */
  #isBootstrapped: boolean;
  /** Whether it began with records that the others may have removed since. */
  #isCopy = false;
  #sequence = 0 as Sequence;
  /** Everything that removed records had seen. */
  #removed = EMPTY_VECTOR;
  /** By origin: what it had claimed before this store began to read it. */
  readonly #claimedBefore = new Map<StoreId, VersionVector>();

  constructor(id: StoreId, isBootstrapped: boolean, { without, isLww = false, clockAheadMs = 0 }: ModelOptions) {
    this.id = id;
    this.#isBootstrapped = isBootstrapped;
    this.#without = without;
    this.#isLww = isLww;
    this.#clockAheadMs = clockAheadMs;
  }

  /** A copy of the disk as it is now, for a store that takes a new id and has to be bootstrapped. */
  copyAs(id: StoreId, options: ModelOptions): ModelStore {
    const copy = new ModelStore(id, false, options);
    for (const [key, row] of this.rows) copy.rows.set(key, row);
    copy.#sequence = this.#sequence;
    copy.#removed = this.#removed;
    copy.claim(new Map([[this.id, this.#sequence]]));
    copy.#isCopy = true;
    return copy;
  }

  get isBootstrapped(): boolean {
    return this.#isBootstrapped;
  }

  get sequence(): Sequence {
    return this.#sequence;
  }

  record(key: RecordKey): VersionedRecord | undefined {
    const row = this.rows.get(key);
    return row && recordOf(row.bytes);
  }

  claims(): VersionVector {
    const claims = new Map<StoreId, Sequence>([[this.id, this.#sequence]]);
    for (const [origin, { applied }] of this.#positions) claims.set(origin, applied);
    return claims;
  }

  #save(key: RecordKey, bytes: Uint8Array): void {
    this.#sequence = (this.#sequence + 1) as Sequence;
    this.rows.set(key, { sequence: this.#sequence, bytes });
  }

  /** What a write here replaces. */
  #before(key: RecordKey): VersionedRecord | undefined {
    return this.record(key) ?? baseRecordForNewKey(this.#without.has('write-has-seen') ? undefined : this.#removed);
  }

  /** What a write here has seen. Where the last writer wins, a context counts only as far as the store has seen it too. */
  seen(key: RecordKey, context: VersionVector | undefined): VersionVector {
    const vector = this.#before(key)?.vector ?? EMPTY_VECTOR;
    if (!context) return vector;
    return this.#isLww ? meet(context, vector) : context;
  }

  /** The name of the write. */
  write(key: RecordKey, isDelete: boolean, context: VersionVector | undefined): string {
    const dot = { store: this.id, sequence: (this.#sequence + 1) as Sequence };
    const value = {
      body: isDelete ? null : new Uint8Array(1),
      contentType: '',
      expiresAtMs: null,
      session: EMPTY_VECTOR,
    };
    const wallMs = this.#sequence + this.#clockAheadMs;
    const ledger = this.#isLww ? { keepMs: 0 } : undefined;
    this.#save(
      key,
      encodeRecord(updateRecord(this.#before(key), context && { vector: context }, value, dot, wallMs, ledger)),
    );
    return dotText(dot);
  }

  merge(key: RecordKey, bytes: Uint8Array, claims = this.claims()): void {
    const guard = this.#without.has('guard') ? EMPTY_VECTOR : claims;
    const { record, changed, equalsIncoming } = mergeRecords(this.record(key), recordOf(bytes), guard);
    if (changed) this.#save(key, equalsIncoming ? bytes : encodeRecord(record));
  }

  position(origin: StoreId): StreamPosition {
    return this.#positions.get(origin) ?? START_POSITION;
  }

  follow({ id: origin, claims }: { readonly id: StoreId; readonly claims: VersionVector }): Follow {
    if (!this.#claimedBefore.has(origin)) this.#claimedBefore.set(origin, claims);
    const { cursor, applied, isFilled } = this.position(origin);
    const stream = (this.#streams.get(origin) ?? 0) + 1;
    this.#streams.set(origin, stream);
    return { stream, cursor, applied, isBootstrap: !isFilled && !this.#isBootstrapped && !this.#without.has('fill') };
  }

  onFollow(follower: StoreId, { stream, cursor, applied, isBootstrap }: Follow): void {
    this.#followers.set(follower, { stream, sentTo: cursor, claim: applied, isBootstrap });
  }

  onApplied(follower: StoreId, applied: Sequence): void {
    const known = this.#followers.get(follower);
    if (known) known.claim = Math.max(known.claim, applied) as Sequence;
  }

  /** The next rows for a follower, at most `rowsMax`; nothing for one who has been sent all, or never asked. */
  nextBatch(to: StoreId, rowsMax: number): Batch | undefined {
    const follower = this.#followers.get(to);
    if (!follower || (follower.sentTo >= this.#sequence && !follower.isBootstrap)) return undefined;
    const from = follower.sentTo;
    const above = [...this.rows].filter(([, { sequence }]) => sequence > from);
    above.sort(([, left], [, right]) => left.sequence - right.sequence);
    const taken = above.slice(0, rowsMax);
    const isWhole = taken.length === above.length;
    const bound = this.#without.has('filter-by-claim') ? from : follower.claim;
    const wanted = taken.filter(([, { bytes }]) => mustSend(this.id, bytes, bound, follower.isBootstrap));
    follower.sentTo = isWhole ? this.#sequence : (taken.at(-1)?.[1].sequence ?? from);
    if (isWhole) follower.isBootstrap = false;
    return {
      stream: follower.stream,
      from,
      upTo: follower.sentTo,
      isWhole,
      rows: wanted.map(([key, { bytes }]) => [key, bytes]),
    };
  }

  /** Whether the batch joined on. Records and position change together. */
  onBatch(origin: StoreId, batch: Batch): boolean {
    const position = this.position(origin);
    if (batch.stream !== this.#streams.get(origin)) return false;
    if (!this.#without.has('no-gaps') && !isContiguous(position, batch)) return false;
    const claims = this.claims();
    for (const [key, bytes] of batch.rows) this.merge(key, bytes, claims);
    const isWhole = batch.isWhole || this.#without.has('claim-apart-from-cursor');
    this.#positions.set(origin, positionAfter(position, { ...batch, isWhole }));
    return true;
  }

  /** Makes this store and another one hold the same. */
  compareWith(other: ModelStore): void {
    const claims = other.claims();
    for (const [key, { bytes }] of [...other.rows]) this.merge(key, bytes);
    if (other.isBootstrapped) this.#removeAbsent(claims, other.rows);
    for (const [key, { bytes }] of [...this.rows]) other.merge(key, bytes);
  }

  /** Removes what another store has removed. `claims`: what that store had claimed before its `rows` were read. */
  #removeAbsent(claims: VersionVector, rows: ReadonlyMap<RecordKey, Row>): void {
    if (this.#without.has('absence')) return;
    for (const [key, { bytes }] of [...this.rows]) {
      if (rows.has(key)) continue;
      const record = recordOf(bytes);
      const left = withoutCollectedByPeer(record, claims);
      if (!left) this.#remove(key);
      else if (left !== record) this.#save(key, encodeRecord(left));
    }
  }

  /** Claims all writes of lost stores up to these. */
  claim(claims: VersionVector): void {
    for (const [id, sequence] of claims) {
      if (id === this.id) continue;
      const applied = Math.max(sequence, this.position(id).applied) as Sequence;
      this.#positions.set(id, { cursor: applied, applied, isFilled: true });
    }
  }

  /** Ends the bootstrap once all others were read. */
  checkBootstrapped(others: readonly ModelStore[]): void {
    if (this.#isBootstrapped || !others.every(({ id }) => this.position(id).isFilled)) return;
    const claimed = others.map(({ id }) => this.#claimedBefore.get(id) ?? EMPTY_VECTOR).reduce(join);
    this.claim(new Map([...claimed].filter(([id]) => others.every((other) => other.id !== id))));
    if (this.#isCopy) for (const other of others) if (other.isBootstrapped) this.compareWith(other);
    this.#isBootstrapped = true;
  }

  #remove(key: RecordKey): void {
    this.#removed = join(this.#removed, this.record(key)?.vector ?? EMPTY_VECTOR);
    this.rows.delete(key);
  }

  /** Removes records with nothing live in them, if all `others` have seen them. Returns how many. */
  collect(others: readonly StoreId[]): number {
    if (!this.#isBootstrapped) return 0;
    const told = others.map((id) => this.#reports.get(storeNameOf(id))?.usable?.claims ?? EMPTY_VECTOR);
    let collected = 0;
    for (const [key, { bytes }] of this.rows) {
      const { siblings, vector } = recordOf(bytes);
      if (siblings.some(({ body }) => body !== null)) continue;
      const dots = new Map(siblings.map(({ dot }) => [dot.store, dot.sequence]));
      const needed = this.#without.has('whole-vector') ? dots : vector;
      if (![this.claims(), ...told].every((claims) => allowsRemoval({ claims, pastMs: 0 }, needed, 0))) continue;
      this.#remove(key);
      collected += 1;
    }
    return collected;
  }

  /** Another store reports what it claims. */
  hear(id: StoreId, claims: VersionVector, isBootstrapped: boolean): void {
    const name = storeNameOf(id);
    const merged = this.#without.has('merged-before-report') ? claims : this.claims();
    const before = this.#reports.get(name) ?? NO_REPORTS;
    this.#reports.set(name, isBootstrapped ? addReport(before, { id, claims, pastMs: 0 }, merged) : NO_REPORTS);
  }
}
