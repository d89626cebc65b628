import {
  compareKeys,
  keyOrder,
  NO_SEQUENCE,
  type RecordKey,
  type Sequence,
  type StoreName,
  storeIdFor,
} from '@meridian/core/base/ids';
import type { CommitChanges } from '@meridian/server/adapters/commit-batch';
import { doMarkersDiffer, type Markers, nextMarker } from '@meridian/server/adapters/shared-store/records-marker';
import type {
  GetLatestTransaction,
  SharedDatabase,
  SharedRows,
  SharedState,
  StateReadResult,
  TransactionDecision,
} from '@meridian/server/adapters/shared-store/shared-database';
import type { CancelTimer, Clock } from '@meridian/server/ports/clock';
import type { Random } from '@meridian/server/ports/random';
import {
  type ChangesPage,
  type DatabaseWarning,
  type DeadRowCursor,
  type DeadRowPage,
  type PageLimits,
  type RowPage,
  type ScanLimits,
  type StoredRow,
  StoreFailedError,
  type StoreMetrics,
  type Timeline,
  type TransactionRef,
} from '@meridian/server/ports/store';
import { deadPageOf } from './dead-page.ts';
import { Image, page } from './image.ts';

const ID_LENGTH = 16;
const UINT32_RANGE = 0x1_0000_0000;
/** Time from a node to its database, one way. */
const TRIP_MS = 0.2;
const SYNC_MS_MIN = 0.1;
const SYNC_MS_SPREAD = 2;
/** A transaction whose client is silent this long is rolled back, and the next one begins. */
const IDLE_MS = 1_000;
/** How long a client retries before it reports that the store failed. */
const TIMEOUT_MS = 2_000;
const RETRY_MS = 50;
/** How long a client waits for a lock that a stalled commit holds: two lock timeouts of PostgreSQL. */
const STALLED_LOCK_MS = 8_000;
/** A standby that takes over lacks at most the commits of this time. */
const LAG_MS = 200;

/** Bugs for tests that must find them. */
export interface DatabaseBugs {
  /** Transactions do not wait for each other, so two may begin on the same state. */
  readonly turnsOverlap?: boolean;
  /** The client retries a commit that got no response, without a check whether it succeeded. */
  readonly doubtTriedAgain?: boolean;
}

interface MarkedState extends SharedState {
  /** The copy of the marker that is kept beside the state. */
  readonly marker?: string | null;
}

interface Turn {
  readonly onGranted: () => void;
  isOver: boolean;
  cancelIdle: CancelTimer;
}

/** The clock of the server's machine. */
export type ServerClock = Pick<Clock, 'monotonicMs' | 'timer'>;

/** A database server in memory. It outlives the nodes that use it, and keeps what it has committed. */
export class SimulatedServer {
  /** Refuses connections. */
  isDown = false;
  /** Share of transactions, 0 to 1, whose connection breaks, before or during the commit. */
  breakShare = 0;
  slowness = 1;
  /** The lowest protocol version of programs that can open the store. */
  versionNeeded = 0;
  /** Increases whenever all connections break. */
  connections = 0;
  /** Each former primary that still serves reads, by its timeline less one. */
  readonly formerPrimaries: SimulatedServer[] = [];
  warnings: readonly DatabaseWarning[] = [];
  /** Called with each question for the records of some keys. */
  onGet: () => void = () => undefined;
  readonly #clock: ServerClock;
  readonly #bugs: DatabaseBugs;
  readonly #queue: Turn[] = [];
  #holder: Turn | undefined;
  #image = new Image();
  #state: MarkedState | undefined;
  /** The name of the transaction that made each version. */
  #turns: string[] = [''];
  #turnsTaken = 0;
  #stalledUntilMs = Number.NEGATIVE_INFINITY;
  /** The store's id when a standby without the last commits took over. Nodes change the id once they notice. */
  #idAtLoss: string | undefined;
  /** When a standby took over last. */
  failedOverAtMs = Number.NEGATIVE_INFINITY;
  readonly #changedAtMs = new Map<RecordKey, number>();
  /** The content of a standby that lags. */
  #standby: { readonly image: Image; readonly state: MarkedState | undefined; readonly atMs: number } | undefined;

  constructor(clock: ServerClock, bugs: DatabaseBugs = {}) {
    this.#clock = clock;
    this.#bugs = bugs;
  }

  durableRecord(key: RecordKey): Uint8Array | undefined {
    return this.#image.rows.get(key)?.record;
  }

  /** The committed record of a key, and when it was committed. */
  rowAt(key: RecordKey): { readonly record: Uint8Array; readonly atMs: number } | undefined {
    const record = this.durableRecord(key);
    return record && { record, atMs: this.#changedAtMs.get(key) ?? this.failedOverAtMs };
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

  /** Drops rows silently, as a stray `DELETE` does. Nodes may be running. */
  loseRows(isLost: (key: RecordKey) => boolean): void {
    this.#image.loseRows(isLost);
  }

  /**
   * Replaces only the table of records: with that of the snapshot `dump`, or with an empty one, as `TRUNCATE` does.
   * Nodes may be running. The table cannot be replaced within a transaction, so those are rolled back.
   */
  replaceRecords(dump?: SimulatedServer): void {
    if (this.#holder) this.#breakAll();
    const { sequence } = this.#image;
    this.#image = dump ? dump.#image.copy() : new Image();
    this.#image.sequence = sequence;
  }

  /** Inserts the rows of the snapshot `dump` whose keys are missing, as a stray `INSERT` does. The marker stays. */
  insertMissingRows(dump: SimulatedServer): void {
    const rows = [...new Map([...dump.#image.rows, ...this.#image.rows]).values()];
    this.#image.index.clear();
    for (const row of rows.sort((one, other) => one.sequence - other.sequence)) {
      this.#image.rows.set(row.key, row);
      this.#image.index.set(row.sequence, row);
    }
  }

  get hasLostUnnoticed(): boolean {
    return this.#idAtLoss !== undefined && this.#state?.id === this.#idAtLoss;
  }

  get image(): Image {
    return this.#image;
  }

  get state(): SharedState {
    const state = this.#state as SharedState;
    return doMarkersDiffer(state.id, this.#markers) ? { ...state, markersDiffer: true } : state;
  }

  get #markers(): Markers {
    return { inState: this.#state?.marker ?? null, inRecords: this.#image.marker };
  }

  /** Whether the state includes a transaction that a client has seen. */
  hasSeen({ id, version, transaction }: TransactionRef): boolean {
    return id !== this.state.id || this.#turns[version] === transaction;
  }

  /** Creates the store, unless it exists. Returns whether it did. */
  make(state: SharedState): boolean {
    if (this.#state) return false;
    this.#state = state;
    return true;
  }

  /** Another server with what this one has committed: a snapshot. */
  copy(): SimulatedServer {
    const copied = new SimulatedServer(this.#clock, this.#bugs);
    copied.#image = this.#image.copy();
    copied.#state = this.#state;
    copied.#turns = [...this.#turns];
    copied.#turnsTaken = this.#turnsTaken;
    copied.versionNeeded = this.versionNeeded;
    return copied;
  }

  /** A standby without the last commits takes over. All connections break. */
  failOver(): void {
    const standby = this.#standby;
    this.failedOverAtMs = this.#clock.monotonicMs();
    this.#changedAtMs.clear();
    this.#breakAll();
    if (!standby?.state) return;
    if (this.#state && standby.state.version < this.#state.version) this.#idAtLoss = standby.state.id;
    this.#image = standby.image.copy();
    this.#state = standby.state;
    this.#turns = this.#turns.slice(0, standby.state.version + 1);
    this.#standby = undefined;
  }

  /** A synchronous standby takes over. The former primary commits nothing more, but serves the reads of clients that stay with it. */
  promote(): void {
    this.formerPrimaries.push(this.copy());
    this.#breakAll();
  }

  /** From now on, the address of each server leads to the other's database. All connections break. */
  swapWith(other: SimulatedServer): void {
    [this.#image, other.#image] = [other.#image, this.#image];
    [this.#state, other.#state] = [other.#state, this.#state];
    [this.#turns, other.#turns] = [other.#turns, this.#turns];
    for (const server of [this, other]) server.#breakAll();
  }

  /** No commit ends in this time, and the first one keeps the lock. Reads are still served. */
  stallCommits(forMs: number): void {
    this.#stalledUntilMs = this.#clock.monotonicMs() + forMs;
  }

  get stallLeftMs(): number {
    return Math.max(0, this.#stalledUntilMs - this.#clock.monotonicMs());
  }

  stop(): void {
    this.isDown = true;
    this.#breakAll();
  }

  #breakAll(): void {
    this.connections += 1;
    for (const turn of this.#queue.splice(0)) turn.isOver = true;
    if (this.#holder) this.release(this.#holder);
  }

  lock(onGranted: () => void): Turn {
    const turn: Turn = { onGranted, isOver: false, cancelIdle: () => undefined };
    if (this.#bugs.turnsOverlap) onGranted();
    else {
      this.#queue.push(turn);
      this.#grant();
    }
    return turn;
  }

  #grant(): void {
    if (this.#holder) return;
    const next = this.#queue.shift();
    if (!next) return;
    this.#holder = next;
    next.cancelIdle = this.#clock.timer(IDLE_MS, () => this.release(next));
    next.onGranted();
  }

  release(turn: Turn): void {
    turn.isOver = true;
    turn.cancelIdle();
    const at = this.#queue.indexOf(turn);
    if (at >= 0) this.#queue.splice(at, 1);
    if (this.#holder !== turn) return;
    this.#holder = undefined;
    this.#grant();
  }

  /** Commits, even if the client dies meanwhile. `onDone` gets `undefined` if the transaction was rolled back. */
  commit(turn: Turn, changes: CommitChanges, share: number, onDone: (after: SharedState | undefined) => void): void {
    if (turn.isOver) {
      onDone(undefined);
      return;
    }
    turn.cancelIdle();
    this.#clock.timer(this.stallLeftMs + (SYNC_MS_MIN + share * SYNC_MS_SPREAD) * this.slowness, () => {
      if (turn.isOver) {
        onDone(undefined);
        return;
      }
      this.#keepStandby();
      this.#image.apply(changes);
      for (const { key } of changes.rows) this.#changedAtMs.set(key, this.#clock.monotonicMs());
      const name = `turn-${++this.#turnsTaken}`;
      const after = { ...changes.after, version: this.state.version + 1, transaction: name };
      const marker = nextMarker(this.#markers, after, changes);
      if (marker !== undefined) this.#image.marker = marker;
      this.#state = { ...after, marker: marker ?? this.#markers.inState };
      this.#turns.push(name);
      this.release(turn);
      onDone(this.#state);
    });
  }

  #keepStandby(): void {
    const nowMs = this.#clock.monotonicMs();
    if (this.#standby && nowMs - this.#standby.atMs < LAG_MS) return;
    this.#standby = { image: this.#image.copy(), state: this.#state, atMs: nowMs };
  }

  /** Connects a node. */
  connect(storeName: StoreName, clock: Clock, random: Random): SimulatedDatabase {
    const fresh: SharedState = {
      id: storeIdFor(storeName, random.id(ID_LENGTH)),
      sequence: NO_SEQUENCE,
      positions: new Map(),
      notes: new Map(),
      version: 0,
      transaction: '',
    };
    const isNew = this.make(fresh);
    return new SimulatedDatabase(this, clock, random, isNew, this.#bugs);
  }
}

/** One process's client of the database. Each call takes time, and its connection can break. */
export class SimulatedDatabase implements SharedDatabase {
  readonly isNew: boolean;
  readonly state: SharedState;
  readonly keyBytesMax = 2_000;
  readonly #server: SimulatedServer;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #bugs: DatabaseBugs;
  /** Transactions that have not begun to commit. */
  readonly #turns = new Set<Turn>();
  /** The connection of the last attempt, to find out whether it broke since. */
  #connection: number | undefined;
  /** How many promotions this client has noticed. */
  #promotions: number;

  constructor(server: SimulatedServer, clock: Clock, random: Random, isNew: boolean, bugs: DatabaseBugs) {
    this.#server = server;
    this.#clock = clock;
    this.#random = random;
    this.#bugs = bugs;
    this.isNew = isNew;
    this.state = server.state;
    this.#promotions = server.formerPrimaries.length;
  }

  get timeline(): Timeline | undefined {
    return this.#promotions === 0 ? undefined : { system: 'simulated', number: this.#promotions + 1, seenAtMs: 0 };
  }

  followTimeline({ number }: Timeline): void {
    if (number > this.#promotions + 1) this.#reconnect();
  }

  get warnings(): readonly DatabaseWarning[] {
    return this.#server.warnings;
  }

  #reconnect(): void {
    this.#promotions = this.#server.formerPrimaries.length;
  }

  /** The server that reads go to. Like the real adapter, the client reconnects if that lacks a transaction. */
  #source(seen: TransactionRef | undefined): SimulatedServer {
    const former = this.#server.formerPrimaries[this.#promotions];
    if (former && (!seen || former.hasSeen(seen))) return former;
    this.#reconnect();
    return this.#server;
  }

  /** The process is dead. Transactions that have not begun to commit are rolled back. */
  halt(): void {
    for (const turn of this.#turns) this.#server.release(turn);
    this.#turns.clear();
  }

  async transact(
    keys: readonly RecordKey[],
    decide: TransactionDecision,
    latest: GetLatestTransaction,
  ): Promise<SharedState> {
    const startedAtMs = this.#clock.monotonicMs();
    for (;;) {
      await this.#wait(TRIP_MS);
      const state = this.#server.isDown ? undefined : await this.#attempt(keys, decide, latest);
      if (state) return state;
      if (this.#clock.monotonicMs() - startedAtMs > TIMEOUT_MS)
        throw new StoreFailedError('the database cannot be reached');
      await this.#wait(RETRY_MS);
    }
  }

  /** `undefined` if the transaction was rolled back. */
  async #attempt(
    keys: readonly RecordKey[],
    decide: TransactionDecision,
    latest: GetLatestTransaction,
  ): Promise<SharedState | undefined> {
    const connection = this.#server.connections;
    this.#reconnect();
    const seen = await latest(connection !== this.#connection);
    if (connection !== this.#server.connections) return undefined;
    this.#connection = connection;
    const turn = await this.#granted();
    if (!turn) return undefined;
    try {
      if (this.#breaks()) return undefined;
      const { state, image } = this.#server;
      const rows = new Map(keys.map((key) => [key, image.rows.get(key)]));
      const found = { ...state, hasKnownTransaction: this.#server.hasSeen(seen) };
      const highestRowSequence = state.markersDiffer ? [...image.index.keys()].at(-1) : undefined;
      await this.#wait(TRIP_MS);
      const changes = decide({ state: found, highestRowSequence, read: (key) => rows.get(key) });
      return changes ? await this.#commit(turn, changes) : state;
    } finally {
      this.#turns.delete(turn);
      this.#server.release(turn);
    }
  }

  /** `undefined` if the connection broke meanwhile. The server does not report that, so a timeout ends the wait. */
  #granted(): Promise<Turn | undefined> {
    return new Promise((resolve) => {
      const turn = this.#server.lock(() => this.#clock.soon(() => settle(turn.isOver ? undefined : turn)));
      this.#turns.add(turn);
      const cancelWait = this.#clock.timer(this.#server.stallLeftMs > 0 ? STALLED_LOCK_MS : TIMEOUT_MS, () => {
        this.#turns.delete(turn);
        this.#server.release(turn);
        settle(undefined);
      });
      const settle = (granted: Turn | undefined): void => {
        cancelWait();
        resolve(granted);
      };
    });
  }

  async #commit(turn: Turn, changes: CommitChanges): Promise<SharedState | undefined> {
    const isHeard = !this.#breaks();
    this.#turns.delete(turn);
    const after = await new Promise<SharedState | undefined>((resolve) => {
      this.#server.commit(turn, changes, this.#share(), resolve);
    });
    if (isHeard) {
      await this.#wait(TRIP_MS);
      return after;
    }
    // No response came, so the client reads whether the commit succeeded.
    await this.#wait(RETRY_MS);
    return this.#bugs.doubtTriedAgain ? undefined : after;
  }

  #wait(delayMs: number): Promise<void> {
    return new Promise((resolve) => void this.#clock.timer(delayMs, resolve));
  }

  get(keys: readonly RecordKey[], seen: TransactionRef): Promise<SharedRows> {
    this.#server.onGet();
    return this.#read((image, server) => {
      const rows = new Map<RecordKey, StoredRow>();
      for (const key of keys) {
        const row = image.rows.get(key);
        if (row) rows.set(key, row);
      }
      const { id, version, transaction } = server.state;
      return { id, version, transaction, hasKnownTransaction: server.hasSeen(seen), rows };
    }, seen);
  }

  scan(from: RecordKey, to: RecordKey, limits: ScanLimits): Promise<RowPage> {
    return this.#read((image) => {
      const rows = [...image.rows.values()]
        .filter(({ key }) => compareKeys(key, from) >= 0 && compareKeys(key, to) < 0)
        .sort((left, right) => keyOrder(limits.isReverse)(left.key, right.key));
      return page(rows, limits);
    });
  }

  deadRows(atMs: number, after: DeadRowCursor | undefined, limits: PageLimits): Promise<DeadRowPage> {
    return this.#read((image) => deadPageOf(image.rows.values(), atMs, after, limits));
  }

  changes(after: Sequence, limits: PageLimits): Promise<ChangesPage> {
    return this.#read((image) => {
      const above = [...image.index.values()].filter(({ sequence }) => sequence > after);
      const { rows, isComplete } = page(above, limits);
      return { rows, isComplete, upTo: isComplete ? image.sequence : (rows[rows.length - 1]?.sequence ?? after) };
    });
  }

  readState(seen: TransactionRef): Promise<StateReadResult> {
    return this.#read((_image, server) => ({ ...server.state, hasKnownTransaction: server.hasSeen(seen) }), seen);
  }

  requireVersion(version: number): Promise<void> {
    return this.#read(() => {
      this.#server.versionNeeded = Math.max(this.#server.versionNeeded, version);
    });
  }

  metrics(): Promise<StoreMetrics> {
    return this.#read((image) => {
      let bytesUsed = 0;
      for (const { record } of image.rows.values()) bytesUsed += record.length;
      return { engine: 'simulated', records: image.rows.size, bytesUsed, bytesFree: undefined };
    });
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  /** Reads from the server, once it can be reached. */
  async #read<Result>(read: (image: Image, server: SimulatedServer) => Result, seen?: TransactionRef): Promise<Result> {
    const startedAtMs = this.#clock.monotonicMs();
    await this.#wait(TRIP_MS);
    while (this.#server.isDown) {
      if (this.#clock.monotonicMs() - startedAtMs > TIMEOUT_MS)
        throw new StoreFailedError('the database cannot be reached');
      await this.#wait(RETRY_MS);
    }
    const server = this.#source(seen);
    const result = read(server.image, server);
    await this.#wait(TRIP_MS);
    return result;
  }

  #breaks(): boolean {
    const breaks = this.#server.breakShare > 0 && this.#share() < this.#server.breakShare;
    if (breaks) this.#connection = undefined;
    return breaks;
  }

  #share(): number {
    return this.#random.uint32() / UINT32_RANGE;
  }
}
