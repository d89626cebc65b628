import { namespaceIdOf, type RecordKey, type StoreId, storeNameOf } from '@meridian/core/base/ids';
import { CATALOG_NAMESPACE } from '@meridian/core/cluster/definitions/namespace-definition';
import { isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import type { RegisterState } from '@meridian/core/consensus/paxos/register';
import { type Dot, dotText, sameDot } from '@meridian/core/record/causality/dot';
import {
  covers,
  descends,
  EMPTY_VECTOR,
  join,
  type VersionVector,
} from '@meridian/core/record/causality/version-vector';
import { isLive, type Sibling, type VersionedRecord } from '@meridian/core/record/entries/record';
import { decodeLifetimeTargets } from '@meridian/core/record/legacy/sibling-kinds';
import type { Store } from '@meridian/server/ports/store';
import { deadFrom, decodedRecord, remembered } from '../../cluster/decoded.ts';
import { InvariantBroken } from '../../cluster/invariant-broken.ts';
import { isWhole, type Member } from '../../cluster/member.ts';
import type { SimulatedCluster } from '../../cluster/simulated-cluster.ts';
import { isFollowed, namespaceOf } from '../../cluster/targets.ts';
import type { StoreWatcher } from '../../cluster/watched-store.ts';
import { SimulatedServer } from '../../ports/simulated-database.ts';
import { isCounter } from './counters.ts';
import { RegisterOracle } from './register-oracle.ts';
import { RetiredWrites } from './retired-writes.ts';
import { isTouch, TouchOracle, withTouches } from './touch-oracle.ts';

/** One write as the oracle knows it, named by its dot. */
interface KnownWrite {
  readonly key: RecordKey;
  readonly dot: Sibling['dot'];
  readonly name: string;
  readonly isDelete: boolean;
  /** Only for a touch, which is no value and replaces none: the values to which it gives a new TTL. */
  readonly renewed: readonly string[] | undefined;
  readonly expiresAtMs: number | null;
  readonly body: string;
  /** All writes that this one had seen, directly or through others. */
  readonly past: ReadonlySet<string>;
}

const decode = remembered((bytes: Uint8Array): VersionedRecord => withTouches(decodedRecord(bytes)));
const decoder = new TextDecoder();
const textOf = (body: Uint8Array | null): string => (body === null ? '' : decoder.decode(body));

/**
 * A simple oracle for the clever code: it stores, for each write, the set of all writes that it had seen, instead of a version
 * vector. The numbers of invariants are those of docs/internals/testing.md.
 */
export class Oracle implements StoreWatcher {
  readonly registers = new RegisterOracle();
  readonly touches = new TouchOracle((key) => this.registers.holdersOf(key));
  readonly follows = isFollowed;
  /** How many records were removed. */
  removals = 0;
  /** Stores whose disks were lost. */
  readonly lostStores = new Set<StoreId>();
  readonly retired = new RetiredWrites();
  /** Called with a broken invariant. Checks run inside the nodes, which would catch an error thrown there. */
  onBroken: (error: unknown) => void = () => undefined;
  readonly #byName = new Map<string, KnownWrite>();
  /** The same writes, by their key and then by their name. */
  readonly #byKey = new Map<RecordKey, Map<string, KnownWrite>>();
  /** By name, key and body: if a commit fails, other writes may get its dots. At most one write of each dot becomes durable. */
  readonly #decided = new Map<string, KnownWrite>();
  readonly #byBody = new Map<string, KnownWrite>();
  readonly #bodyOfDot = new Map<string, string>();
  readonly #acknowledged = new Map<string, KnownWrite>();
  /** Writes that were only on a disk that was lost. Their acknowledgements may still arrive. */
  readonly #goneWithDisk = new Set<string>();
  /** Writes of records that were removed. Nobody has to hold them. */
  readonly #removed = new Set<string>();
  /** For each disk and key, what the removed records had seen. */
  readonly #removedFrom = new WeakMap<Member['disk'], Map<RecordKey, Set<string>>>();
  /** See `StoreWatcher`. */
  isElsewhere: (member: Member, key: RecordKey) => boolean = () => false;
  /** The time by right clocks. */
  wallMs: () => number = () => 0;
  /** Asked about a value whose TTL is not over by right clocks. */
  mayExpireEarly: () => boolean = () => false;
  /** The context of each write, by key and body. A write without a context has no entry. */
  readonly #contexts = new Map<string, { readonly seen: readonly string[]; readonly own: Dot | undefined }>();

  /**
   * A client is about to write this body, with a context that covers the writes in `seen` and its `own` earlier write. A store
   * that does not know `own`, and cannot get it in time, leaves it as a sibling.
   */
  announce(key: RecordKey, body: string, seen: readonly string[], own?: Dot): void {
    this.#contexts.set(`${key}|${body}`, { seen, own });
  }

  onDecision(member: Member, key: RecordKey, stored: VersionedRecord | undefined, made: VersionedRecord): void {
    if (namespaceIdOf(key) === CATALOG_NAMESPACE || isCounter(key)) return;
    const [before, after] = [stored && withTouches(stored), withTouches(made)];
    for (const sibling of after.siblings) {
      const isOwnAndNew =
        sibling.dot.store === member.process?.store.id &&
        // A store that has given a key away may get its own writes back.
        !this.#bodyOfDot.has(dotText(sibling.dot)) &&
        !before?.siblings.some((other) => dotText(other.dot) === dotText(sibling.dot));
      if (!isOwnAndNew) continue;
      const name = dotText(sibling.dot);
      const body = textOf(sibling.body);
      if (isTouch(sibling)) this.#guarded(() => this.touches.onTouch(member, key, sibling));
      const announced = this.#contexts.get(`${key}|${body}`);
      const isKnown = (dot: Dot | undefined): boolean => !!dot && !!before && covers(before.vector, dot);
      // Where the last writer wins, a write replaces only what its replica knows: an unknown winner may hide other values.
      const counted = announced?.seen.filter((seen) => !isLww(key) || isKnown(this.#byName.get(seen)?.dot));
      // A write or delete without a context replaces what its replica holds. Every write replaces tombstones, and what was removed.
      // Once a key has changes, a write also drops what the key no longer shows: what has expired, or has lost where the last writer wins.
      // So does a write of a key whose values have all expired.
      const mayHaveEnded = ({ dot, body: held, expiresAtMs }: Sibling): boolean =>
        held === null || this.#mayHaveExpired({ name: dotText(dot), expiresAtMs });
      const isDroppedAsHidden = (held: Sibling): boolean =>
        !after.siblings.some(({ dot }) => sameDot(dot, held.dot)) &&
        ((stored?.changes ?? made.changes ?? before?.siblings.find(isTouch)) === undefined
          ? (before?.siblings ?? []).every(mayHaveEnded)
          : isLww(key) || isTouch(held) || mayHaveEnded(held));
      const replaced = (before?.siblings ?? []).filter(
        (held) => (isTouch(sibling) ? isTouch(held) : !announced || held.body === null) || isDroppedAsHidden(held),
      );
      const removed = before ? [] : (this.#removedFrom.get(member.disk)?.get(key) ?? []);
      const direct = [...(counted ?? []), ...replaced.map(({ dot }) => dotText(dot)), ...removed];
      const own = announced?.own;
      const isOwnKnown = own !== undefined && isKnown(own);
      const past = new Set<string>();
      for (const seen of isOwnKnown ? [...direct, dotText(own)] : direct) {
        past.add(seen);
        for (const earlier of this.#byName.get(seen)?.past ?? []) past.add(earlier);
      }
      const write = {
        key,
        dot: sibling.dot,
        name,
        isDelete: sibling.body === null,
        renewed: isTouch(sibling) ? decodeLifetimeTargets(sibling).map(dotText) : undefined,
        expiresAtMs: sibling.expiresAtMs,
        body,
        past,
      };
      this.#know(write);
      this.#decided.set(`${name}|${key}|${body}`, write);
      this.#byBody.set(`${key}|${body}`, write);
    }
  }

  #know(write: KnownWrite): void {
    const { name, key } = write;
    const former = this.#byName.get(name);
    if (former === write) return;
    if (former) this.#byKey.get(former.key)?.delete(name);
    this.#byName.set(name, write);
    this.#byKey.set(key, (this.#byKey.get(key) ?? new Map()).set(name, write));
  }

  #guarded(check: () => void): void {
    try {
      check();
    } catch (error) {
      this.onBroken(error);
    }
  }

  onDurable(_member: Member, key: RecordKey, record: VersionedRecord): void {
    this.#guarded(() => this.#witness(key, withTouches(record)));
  }

  #witness(key: RecordKey, record: VersionedRecord): void {
    if (namespaceIdOf(key) === CATALOG_NAMESPACE || isCounter(key)) return;
    const bodies = new Set<string>();
    for (const sibling of record.siblings) {
      // Clients write each body once.
      const text = sibling.body === null || isTouch(sibling) ? undefined : textOf(sibling.body);
      if (text !== undefined && bodies.has(text))
        throw new InvariantBroken(7, `${text} of ${key} is there twice: one write was applied twice`);
      if (text !== undefined) bodies.add(text);
      const name = dotText(sibling.dot);
      const body = `${key}|${textOf(sibling.body)}`;
      const known = this.#bodyOfDot.get(name);
      if (known !== undefined && known !== body)
        throw new InvariantBroken(6, `dot ${name} was issued twice: for ${known} and for ${body}`);
      this.#bodyOfDot.set(name, body);
      const write = this.#decided.get(`${name}|${body}`);
      if (write) this.#know(write);
    }
  }

  /**
   * Only values that have expired, or that a later write has replaced, may be removed. Remembers what the record had seen, as sets of
   * writes.
   */
  onRemoval(member: Member, key: RecordKey, record: VersionedRecord): void {
    this.#guarded(() => {
      const known = this.writesOf(key);
      for (const { dot, body, expiresAtMs } of record.siblings.filter((sibling) => !isTouch(sibling))) {
        const name = dotText(dot);
        if (body === null || known.some(({ past }) => past.has(name))) continue;
        if (!this.#mayHaveExpired({ name, expiresAtMs }))
          throw new InvariantBroken(1, `${member.name} removes ${name} of ${key}, which is live`);
        this.touches.onExpiry(member, key, dot, record);
      }
      let byKey = this.#removedFrom.get(member.disk);
      if (!byKey) {
        byKey = new Map();
        this.#removedFrom.set(member.disk, byKey);
      }
      const seen = byKey.get(key) ?? new Set();
      byKey.set(key, seen);
      for (const { name, dot, past } of known)
        if (covers(record.vector, dot)) for (const one of [name, ...past]) seen.add(one);
    });
  }

  hasMovedAway(member: Member, key: RecordKey, held: Uint8Array | undefined): boolean {
    if (!this.isElsewhere(member, key)) return false;
    this.registers.onForgotten(member, key, held);
    // The layout may be back already, and the store removes a deleted record.
    if (held && !isRegisterBytes(held) && this.#isDead(held)) this.onRemoved(key, decode(held));
    return true;
  }

  onRemoved(key: RecordKey, { vector }: VersionedRecord): void {
    this.removals += 1;
    for (const { name, dot } of this.writesOf(key)) if (covers(vector, dot)) this.#removed.add(name);
  }

  /** Whether any of the TTLs that the value has had is over. */
  #mayHaveExpired({ name, expiresAtMs }: Pick<KnownWrite, 'name' | 'expiresAtMs'>): boolean {
    const ends = [expiresAtMs, ...this.touches.endsOf(name)].filter((endMs) => endMs !== null);
    return ends.some((endMs) => endMs <= this.wallMs()) || (ends.length > 0 && this.mayExpireEarly());
  }

  /** Whether readers may have stopped seeing the write without another one replacing it. */
  mayBeHidden({ name, isDelete, expiresAtMs }: KnownWrite): boolean {
    return isDelete || expiresAtMs !== null || this.touches.endsOf(name).length > 0;
  }

  /** A session has seen these writes, and reads a key without a record. */
  checkRemoved(key: RecordKey, seen: VersionVector, where: string): void {
    const known = this.writesOf(key);
    for (const write of known) {
      if (!covers(seen, write.dot) || write.isDelete || write.renewed || this.#mayHaveExpired(write)) continue;
      if (!known.some(({ past }) => past.has(write.name)))
        throw new InvariantBroken(5, `a session had seen ${write.name} of ${key}, and finds nothing at ${where}`);
    }
  }

  /**
   * Whether a session that has `seen` more may read a record with this vector. It may if all that the record lacks was removed: a value
   * that was written beside the delete, and arrives after the removal, begins a new record. None of its values, `bodies`, may have
   * replaced what it lacks, or have been replaced by what the session has seen.
   */
  lacksOnlyRemoved(key: RecordKey, seen: VersionVector, vector: VersionVector, bodies: readonly string[]): boolean {
    const shown = bodies.flatMap((body) => this.#byBody.get(`${key}|${body}`) ?? []);
    const isBeside = (write: KnownWrite) =>
      shown.every(({ name, past }) => !past.has(write.name) && !write.past.has(name));
    return this.writesOf(key)
      .filter(({ dot }) => covers(seen, dot) && !covers(vector, dot))
      .every((write) => this.#removed.has(write.name) && isBeside(write));
  }

  onRegisterDurable(member: Member, key: RecordKey, state: RegisterState): void {
    this.#guarded(() => this.registers.onDurable(member, key, state));
  }

  onRegisterRemoved(member: Member, key: RecordKey, before: RegisterState): void {
    this.removals += 1;
    this.#guarded(() => this.registers.onRemoved(member, key, before));
  }

  writesOf(key: RecordKey): readonly KnownWrite[] {
    return [...(this.#byKey.get(key)?.values() ?? [])];
  }

  acknowledge(name: string): void {
    const write = this.#byName.get(name);
    if (!write) throw new InvariantBroken(8, `a write was acknowledged that no store has made: ${name}`);
    if (!this.#goneWithDisk.has(name)) this.#acknowledged.set(name, write);
  }

  get acknowledgedCount(): number {
    return this.#acknowledged.size;
  }

  /** Forgets acknowledged writes that were only on this disk. Their level promised no more than one copy. */
  onWipe(lost: Member, holdersOf: (key: RecordKey) => readonly Member[]): void {
    if (lost.process) for (const id of idsOf(lost.process.store)) this.lostStores.add(id);
    this.registers.onLost(lost);
    this.retired.onWipe((key) => heldBy(holdersOf(key), lost, key));
    for (const [name, { key, dot }] of this.#byName) {
      const isOn = ({ disk }: Member) => disk.durableRecord(key) !== undefined && covers(vectorOf(disk, key), dot);
      if (holdersOf(key).some((holder) => holder.disk !== lost.disk && isOn(holder))) continue;
      this.#acknowledged.delete(name);
      // It was acknowledged, or may be soon: the database's response can still be on its way.
      if (this.#bodyOfDot.has(name) || isOn(lost)) this.#goneWithDisk.add(name);
    }
  }

  onRetirement(retired: Member, holdersOf: (key: RecordKey) => readonly Member[]): void {
    const writers = [...this.#byName.values()].map(({ dot }) => dot.store);
    const ids = writers.filter((id) => storeNameOf(id) === retired.storeName);
    const held = [...this.#byKey.keys()].map((key) => [key, heldBy(holdersOf(key), retired, key)] as const);
    this.retired.add([...ids, ...(retired.process ? [retired.process.store.id] : [])], new Map(held));
  }

  /** Invariant 8: enough of the holders would still have the write if they crashed now. */
  checkDurable(name: string, holders: readonly Member[], required: number): void {
    const write = this.#byName.get(name);
    if (!write || (required === 1 && this.#goneWithDisk.has(name)) || this.#removed.has(name)) return;
    const durable = holders.filter(({ disk }) =>
      covers(disk.durableRecord(write.key) ? vectorOf(disk, write.key) : EMPTY_VECTOR, write.dot),
    );
    // A lost store may have had it when it acknowledged. After a database has failed over, its nodes take a moment to notice.
    const isLost = (holder: Member): boolean =>
      !isWhole(holder) || (holder.process !== undefined && this.lostStores.has(holder.process.store.id));
    const lost = this.lostStores.size === 0 ? 0 : holders.filter((one) => !durable.includes(one) && isLost(one)).length;
    if (durable.length + lost < required) {
      throw new InvariantBroken(
        8,
        `${name} was acknowledged as durable on ${required} stores, and is on ${durable.length} of ${holders.map(({ name: node }) => node).join(', ')}`,
      );
    }
  }

  /** Invariant 8 for readers: a value that is shown is durable on at least one store. */
  checkSeen(key: RecordKey, body: string, holders: readonly Member[]): void {
    const write = this.#byBody.get(`${key}|${body}`);
    if (write) this.checkDurable(write.name, holders, 1);
  }

  /** Invariant 8 for replication: a store sends its own writes only after they are durable. */
  checkShipped(origin: Member, key: RecordKey, bytes: Uint8Array): void {
    // A register's value is sent only once it is chosen: then a majority has it, perhaps without the origin.
    if (isRegisterBytes(bytes) || !isFollowed(key) || this.isElsewhere(origin, key)) return;
    // It was durable when it was read. Since then a standby without it has taken over, and the node does not know yet.
    if (origin.disk instanceof SimulatedServer && origin.disk.hasLostUnnoticed) return;
    const held = origin.disk.durableRecord(key);
    const durable = held ? decode(held).vector : EMPTY_VECTOR;
    const own = origin.process?.store.id;
    for (const { dot } of decode(bytes).siblings) {
      if (dot.store !== own || covers(durable, dot) || this.#removed.has(dotText(dot))) continue;
      throw new InvariantBroken(8, `${origin.name} sent ${dotText(dot)} of ${key} before it was durable there`);
    }
  }

  /** Checks invariants 1, 6, 7 and 12 on a quiet cluster. */
  checkQuiet(cluster: SimulatedCluster, holdersOf: (key: RecordKey) => readonly Member[], wallMs: number): void {
    for (const key of this.#byKey.keys()) this.#checkKey(key, holdersOf(key), wallMs);
    for (const member of cluster.members) {
      for (const key of member.disk.durableKeys()) {
        if (namespaceOf(key) && !holdersOf(key).some(({ storeName }) => storeName === member.storeName)) {
          throw new InvariantBroken(12, `${member.name} holds ${key}, which is not placed there`);
        }
      }
    }
  }

  /**
   * Invariant 2 on a quiet cluster. Describes the first key whose replicas differ, if there is one. Records that may be removed count
   * as absent.
   */
  difference(holdersOf: (key: RecordKey) => readonly Member[]): string | undefined {
    for (const key of this.#byKey.keys()) {
      const holders = holdersOf(key);
      const held = holders.map(({ disk }) => this.#withoutDead(disk.durableRecord(key)));
      if (held.every((bytes) => isSameBytes(held[0], bytes))) continue;
      return `${key} differs: ${holders.map((holder) => `${holder.name}: ${describe(holder, key)}`).join(' | ')}`;
    }
    return undefined;
  }

  #withoutDead(bytes: Uint8Array | undefined): Uint8Array | undefined {
    return bytes && this.#isDead(bytes) ? undefined : bytes;
  }

  #isDead(bytes: Uint8Array): boolean {
    return deadFrom(bytes) <= this.wallMs();
  }

  /**
   * Deleted and expired records that are still held, as text. Without those that have seen more than `claims`: the last writes of a lost
   * disk reached single stores, and nobody can claim the writes before them.
   */
  deadRecords(holdersOf: (key: RecordKey) => readonly Member[], claims: VersionVector): readonly string[] {
    return [...this.#byKey.keys()].flatMap((key) =>
      holdersOf(key)
        .filter(({ disk }) => {
          const bytes = disk.durableRecord(key);
          return bytes !== undefined && this.#isDead(bytes) && descends(claims, vectorOf(disk, key));
        })
        .map((holder) => `${key} at ${holder.name}: ${describe(holder, key)}`),
    );
  }

  #checkKey(key: RecordKey, holders: readonly Member[], wallMs: number): void {
    const first = holders[0]?.disk.durableRecord(key);
    const siblings = first ? recordOf(holders[0] as Member, key).siblings : [];
    const alive = new Set(siblings.map(({ dot }) => dotText(dot)));
    const past = new Set<string>();
    const acknowledged = [...this.#acknowledged.values()].filter((write) => write.key === key);
    for (const write of this.writesOf(key)) {
      if (!(this.#acknowledged.has(write.name) || alive.has(write.name) || this.#bodyOfDot.has(write.name))) continue;
      for (const name of write.past) past.add(name);
    }
    for (const write of acknowledged) {
      // A touch goes with the last of its values.
      if (write.renewed?.every((name) => !alive.has(name))) continue;
      if (!alive.has(write.name) && !past.has(write.name) && !this.#removed.has(write.name)) {
        throw new InvariantBroken(
          1,
          `acknowledged ${write.isDelete ? 'delete' : write.renewed ? 'touch' : 'put'} ${write.name} of ${key} is lost; alive: ${[...alive].join(' ')}`,
        );
      }
    }
    for (const sibling of siblings.filter((one) => !isTouch(one))) {
      const name = dotText(sibling.dot);
      const superseding = acknowledged.find((write) => write.past.has(name));
      if (!superseding) continue;
      const isBack = isLive(sibling, wallMs) && superseding.isDelete;
      throw new InvariantBroken(
        isBack ? 6 : 7,
        `${name} of ${key} is alive beside ${superseding.name}, which had seen it${isLww(key) ? ' (lww)' : ''}`,
      );
    }
  }
}

function isLww(key: RecordKey): boolean {
  return namespaceOf(key)?.conflict === 'lww';
}

/** The store's id and its former ids, which are among its positions. */
function idsOf({ id, positions }: Store): readonly StoreId[] {
  return [id, ...positions.keys()].filter((other) => storeNameOf(other) === storeNameOf(id));
}

/** What the holders of a key have of it on their disks, without the store of `except`. */
function heldBy(holders: readonly Member[], except: Member, key: RecordKey): VersionVector {
  return holders
    .filter(({ storeName, disk }) => storeName !== except.storeName && disk.durableRecord(key) !== undefined)
    .reduce((all, { disk }) => join(all, vectorOf(disk, key)), EMPTY_VECTOR);
}

function recordOf(member: Member, key: RecordKey): VersionedRecord {
  return decode(member.disk.durableRecord(key) as Uint8Array);
}

function vectorOf(disk: Member['disk'], key: RecordKey): VersionVector {
  return decode(disk.durableRecord(key) as Uint8Array).vector;
}

function describe(member: Member, key: RecordKey): string {
  const bytes = member.disk.durableRecord(key);
  if (!bytes) return 'none';
  const { siblings, vector } = decode(bytes);
  return `${siblings.map(({ dot }) => dotText(dot)).join(' ')} under ${[...vector].map(([store, sequence]) => `${store}:${sequence}`).join(' ')}`;
}

function isSameBytes(left: Uint8Array | undefined, right: Uint8Array | undefined): boolean {
  if (!left || !right) return left === right;
  return left.length === right.length && left.every((byte, at) => byte === right[at]);
}
