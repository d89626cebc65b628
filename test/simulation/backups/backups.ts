import { type RecordKey, recordKey, type Sequence, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import { parseSegmentName, type SegmentName } from '@meridian/core/protocol/backup-names';
import { collectableFromMs } from '@meridian/core/replication/stored-record';
import { listBackup } from '@meridian/server/node/backup/listing';
import { type StoredSegment, unpackSegments } from '@meridian/server/node/backup/pack-file';
import { decodeSegmentRows } from '@meridian/server/node/backup/segment';
import { BackupTargetError } from '@meridian/server/ports/backup-target';
import { findRestorePointAt, unpackPacksSpanning } from '@meridian/server/restore/points/restore-point';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import { layoutFor } from '../cluster/layouts.ts';
import type { Member } from '../cluster/member.ts';
import { Requests } from '../cluster/requests.ts';
import { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import { ALL_NAMESPACES, EVENTUAL_NAMESPACES, type SimulatedNamespace } from '../cluster/targets.ts';
import { Trace } from '../cluster/trace.ts';
import { endRun } from '../ending/end-run.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { EPOCH_MS, VirtualTime } from '../ports/virtual-time.ts';
import { inVirtualTime, readSimulated, restoreSimulated } from './simulated-restore.ts';

const COMMON_KEYS = 4;
const TARGET = 'simulated';
const CHAOS_MS = 15_000;
const CLIENTS = 6;
/** Time to connect, to catch up and to remove what was deleted. */
const QUIET_MS = 12_000;
/** Time for a write to reach all regions. */
const SPREAD_MS = 500;
/** They fill several segments. */
const LATE_KEYS = 40;
const SLOW_WRITE_MS = 400;
const SLOW_CALL_MS = 2_000;
/** Where stores were apart, one may remove what it never saw deleted. */
const AFRESH_MAX = 4;
const COPIED_MS = 30_000;
/** Time for scheduled copies to notice that the target is empty, and to fill it. */
const NOTICED_MS = 4_000;
/** Time for a copy to write its last segments to a target that is well. */
const COPYING_MS = 150;
/** Moments of a run that are restored at its end. */
const MOMENTS = 6;
/** A run has some twenty hours, and five days. */
const PERIODS = { shortMs: 2_000, longMs: 8_000 };

const encoder = new TextEncoder();

export interface BackupResult {
  readonly failure: { readonly message: string } | undefined;
  readonly written: number;
  /** Complete states of stores that the target got. */
  readonly moments: number;
  /** The packs that the target has in the end. */
  readonly packs: number;
}

/**
 * Backs a cluster up under load and faults, to a target that is slow and fails. Every complete copy must have just what the store held, and
 * each moment must be readable. `operators.ts` judges what restores make of the copies. In the end an object is lost or corrupted, and the
 * latest backup is restored: reads must return the same as before. Every second seed copies and packs all the time, the others copy on
 * demand.
 */
export async function runSeed(seed: number): Promise<BackupResult> {
  const run = new BackupRun(seed);
  const failure = await run.play().then(
    () => undefined,
    (error: unknown) => ({
      message: String(error instanceof InvariantBroken ? error.message : (error as Error).stack),
    }),
  );
  return { failure, ...run.counts };
}

class BackupRun {
  readonly #time = new VirtualTime();
  readonly #random: SeededRandom;
  readonly #cluster: SimulatedCluster;
  readonly #requests: Requests;
  readonly #isScheduled: boolean;
  /** The keys that are written only once. */
  readonly #ownKeys: { readonly namespace: SimulatedNamespace; readonly key: string }[] = [];
  readonly #seen = new Map<RecordKey, string>();
  readonly #opened = new WeakMap<Uint8Array, readonly StoredSegment[]>();
  readonly #crashedAtMs = new Map<Member, number>();
  readonly counts = { written: 0, moments: 0, packs: 0 };
  #isOver = false;
  #emptiedAtMs = Number.NEGATIVE_INFINITY;
  #isTargetWell = true;
  /** How long the target takes for each object. 0: it differs. */
  #writeMs = 0;
  #broken: unknown;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
    this.#isScheduled = seed % 2 === 0;
    const trace = new Trace(0);
    this.#cluster = new SimulatedCluster(layoutFor(seed), this.#time, this.#random.fork(), trace);
    this.#cluster.removeEveryMs = 250;
    this.#cluster.tombstonesKeptMs = 1_000;
    if (this.#isScheduled) this.#cluster.backupSchedules = [{ name: TARGET, everyMs: 400, keepMs: 3_600_000 }];
    this.#cluster.packPeriods = PERIODS;
    this.#cluster.backups.onWrite = (name, _bytes, store) => this.#onWrite(name, store);
    this.#requests = new Requests(this.#cluster, trace);
  }

  async play(): Promise<void> {
    let isDone = false;
    this.#script().then(
      () => {
        isDone = true;
      },
      (error: unknown) => {
        this.#broken ??= error;
      },
    );
    await this.#time.run(() => isDone || this.#broken !== undefined);
    if (this.#broken) throw this.#broken;
    const afresh = this.#countCopies();
    // Nodes of a shared store that do not reach each other do not wait for each other's copies.
    const isShared = this.#cluster.members.length > this.#cluster.onePerStore().length;
    if (this.#isScheduled && !isShared && afresh > AFRESH_MAX)
      throw new InvariantBroken(11, `stores that are copied all the time were copied afresh ${afresh} times`);
    this.counts.packs = [...this.#cluster.backups.objects.keys()].filter((name) => name.endsWith('.tar')).length;
    await this.#checkMoments();
    await this.#checkRestore();
    await inVirtualTime(this.#cluster, endRun(this.#cluster, this.#random));
  }

  /** One object of the latest backup fails. The other stores have all keys of the namespaces that are in every region. */
  async #checkRestore(): Promise<void> {
    const { backups } = this.#cluster;
    const { segments } = this.#random.pick(
      findRestorePointAt((await listBackup(backups)).segments, Number.MAX_SAFE_INTEGER),
    );
    const { object, pack } = this.#random.pick(segments.slice(0, Math.max(1, segments.length - 1)));
    if (pack || (segments.length > 1 && this.#random.chance(0.5))) backups.objects.delete(object.name);
    else backups.corrupt.add(object.name);
    const namespaces = ALL_NAMESPACES.filter(({ placement }) => placement === 'all');
    const before = await inVirtualTime(this.#cluster, this.#responsesOf(namespaces));
    await restoreSimulated(
      this.#cluster,
      this.#requests,
      namespaces.map(({ name }) => name),
    );
    const after = await inVirtualTime(this.#cluster, this.#responsesOf(namespaces));
    for (const [key, response] of before)
      if (after.get(key) !== response)
        throw new InvariantBroken(1, `${key} was ${response}, and is ${after.get(key)} after a restore`);
  }

  /** What reads return, with the winner first. */
  async #responsesOf(namespaces: readonly SimulatedNamespace[]): Promise<ReadonlyMap<string, string>> {
    const responses = new Map<string, string>();
    const common = Array.from({ length: COMMON_KEYS }, (_none, at) => `k${at}`);
    await this.#time.sleep(SPREAD_MS);
    const reads = namespaces.flatMap((namespace) => {
      const own = this.#ownKeys.filter((one) => one.namespace === namespace).map(({ key }) => key);
      return [...common, ...own].map(async (key) => {
        const told = await this.#requests.ask(this.#cluster.members[0] as Member, async (node) =>
          node.service.keyValues.get(namespace.name, key, this.#requests.options('quorum')),
        );
        if (told.kind !== 'answered') throw new InvariantBroken(11, 'a quiet cluster cannot be read');
        const { values } = told.answer;
        responses.set(`${namespace.name}/${key}`, `[${textOf(values.slice(0, 1))}] of [${textOf(values)}]`);
      });
    });
    await Promise.all(reads);
    return responses;
  }

  async #script(): Promise<void> {
    const { members } = this.#cluster;
    for (const member of members) await this.#cluster.start(member);
    while (!members.every(({ process }) => process?.node.isBootstrapped)) await this.#time.sleep(50);
    for (const { name, ...settings } of ALL_NAMESPACES.slice(1))
      await members[0]?.process?.node.service.namespaces.put(name, settings, this.#requests.options('quorum'));
    if (this.#isScheduled) await this.#emptyTarget();
    const work = [() => this.#fault(), ...Array.from({ length: CLIENTS }, () => () => this.#useKeys())];
    const loops = work.map((step) => this.#repeat(step));
    if (!this.#isScheduled) loops.push(this.#repeat(() => this.#backUp()));
    await this.#time.sleep(CHAOS_MS);
    this.#isOver = true;
    await Promise.all(loops);
    this.#cluster.network.heal();
    this.#isTargetWell = true;
    for (const member of members) if (!member.process) await this.#cluster.start(member);
    await this.#time.sleep(QUIET_MS);
    await this.#backUpAll();
    await this.#changeDuringCopy();
    if (!this.#isScheduled) await this.#moveNamespace();
    await this.#backUpSlowly();
    await this.#readCommonKeys();
  }

  /** Somebody has removed all that was copied. The next copies must not build on it. */
  async #emptyTarget(): Promise<void> {
    await this.#backUpAll();
    const { backups } = this.#cluster;
    backups.objects.clear();
    this.#emptiedAtMs = this.#time.nowMs;
    await this.#mustPut(EVENTUAL_NAMESPACES[0] as SimulatedNamespace, 'after-emptying');
    await this.#time.sleep(NOTICED_MS);
    const copied = findRestorePointAt((await listBackup(backups)).segments, Number.MAX_SAFE_INTEGER);
    if (copied.length < this.#cluster.onePerStore().length)
      throw new InvariantBroken(1, `an emptied target has got only ${copied.length} stores again`);
  }

  /** A node can only notice afterwards that the target was emptied while it copied. Until its next copy, a restore reports the gap. */
  #racedWithEmptying(atMs: number): boolean {
    return Math.abs(atMs - this.#emptiedAtMs) <= COPYING_MS;
  }

  /** What clients see at the end. The last backup must have the same. */
  async #readCommonKeys(): Promise<void> {
    const options = this.#requests.options('quorum');
    for (const namespace of ALL_NAMESPACES) {
      for (let at = 0; at < COMMON_KEYS; at++) {
        const told = await this.#requests.ask(this.#cluster.members[0] as Member, async (node) =>
          node.service.keyValues.get(namespace.name, `k${at}`, options),
        );
        if (told.kind !== 'answered') throw new InvariantBroken(11, 'a quiet cluster cannot be read');
        this.#seen.set(this.#cluster.keyIn(namespace, `k${at}`), textOf(told.answer.values));
      }
    }
  }

  async #backUpAll(): Promise<void> {
    if (!(await this.#backUp())) throw new InvariantBroken(11, 'a quiet cluster cannot be backed up');
  }

  /** A key is deleted, and its record could be removed, before a long copy gets to it. Another one is written when the copy has read the end. */
  async #changeDuringCopy(): Promise<void> {
    const [namespace] = EVENTUAL_NAMESPACES as [SimulatedNamespace];
    await this.#mustPut(namespace, 'deleted-during-copy');
    await this.#time.sleep(SPREAD_MS);
    await this.#backUpAll();
    for (let at = 0; at < LATE_KEYS; at++) await this.#mustPut(namespace, `late${at}`);
    this.#writeMs = SLOW_WRITE_MS;
    const long = this.#backUpAll();
    await this.#time.sleep(SPREAD_MS);
    await this.#mustDelete(namespace, 'deleted-during-copy');
    await long;
    const short = this.#backUpAll();
    await this.#time.sleep(SLOW_WRITE_MS / 2);
    await this.#mustPut(namespace, 'written-during-copy');
    await this.#backUpAll();
    await short;
    this.#writeMs = 0;
  }

  /** A backup that is asked for ends although each call of the target takes seconds, and scheduled copies hardly pause. */
  async #backUpSlowly(): Promise<void> {
    const { backups } = this.#cluster;
    backups.beforeCall = () => this.#time.sleep(this.#random.between(SLOW_CALL_MS / 2, SLOW_CALL_MS));
    await this.#mustPut(EVENTUAL_NAMESPACES[0] as SimulatedNamespace, 'written-slowly');
    await this.#backUpAll();
    backups.beforeCall = undefined;
  }

  async #mustPut(namespace: SimulatedNamespace, key: string): Promise<void> {
    if (!(await this.#put(namespace, key, null))) throw new InvariantBroken(11, `a quiet cluster does not take ${key}`);
    this.#ownKeys.push({ namespace, key });
  }

  async #mustDelete(namespace: SimulatedNamespace, key: string): Promise<void> {
    if (!(await this.#delete(namespace, key))) throw new InvariantBroken(11, `a quiet cluster does not delete ${key}`);
  }

  /** A store loses a key to another one, and does not learn that it is deleted. */
  async #moveNamespace(): Promise<void> {
    const { members } = this.#cluster;
    const [namespace] = EVENTUAL_NAMESPACES.slice(-1) as [SimulatedNamespace];
    await this.#mustPut(namespace, 'moved');
    await this.#time.sleep(SPREAD_MS);
    await this.#backUpAll();
    const placement = { 'us-east': 1, 'ap-northeast': 1 };
    await this.#requests.ask(members[0] as Member, (node) =>
      node.service.namespaces.put(namespace.name, { placement }, this.#requests.options('strong')),
    );
    const isMoved = ({ process }: Member) => {
      const { phase, epoch = 0 } = process?.node.layoutProgress ?? {};
      return phase === 'stable' && epoch > 1;
    };
    while (!members.every(isMoved)) await this.#time.sleep(100);
    await this.#mustDelete(namespace, 'moved');
    await this.#time.sleep(QUIET_MS);
    await this.#backUpAll();
  }

  async #repeat(step: () => Promise<unknown>): Promise<void> {
    try {
      while (!this.#isOver) {
        await this.#time.sleep(this.#random.between(1, 250));
        await step();
      }
    } catch (error) {
      this.#broken ??= error;
    }
  }

  async #fault(): Promise<void> {
    await this.#time.sleep(this.#random.between(0, 1_500));
    const { members, network } = this.#cluster;
    const member = this.#random.pick(members);
    const kind = this.#random.share();
    if (kind < 0.3) this.#isTargetWell = !this.#isTargetWell;
    else if (kind < 0.6) for (const other of members) network.cut(member.name, other.name);
    else if (kind < 0.8) network.heal();
    else {
      this.#cluster.crash(member);
      this.#crashedAtMs.set(member, this.#time.nowMs);
      await this.#time.sleep(this.#random.between(0, 1_500));
      await this.#cluster.start(member);
    }
  }

  async #useKeys(): Promise<void> {
    const namespace = this.#random.pick(ALL_NAMESPACES);
    if (this.#random.chance(0.5)) await this.#useCommonKey(namespace);
    else await this.#useOwnKey(namespace);
  }

  /** Others change it at the same time. */
  async #useCommonKey(namespace: SimulatedNamespace): Promise<void> {
    const key = `k${this.#random.below(COMMON_KEYS)}`;
    const kind = this.#random.share();
    if (kind < 0.4) await this.#delete(namespace, key);
    else await this.#put(namespace, key, kind < 0.6 ? 1 : null);
  }

  async #useOwnKey(namespace: SimulatedNamespace): Promise<void> {
    const key = `own${this.#requests.next()}`;
    if (!(await this.#put(namespace, key, null))) return;
    this.counts.written += 1;
    this.#ownKeys.push({ namespace, key });
    await this.#time.sleep(this.#random.between(0, 800));
    if (!this.#random.chance(0.3)) await this.#delete(namespace, key);
  }

  async #put(namespace: SimulatedNamespace, key: string, ttlSeconds: number | null): Promise<boolean> {
    const value = { body: encoder.encode(`v${this.#requests.next()}`), contentType: 'text/plain', ttlSeconds };
    const options = this.#requests.options('eventual');
    const { kind } = await this.#requests.ask(this.#random.pick(this.#cluster.members), (node) =>
      node.service.keyValues.put(namespace.name, key, value, undefined, options),
    );
    return kind === 'answered';
  }

  /** Deletes what this replica has of the key. Returns whether it had the value. */
  async #delete({ name }: SimulatedNamespace, key: string): Promise<boolean> {
    const options = this.#requests.options('quorum');
    const outcome = await this.#requests.ask(this.#random.pick(this.#cluster.members), (node) =>
      node.service.keyValues.delete(name, key, undefined, options),
    );
    return outcome.kind === 'answered' && outcome.answer.existed;
  }

  /** Starts a backup, and waits for its end. Returns whether all stores were copied, with all that they held at the start. */
  async #backUp(): Promise<boolean> {
    const asked = this.#random.pick(this.#cluster.members);
    const heldBefore = new Map(this.#cluster.onePerStore().map((member) => [member.storeName, sequenceOf(member)]));
    const started = await this.#requests.ask(asked, (node) =>
      node.service.backups.start({ target: TARGET }, this.#requests.options('quorum')),
    );
    if (started.kind !== 'answered') return false;
    // Another store may be back later, and tell of a copy that it made before.
    const copying = new Set(started.answer.stores.map(({ store }) => store));
    for (const endMs = this.#time.nowMs + COPIED_MS; this.#time.nowMs < endMs; await this.#time.sleep(100)) {
      const told = await this.#requests.ask(asked, (node) =>
        node.service.backups.status(this.#requests.options('quorum')),
      );
      if (told.kind !== 'answered') return false;
      const { stores, missing } = told.answer;
      if (stores.some(({ state }) => state === 'running')) continue;
      const done = stores.filter(({ store, state }) => copying.has(store) && state === 'done');
      for (const { store } of done) this.#checkIncludes(store, heldBefore.get(store) ?? 0);
      return missing.length === 0 && done.length === heldBefore.size;
    }
    throw new InvariantBroken(11, 'a backup does not end');
  }

  #checkIncludes(store: StoreName, sequence: number): void {
    const ends = this.#segments().filter((segment) => segment.isEnd && storeNameOf(segment.store) === store);
    const upTo = Math.max(0, ...ends.map((end) => end.upTo));
    if (upTo < sequence)
      throw new InvariantBroken(
        1,
        `the backup has ${store} up to ${upTo}, which held ${sequence} when it was asked for`,
      );
  }

  /** All segments, whether they were packed or not. */
  #segments(): StoredSegment[] {
    const all = [...this.#cluster.backups.objects].flatMap(([name, stored]) => {
      if (!this.#opened.has(stored)) this.#opened.set(stored, segmentsOf(name, stored));
      return this.#opened.get(stored) ?? [];
    });
    return [...new Map(all.map((segment) => [segment.object.name, segment])).values()];
  }

  async #onWrite(name: string, store: () => void): Promise<void> {
    const beganAtMs = this.#time.nowMs;
    await this.#time.sleep(this.#writeMs || this.#random.between(1, this.#isTargetWell ? 60 : 600));
    const fails = !this.#isTargetWell && this.#random.chance(0.3);
    // The response may be lost, or the request.
    if (!fails || this.#random.chance(0.5)) {
      store();
      const segment = parseSegmentName(name);
      if (segment?.isEnd && !segment.pack && !this.#racedWithEmptying(beganAtMs))
        try {
          this.#checkState(segment);
        } catch (error) {
          this.#broken ??= error;
        }
    }
    if (fails) throw new BackupTargetError('UNREACHABLE', 'The simulated target does not answer.');
  }

  /** The copy must have what the store held at this sequence. What was changed since has a later one. */
  #checkState(end: SegmentName): void {
    const member = this.#cluster.members.find(({ process }) => process?.store.id === end.store);
    if (!member) return;
    const copied = this.#copied(end);
    const left = new Map(copied);
    this.counts.moments += 1;
    for (const [key, record, sequence] of member.disk.durableRows()) {
      left.delete(key);
      const copy = copied.get(key);
      if (sequence <= end.upTo && (!copy || Buffer.compare(copy, record) !== 0))
        throw new InvariantBroken(
          1,
          `${member.storeName} held ${JSON.stringify(key)}, and its copy up to ${end.upTo} does not`,
        );
    }
    // The last request of a crashed process may arrive late. It tells of its own moment, and the new process has removed keys since.
    if ((this.#crashedAtMs.get(member) ?? Number.NEGATIVE_INFINITY) >= end.atMs - EPOCH_MS) return;
    // Another node of a shared store may have overtaken this segment, and copied the deletion.
    const latest = this.#copied({ ...end, upTo: Number.MAX_SAFE_INTEGER as Sequence });
    const hasValue = (record: Uint8Array) =>
      (collectableFromMs(record) ?? Number.POSITIVE_INFINITY) > EPOCH_MS + this.#time.nowMs;
    for (const [key, record] of left)
      if (hasValue(record) && hasValue(latest.get(key)!))
        throw new InvariantBroken(
          6,
          `${member.storeName} has removed ${JSON.stringify(key)}, and its copy up to ${end.upTo} still has a value`,
        );
  }

  #copied(end: SegmentName): Map<RecordKey, Uint8Array> {
    const rows = new Map<RecordKey, Uint8Array>();
    const segments = this.#segments().filter(
      ({ store, copy, upTo }) => store === end.store && copy === end.copy && upTo <= end.upTo,
    );
    // Two nodes of a shared store may copy at once, while they do not reach each other.
    for (const { stored } of segments.sort((a, b) => a.upTo - b.upTo || a.atMs - b.atMs))
      for (const { key, record } of decodeSegmentRows(stored)) rows.set(key, record);
    return rows;
  }

  /** How often a store was copied afresh, although the target had all of it. A copy that was cut short may have to begin again. */
  #countCopies(): number {
    const ends = this.#segments().filter(({ isEnd }) => isEnd);
    return (
      new Set(ends.map(({ store, copy }) => `${store} ${copy}`)).size - new Set(ends.map(({ store }) => store)).size
    );
  }

  async #checkMoments(): Promise<void> {
    const segments = (await listBackup(this.#cluster.backups)).segments;
    const times = this.#segments().flatMap(({ isEnd, atMs }) => (isEnd ? [atMs] : []));
    const moments = Array.from({ length: this.#isScheduled ? MOMENTS : 0 }, () => this.#random.pick(times));
    const lastMs = Math.max(...times);
    for (const timeMs of [...moments, lastMs]) {
      const point = findRestorePointAt(await unpackPacksSpanning(this.#cluster.backups, segments, timeMs), timeMs);
      if (!point.some(({ atMs }) => atMs === timeMs))
        throw new InvariantBroken(1, `the moment ${timeMs} cannot be restored`);
      if (point.length === this.#cluster.onePerStore().length) await this.#checkMoment(timeMs, timeMs === lastMs);
    }
  }

  async #checkMoment(timeMs: number, isLast: boolean): Promise<void> {
    const { rows: merged } = await readSimulated(this.#cluster, timeMs);
    try {
      for (const { store, atMs } of merged.storePoints)
        if (merged.storesWithCorruptCopy.has(store) && (isLast || !this.#racedWithEmptying(atMs - EPOCH_MS)))
          throw new InvariantBroken(1, `the copy of ${store} has a gap`);
      const present = new Map<RecordKey, string>();
      for (const namespace of await merged.namespaces())
        for await (const { key, values } of merged.keys(namespace))
          present.set(recordKey(namespace.id, key), textOf(values.filter(({ expiresAtMs }) => expiresAtMs === null)));
      for (const [key, seen] of isLast ? this.#seen : [])
        if ((present.get(key) ?? '') !== seen)
          throw new InvariantBroken(
            1,
            `a restore has ${present.get(key)} of ${JSON.stringify(key)}, and clients see ${seen}`,
          );
    } finally {
      await merged.close();
    }
  }
}

function segmentsOf(name: string, stored: Uint8Array): readonly StoredSegment[] {
  const parsed = parseSegmentName(name);
  if (!parsed) return [];
  const segment = { ...parsed, object: { name, bytes: stored.length }, stored };
  return parsed.pack ? unpackSegments(segment) : [segment];
}

const textOf = (values: readonly { readonly body: Uint8Array | null }[]): string =>
  values
    .map(({ body }) => Buffer.from(body ?? []).toString())
    .sort()
    .join();

function sequenceOf({ process, disk }: Member): number {
  let last = 0;
  for (const [, , sequence] of process ? disk.durableRows() : []) last = Math.max(last, sequence);
  return last;
}
