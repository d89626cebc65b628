import {
  compareKeys,
  keyOrder,
  NO_SEQUENCE,
  type RecordKey,
  type Sequence,
  type StoreId,
  type StoreName,
  storeIdFor,
} from '@meridian/core/base/ids';
import type { StreamPosition } from '@meridian/core/replication/change-stream';
import {
  clearPositions,
  withMetadataEntry,
  withMetadataEntryReplaced,
  withRenewedId,
} from '@meridian/server/adapters/amendments';
import { type CommitChanges, freesSpace, type StoreState } from '@meridian/server/adapters/commit-batch';
import { GroupCommit } from '@meridian/server/adapters/group-commit';
import type { CancelTimer, Clock } from '@meridian/server/ports/clock';
import type { Random } from '@meridian/server/ports/random';
import {
  type ChangesPage,
  type DeadRowCursor,
  type DeadRowPage,
  type Decide,
  type PageLimits,
  type RecentRecord,
  type RowChange,
  type RowPage,
  type ScanLimits,
  type Store,
  type StoreCommit,
  type StoredRow,
  StoreFailedError,
  StoreFullError,
  type StoreMetrics,
  StoreOpenError,
  type UpdateQueue,
} from '@meridian/server/ports/store';
import { deadPageOf } from './dead-page.ts';
import { Image, page } from './image.ts';

const ID_LENGTH = 16;
const UINT32_RANGE = 0x1_0000_0000;
const SYNC_MS_MIN = 0.1;
const SYNC_MS_SPREAD = 2;
const DISK_BYTES = 1_000_000_000;

/**
 * A disk that survives crashes of the process that uses it. Of the commits that were not yet synced, a crash keeps a random
 * number, oldest first. It never keeps part of a commit.
 */
export class SimulatedDisk {
  /** Multiplies the time that a sync takes. */
  slowness = 1;
  /** Commits fail with StoreFullError while this holds, unless they only remove records. */
  isFull = false;
  /** Share of commits, 0 to 1, whose sync fails. */
  failureShare = 0;
  /** Share of failed commits that may still be there when the store is opened again, unless a later commit succeeded. */
  doubtShare = 0;
  /** The lowest protocol version of programs that can open the store. */
  versionNeeded = 0;
  /** Differs for each copy. `undefined`: the file system has no creation times. */
  birth: string | undefined;
  #copies = 0;
  #doubtful: CommitChanges | undefined;
  #image = new Image();
  #state: StoreState | undefined;
  #unsynced: CommitChanges[] = [];
  #openStore: SimulatedStore | undefined;

  constructor(birth = 'made') {
    this.birth = birth;
  }

  /** A disk that holds what is durable on this one: a backup. */
  copy(): SimulatedDisk {
    const copied = new SimulatedDisk(`${this.birth}.${++this.#copies}`);
    if (this.birth === undefined) copied.birth = undefined;
    copied.#image = this.#image.copy();
    copied.#state = this.#state;
    copied.versionNeeded = this.versionNeeded;
    return copied;
  }

  /** The record of a key that would survive a crash now. */
  durableRecord(key: RecordKey): Uint8Array | undefined {
    return this.#image.rows.get(key)?.record;
  }

  durableNote(name: string): string | undefined {
    return this.#state?.notes.get(name);
  }

  durableKeys(): IterableIterator<RecordKey> {
    return this.#image.rows.keys();
  }

  *durableRows(): IterableIterator<readonly [RecordKey, Uint8Array, Sequence]> {
    for (const [key, { record, sequence }] of this.#image.rows) yield [key, record, sequence];
  }

  /** Drops rows silently: the id, the sequence and the claims stay. No process may be using the disk. */
  loseRows(isLost: (key: RecordKey) => boolean): void {
    if (this.#openStore) throw new Error('the disk is in use');
    this.#image.loseRows(isLost);
  }

  /** Ends the process that uses the disk. Its pending promises never settle. */
  crash(random: Random): void {
    this.#openStore?.halt();
    const kept = random.uint32() % (this.#unsynced.length + 1);
    for (const changes of this.#unsynced.slice(0, kept)) this.#make(changes);
    if (this.#doubtful && this.#unsynced.length === 0 && random.uint32() % 2 === 0) this.#make(this.#doubtful);
    this.#unsynced = [];
    this.#doubtful = undefined;
    this.#openStore = undefined;
  }

  attach(store: SimulatedStore, fresh: () => StoreState): { image: Image; state: StoreState; isNew: boolean } {
    if (this.#openStore) throw new StoreOpenError('IN_USE', 'the simulated disk is in use by another process');
    this.#openStore = store;
    const isNew = this.#state === undefined;
    this.#state ??= fresh();
    return { image: this.#image.copy(), state: this.#state, isNew };
  }

  detach(): void {
    this.#sync();
    this.#doubtful = undefined;
    this.#openStore = undefined;
  }

  /** Keeps a commit that failed but may still be on disk. */
  leaveDoubtful(changes: CommitChanges): void {
    this.#doubtful = changes;
  }

  handOver(changes: CommitChanges): void {
    this.#unsynced.push(changes);
  }

  /** Makes the oldest unsynced commit durable. */
  syncOne(): void {
    const changes = this.#unsynced.shift();
    if (changes) this.#make(changes);
  }

  #sync(): void {
    for (const changes of this.#unsynced.splice(0)) this.#make(changes);
  }

  #make(changes: CommitChanges): void {
    this.#image.apply(changes);
    this.#state = changes.after;
    this.#doubtful = undefined;
  }
}

export interface SimulatedStoreOptions {
  readonly disk: SimulatedDisk;
  readonly storeName: StoreName;
  readonly clock: Clock;
  readonly random: Random;
  readonly onError?: (error: unknown) => void;
}

/** The store port in memory, on simulated time: the same seed gives the same run. */
export class SimulatedStore implements Store {
  readonly isNew: boolean;
  readonly fileCreationTime: string | undefined;
  readonly #disk: SimulatedDisk;
  readonly #storeName: StoreName;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #visible: Image;
  readonly #group: GroupCommit;
  readonly #timers = new Set<CancelTimer>();
  #isHalted = false;
  #closing: Promise<void> | undefined;

  /** @throws StoreOpenError if another process uses the disk */
  constructor(options: SimulatedStoreOptions) {
    this.#disk = options.disk;
    this.#storeName = options.storeName;
    this.#clock = options.clock;
    this.#random = options.random;
    const { image, state, isNew } = this.#disk.attach(this, () => ({
      id: this.#newId(),
      sequence: NO_SEQUENCE,
      positions: new Map(),
      notes: new Map(),
    }));
    this.isNew = isNew;
    this.fileCreationTime = this.#disk.birth;
    this.#visible = image;
    this.#group = new GroupCommit({
      target: { read: (key) => this.#visible.rows.get(key), commit: (changes) => this.#commit(changes) },
      state,
      soon: (fire) => this.#clock.soon(fire),
      onError:
        options.onError ??
        ((error) => {
          throw error;
        }),
    });
  }

  get id(): StoreId {
    return this.#group.state.id;
  }

  get queue(): UpdateQueue {
    return this.#group;
  }

  get sequence(): Sequence {
    return this.#group.state.sequence;
  }

  get positions(): ReadonlyMap<StoreId, StreamPosition> {
    return this.#group.state.positions;
  }

  get(key: RecordKey): Promise<Uint8Array | undefined> {
    return this.#read(() => this.#visible.rows.get(key)?.record);
  }

  getRow(key: RecordKey): Promise<StoredRow | undefined> {
    return this.#read(() => this.#visible.rows.get(key));
  }

  getRecent(key: RecordKey): RecentRecord | Promise<RecentRecord> {
    const recent = { record: this.#visible.rows.get(key)?.record, ageMs: 0 };
    return this.#isHalted || this.#group.isClosed ? this.#read(() => recent) : recent;
  }

  update<Result>(keys: readonly RecordKey[], decide: Decide<Result>): Promise<Result> {
    return this.#group.update(keys, decide);
  }

  scan(from: RecordKey, to: RecordKey, limits: ScanLimits): Promise<RowPage> {
    return this.#read(() => {
      const rows: StoredRow[] = [];
      // All keys in the range begin with it. Checking that first makes a scan of one namespace among many much cheaper.
      const prefix = commonPrefix(from, to);
      for (const row of this.#visible.rows.values()) {
        if (row.key.startsWith(prefix) && compareKeys(row.key, from) >= 0 && compareKeys(row.key, to) < 0)
          rows.push(row);
      }
      return page(
        rows.sort((left, right) => keyOrder(limits.isReverse)(left.key, right.key)),
        limits,
      );
    });
  }

  changes(after: Sequence, limits: PageLimits): Promise<ChangesPage> {
    return this.#read(() => {
      const above: StoredRow[] = [];
      for (const row of this.#visible.index.values()) if (row.sequence > after) above.push(row);
      const { rows, isComplete } = page(above, limits);
      const last = rows[rows.length - 1]?.sequence ?? after;
      return { rows, isComplete, upTo: isComplete ? this.#visible.sequence : last };
    });
  }

  deadRows(atMs: number, after: DeadRowCursor | undefined, limits: PageLimits): Promise<DeadRowPage> {
    return this.#read(() => deadPageOf(this.#visible.rows.values(), atMs, after, limits));
  }

  renewId(): Promise<void> {
    return this.#group.amend(withRenewedId(this.id, this.#newId()));
  }

  forgetPositions(): Promise<void> {
    return this.#group.amend(clearPositions);
  }

  metadataEntry(name: string): string | undefined {
    return this.#group.state.notes.get(name);
  }

  setMetadataEntry(name: string, text: string): Promise<void> {
    return this.#group.amend(withMetadataEntry(name, text));
  }

  replaceMetadataEntry(name: string, expected: string | undefined, text: string): Promise<boolean> {
    return this.#group.amend(withMetadataEntryReplaced(name, expected, text));
  }

  requireVersion(version: number): Promise<void> {
    return this.#read(() => {
      this.#disk.versionNeeded = Math.max(this.#disk.versionNeeded, version);
    });
  }

  metrics(): Promise<StoreMetrics> {
    return this.#read(() => {
      let bytesUsed = 0;
      for (const { record } of this.#visible.rows.values()) bytesUsed += record.length;
      const bytesFree = this.#disk.isFull ? 0 : DISK_BYTES - bytesUsed;
      return { engine: 'simulated', records: this.#visible.rows.size, bytesUsed, bytesFree };
    });
  }

  onCommit(listener: (commit: StoreCommit) => void): void {
    this.#group.onCommit(listener);
  }

  onRowChanges(listener: (changes: readonly RowChange[]) => void): void {
    this.#group.onRowChanges(listener);
  }

  close(): Promise<void> {
    if (this.#isHalted) return never();
    this.#closing ??= this.#group.close().then(() => {
      if (!this.#isHalted) this.#stop(() => this.#disk.detach());
    });
    return this.#closing;
  }

  /** Called by the disk's `crash`. */
  halt(): void {
    this.#isHalted = true;
    this.#stop(() => this.#group.halt());
  }

  #stop(then: () => void): void {
    for (const cancel of this.#timers) cancel();
    this.#timers.clear();
    then();
  }

  #read<Result>(read: () => Result): Promise<Result> {
    if (this.#isHalted) return never();
    if (this.#group.isClosed) return Promise.reject(new StoreFailedError('the store is closed'));
    return Promise.resolve(read());
  }

  async #commit(changes: CommitChanges): Promise<void> {
    const failure = this.#failure(changes);
    if (failure) {
      if (failure instanceof StoreFailedError && failure.isDoubtful) this.#disk.leaveDoubtful(changes);
      await this.#pause();
      throw failure;
    }
    this.#disk.handOver(changes);
    await this.#pause(() => this.#disk.syncOne());
    this.#visible.apply(changes);
  }

  #failure(changes: CommitChanges): Error | undefined {
    if (this.#disk.isFull && !freesSpace(changes)) return new StoreFullError('the simulated disk is full');
    if (this.#disk.failureShare > 0 && this.#share() < this.#disk.failureShare) {
      const isDoubtful = this.#disk.doubtShare > 0 && this.#share() < this.#disk.doubtShare;
      return new StoreFailedError('a simulated sync failed', { isDoubtful });
    }
    return undefined;
  }

  #share(): number {
    return this.#random.uint32() / UINT32_RANGE;
  }

  /** Waits as long as a sync takes. Never resolves if the process dies first. */
  #pause(atItsEnd?: () => void): Promise<void> {
    const delayMs = (SYNC_MS_MIN + this.#share() * SYNC_MS_SPREAD) * this.#disk.slowness;
    return new Promise((resolve) => {
      const cancel = this.#clock.timer(delayMs, () => {
        this.#timers.delete(cancel);
        atItsEnd?.();
        resolve();
      });
      this.#timers.add(cancel);
    });
  }

  #newId(): StoreId {
    return storeIdFor(this.#storeName, this.#random.id(ID_LENGTH));
  }
}

/** A promise that never settles, as of a dead process. New for each call: a shared one would keep all its waiters in memory. */
function never(): Promise<never> {
  return new Promise(() => undefined);
}

function commonPrefix(one: string, other: string): string {
  let length = 0;
  while (length < one.length && one[length] === other[length]) length++;
  return one.slice(0, length);
}
