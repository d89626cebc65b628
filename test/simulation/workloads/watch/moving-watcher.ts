import { MeridianError } from '@meridian/core/base/errors';
import type { PartitionBy } from '@meridian/core/base/hash-tag';
import { plainKeyOf, type RecordKey, recordKey } from '@meridian/core/base/ids';
import { partitionOf } from '@meridian/core/cluster/placement/partition';
import type { Checkpoint } from '@meridian/core/replication/watch/checkpoint';
import { isInScope, type WatchScope } from '@meridian/core/replication/watch/scope';
import { xxh3Hashes } from '@meridian/server/adapters/system/xxh3-hashes';
import type { PermissionCheck, WatchEvent, WatchSink } from '@meridian/server/node/service/watch';
import { Cursors } from '@meridian/server/node/watch/cursors';
import type { Member, Process } from '../../cluster/member.ts';
import { SEAL, type SimulatedCluster } from '../../cluster/simulated-cluster.ts';
import type { SimulatedNamespace } from '../../cluster/targets.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';
import { SimulatedServer } from '../../ports/simulated-database.ts';
import type { AcknowledgedWrites } from './acknowledged-writes.ts';
import { checkChosen, checkCursor, checkWatermark, differenceOf, isRemovedByWrongClock } from './watch-checks.ts';
import { WatcherCopy, watchBroken } from './watcher-copy.ts';

const OPTIONS = { requestId: 'watch', level: 'eventual', isDefaultLevel: false, timeoutMs: 2_000 } as const;
const CURSORS = new Cursors(SEAL, xxh3Hashes);
const ALLOWED: PermissionCheck = { checkAhead: () => undefined };
const REVOKED: PermissionCheck = {
  checkAhead: () => {
    throw new MeridianError('FORBIDDEN', 'The token was revoked.');
  },
};
const LOOK_MS = 200;

export type WatchedNamespace = Pick<SimulatedNamespace, 'name' | 'placement' | 'partitionBy'>;

interface Connection {
  readonly member: Member;
  readonly process: Process;
  isOpen: boolean;
  isReady: boolean;
  isRevoked: boolean;
  fullUntilMs: number;
}

/** A client that watches at any node, reads at its own pace, sleeps, loses its token, and loses its connection in the middle of a batch. */
export class MovingWatcher {
  /** How often it has got each kind of event, and each reason for a reset. */
  readonly counts = new Map<string, number>();
  /** It stays at its node, and takes all events. */
  isSettled = false;
  sleepMsMax = 12_000;
  /** Only where no disk is lost, no layout changes and no clock is wrong, because a move may then end in a reset. */
  checksWatermarks = false;
  /** If it is set, `stalenessMs` is checked against these writes. */
  acknowledged: AcknowledgedWrites | undefined;
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #namespace: string;
  readonly #placement: WatchedNamespace['placement'];
  readonly #partitionBy: PartitionBy;
  readonly #scope: WatchScope;
  readonly #onBroken: (error: unknown) => void;
  readonly #copy = new WatcherCopy(() => this.#cluster.time.nowMs);
  readonly #story: string[] = [];
  readonly #restlessness: number;
  readonly #slowness: number;
  #connection: Connection | undefined;
  #cursor: string | undefined;
  #checkpoint: Checkpoint | undefined;
  #resetAtMs = 0;
  #isOver = false;

  constructor(
    cluster: SimulatedCluster,
    random: SeededRandom,
    { name, placement, partitionBy = 'tag' }: WatchedNamespace,
    scope: WatchScope,
    onBroken: (error: unknown) => void,
  ) {
    this.#cluster = cluster;
    this.#random = random;
    this.#namespace = name;
    this.#placement = placement;
    this.#partitionBy = partitionBy;
    this.#scope = scope;
    this.#onBroken = onBroken;
    this.#restlessness = random.pick([0.02, 0.04, 0.08]);
    this.#slowness = random.pick([0, 0.02, 0.2]);
  }

  async run(): Promise<void> {
    const { time } = this.#cluster;
    while (!this.#isOver) {
      const member = this.#random.pick(this.#cluster.inUse);
      if (member.process && !member.process.clock.isPaused) await this.#watchAt(member, member.process);
      const sleeps = !this.isSettled && this.#random.chance(0.15);
      await time.sleep(this.#random.between(10, sleeps ? this.sleepMsMax : 300));
    }
  }

  stop(): void {
    this.#isOver = true;
  }

  async #watchAt(member: Member, process: Process): Promise<void> {
    const connection = { member, process, isOpen: true, isReady: false, isRevoked: false, fullUntilMs: 0 };
    this.#connection = connection;
    this.#tell(`connects to ${member.name}`);
    const asked = { scope: this.#scope, cursor: this.#cursor, withValues: true, progressMs: 1_000 };
    const sink = this.#sinkOf(connection);
    const opening = process.node.service.watches.open(this.#namespace, asked, sink, OPTIONS).catch(sink.fail);
    while (connection.isOpen && member.process === process && !this.#isOver && !this.#isRestless()) {
      await this.#cluster.time.sleep(LOOK_MS);
      if (!this.isSettled && this.#random.chance(0.003)) connection.isRevoked = true;
    }
    connection.isOpen = false;
    void opening.then((watch) => process.clock.whenAwake(() => watch?.close()));
  }

  #isRestless(): boolean {
    return !this.isSettled && this.#random.chance(this.#restlessness);
  }

  #sinkOf(connection: Connection): WatchSink & { readonly fail: (error: unknown) => undefined } {
    const { time } = this.#cluster;
    return {
      reidentify: () => (connection.isRevoked ? REVOKED : ALLOWED),
      hasRoom: () => time.nowMs >= connection.fullUntilMs,
      onRoom: (then) => void connection.process.clock.timer(connection.fullUntilMs - time.nowMs + 1, then),
      send: (events, cursor) => {
        try {
          if (connection.isOpen) this.#receive(connection, events, cursor);
        } catch (error) {
          this.#fail(error);
        }
      },
      fail: (error) => {
        connection.isOpen = false;
        this.#tell(`fails: ${(error as Error).message}`);
        if (!(error instanceof MeridianError) || error.code === 'INVALID_CURSOR') this.#fail(error);
      },
    };
  }

  #receive(connection: Connection, events: readonly WatchEvent[], cursor: string | undefined): void {
    const breaks = events.length > 1 && this.#isRestless() && this.#random.chance(0.5);
    for (const event of breaks ? events.slice(0, this.#random.below(events.length)) : events)
      this.#take(connection, event);
    if (breaks) connection.isOpen = false;
    else if (cursor !== undefined) {
      this.#cursor = cursor;
      this.#checkpoint = CURSORS.decodeCursor(cursor, CURSORS.computeScopeTag(this.#namespace, this.#scope))!;
      if (
        events[0]?.type === 'ready' &&
        (this.#checkpoint.watermark?.sequences.size ?? 0) < this.#checkpoint.ids.length
      )
        this.#count('ready without a watermark');
      checkCursor(this.#cluster, this.#checkpoint, this.#scope, this.#copy, (key) => this.#holdersOf(key));
      if (this.checksWatermarks) checkWatermark(this.#cluster, this.#checkpoint, this.#scope, this.#copy);
    }
    if (!this.isSettled && this.#random.chance(this.#slowness))
      connection.fullUntilMs = this.#cluster.time.nowMs + this.#random.between(1, 800);
  }

  #take(connection: Connection, event: WatchEvent): void {
    const kind = event.type === 'reset' ? `reset: ${event.reason}` : event.type;
    this.#count(kind);
    if (event.type !== 'progress')
      this.#tell('key' in event ? `${kind} ${event.key} ${event.version ?? event.context}` : kind);
    if (event.type === 'reset') this.#resetAtMs = this.#cluster.time.nowMs;
    if (event.type === 'reset' || event.type === 'ready') connection.isReady = event.type === 'ready';
    // Nodes notice a failover within seconds, and a reset follows.
    const mayGoBack = this.#cluster.members.some(
      ({ disk }) =>
        disk instanceof SimulatedServer && (disk.hasLostUnnoticed || disk.failedOverAtMs >= this.#resetAtMs),
    );
    this.#copy.take(event, mayGoBack);
    if ('stalenessMs' in event && event.stalenessMs !== null)
      this.acknowledged?.check(this.#scope, this.#copy.plain, this.#cluster.time.nowMs - event.stalenessMs);
    if (!('key' in event)) return;
    if (connection.isRevoked) throw watchBroken(`${event.key} was sent after the token was revoked`);
    if (!isInScope(event.key, this.#scope)) throw watchBroken(`${event.key} is not watched`);
    if (!mayGoBack) checkChosen(this.#cluster, this.#checkpoint!, event);
  }

  /** Says how it differs from what its node's reads show. Call it when all is quiet. */
  async difference(): Promise<string | undefined> {
    const [connection, checkpoint] = [this.#connection, this.#checkpoint];
    if (!connection?.isOpen || !connection.isReady || !checkpoint) return 'is not ready';
    const disks = this.#cluster.onePerStore().map(({ disk }) => disk);
    const stored = disks
      .flatMap((disk): RecordKey[] => [...disk.durableKeys()])
      .filter((key) => key.startsWith(`${checkpoint.namespace}\0`));
    const { plain, ofClient } = this.#copy;
    for (const key of new Set([...stored.map(plainKeyOf), ...plain.keys(), ...ofClient.keys()])) {
      if (!isInScope(key, this.#scope)) continue;
      const read = await (async () =>
        connection.process.node.service.keyValues.get(this.#namespace, key, OPTIONS))().catch(() => undefined);
      if (!read) return `cannot read ${key}`;
      const isLacking = read.values.length > 0 && !plain.has(key) && !ofClient.has(key);
      if (isLacking && this.#mayLack(recordKey(checkpoint.namespace, key))) continue;
      const rows = disks.flatMap((disk) => disk.durableRecord(recordKey(checkpoint.namespace, key)) ?? []);
      const ofPlain = differenceOf(this.#cluster, plain.get(key), read.values, rows);
      const inClient = differenceOf(this.#cluster, ofClient.get(key) ?? plain.get(key), read.values, rows);
      if (ofPlain ?? inClient) return `${ofPlain ?? inClient} for ${key}${ofPlain ? '' : ' in the client'}`;
      if (plain.get(key)?.type === 'put' && read.values.length > 0 && !ofClient.has(key))
        return `lacks ${key} in the client`;
    }
    return undefined;
  }

  #holdersOf(key: RecordKey): readonly Member[] {
    return this.#cluster.holders(this.#placement, partitionOf(xxh3Hashes.text, key, this.#partitionBy));
  }

  #mayLack(key: RecordKey): boolean {
    const rows = this.#holdersOf(key).map(({ disk }) => disk.durableRecord(key));
    return isRemovedByWrongClock(this.#cluster, rows) && this.#cluster.excusesByClock('watcher-lacks-removed-key');
  }

  /** The error gets the watcher's last events. */
  withStory(error: unknown): unknown {
    if (error instanceof Error)
      error.message += ` (watching "${this.#scope.text}" in ${this.#namespace})\n${this.#story.slice(-60).join('\n')}`;
    return error;
  }

  #count(kind: string): void {
    this.counts.set(kind, (this.counts.get(kind) ?? 0) + 1);
  }

  #fail(error: unknown): void {
    this.#onBroken(this.withStory(error));
  }

  #tell(line: string): void {
    this.#story.push(`    ${Math.round(this.#cluster.time.nowMs)} ${line}`);
  }
}
