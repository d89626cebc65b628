import type { NodeName, RecordKey } from '@meridian/core/base/ids';
import { partitionOf } from '@meridian/core/cluster/placement/partition';
import type { WireRows } from '@meridian/core/protocol/fields';
import type { Message } from '@meridian/core/protocol/messages';
import { EMPTY_VECTOR, join, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { xxh3Hashes } from '@meridian/server/adapters/system/xxh3-hashes';
import { InvariantBroken } from '../../cluster/invariant-broken.ts';
import type { Member } from '../../cluster/member.ts';
import { Requests } from '../../cluster/requests.ts';
import {
  ALL_NAMESPACES,
  EVENTUAL_NAMESPACES,
  namespaceOf,
  SINGLE_NAMESPACE,
  type SimulatedNamespace,
} from '../../cluster/targets.ts';
import { RECOVERY_MS, until, untilLagEnds } from '../../cluster/waits.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';
import { EPOCH_MS } from '../../ports/virtual-time.ts';
import type { Run, Workload } from '../../runner/parts.ts';
import { Clients } from './clients.ts';
import { Counters } from './counters.ts';
import { checkLastWrite } from './last-write.ts';
import { QuietKeys } from './layout-quiet-keys.ts';
import { Oracle } from './oracle.ts';
import { checkReturnedStore } from './returned-store.ts';
import { checkTtls } from './ttls.ts';

const CONTENDERS = 10;
const COUNTING_CLIENTS = 4;
/** Replicas must hold the same records within this time. Enough to compare the records of a replaced store, with one retry. */
const COMPARED_MS = 45_000;
/** Deleted and expired records must be gone after this time without faults. */
const REMOVED_MS = 60_000;
/** Operations in a healthy cluster, at the end of some runs. */
const CALM_STEPS = 12;
const SAMPLE_MS = 250;
/** What may wait in a node's memory for each peer beyond the window of the streams (invariant 10): the last batch can be large. */
const IN_FLIGHT_BYTES_MORE = 18_000;
const INBOX_BYTES_MORE = 12_000;
/** A register of the workload `large-values` can hold two values of 5 MB. */
const LARGE_ROW_BYTES_MAX = 10_100_000;

/** Whole values, sessions, TTLs, registers and counters. An oracle follows every write of these keys at every store. */
export class KeyValueWorkload implements Workload {
  readonly namespaces: readonly SimulatedNamespace[];
  readonly #run: Run;
  readonly #random: SeededRandom;
  readonly #oracle = new Oracle();
  readonly #clients: Clients;
  readonly #counters: Counters | undefined;

  constructor(run: Run, random: SeededRandom) {
    const { cluster, trace } = run;
    const oracle = this.#oracle;
    [this.#run, this.#random] = [run, random];
    this.namespaces = run.has('layout-changes') ? [...ALL_NAMESPACES, SINGLE_NAMESPACE] : ALL_NAMESPACES;
    this.#clients = new Clients(run, random.fork(), oracle);
    this.#clients.strong.deletesMost = run.has('missed-registers');
    if (run.has('counters')) this.#counters = new Counters(cluster, random.fork(), new Requests(cluster, trace));

    const keysMove = run.has('layout-changes') || run.has('namespace-moves');
    oracle.isElsewhere = (member, key) => {
      const namespace = keysMove && namespaceOf(key);
      return !!namespace && cluster.hasMovedAway(member, namespace.placement, partitionOf(xxh3Hashes.text, key, 'tag'));
    };
    oracle.wallMs = () => this.#wallMs;
    oracle.mayExpireEarly = () => cluster.excusesByClock('expired-early');
    oracle.onBroken = run.fail;
    oracle.registers.holdersOf = this.#holdersOf;
    oracle.registers.holdersByLayout = (key) => {
      const namespace = namespaceOf(key);
      if (!namespace) return cluster.storesByLayout();
      return cluster.holdersByLayout(namespace.placement, partitionOf(xxh3Hashes.text, key, 'tag'));
    };
    oracle.registers.mayRemoveEarly = () =>
      cluster.exemptions.grants('tombstone-removed-early', run.has('retirements'));
    oracle.touches.mayRemoveProlonged = () =>
      cluster.exemptions.grants('prolonged-but-removed', run.has('retirements'));
    cluster.watchers.push(oracle);
    cluster.network.inspect = (from, to, message) => this.#inspect(from, to, message);
  }

  get #wallMs(): number {
    return EPOCH_MS + this.#run.cluster.time.nowMs;
  }

  readonly #holdersOf = (key: RecordKey): readonly Member[] => {
    const namespace = namespaceOf(key);
    return namespace ? this.#clients.holders(namespace, key) : this.#run.cluster.onePerStore();
  };

  #inspect(from: NodeName, to: NodeName, message: Message): void {
    const origin = this.#run.cluster.members.find(({ name }) => name === from);
    if (!origin) return;
    try {
      if (message.kind === 'replicationBatch')
        for (const [key, bytes] of wholeRowsOf(message)) this.#oracle.checkShipped(origin, key, bytes);
      else this.#oracle.registers.inspect(origin, to, message);
    } catch (error) {
      this.#run.fail(error);
    }
  }

  onWipe(member: Member): void {
    this.#oracle.onWipe(member, this.#holdersOf);
    this.#oracle.registers.onWipe();
    this.#counters?.onWipe(member, this.#holdersOf);
  }

  onRetirement(member: Member, mayBeRetired: boolean): void {
    if (mayBeRetired) this.#oracle.onRetirement(member, this.#holdersOf);
    else this.#oracle.retired.withdraw();
  }

  keysInChange(random: SeededRandom): QuietKeys {
    return new QuietKeys(this.#run.cluster, random, this.#clients);
  }

  async work(): Promise<void> {
    const [run, clients] = [this.#run, this.#clients];
    const isLevel = run.has('unheard-writes') || this.#random.chance(0.3);
    const times = (name: string, count: number, step: (at: number) => () => Promise<void>) =>
      Array.from({ length: run.has(name) ? count : 0 }, (_none, at) => clients.repeat(step(at)));
    if (run.has('eventual')) this.#checkMemory().catch(run.fail);
    await Promise.all([
      ...times('eventual', 2, () => () => clients.plainStep()),
      ...times('eventual', 1, () => () => clients.bulkStep()),
      ...times('sessions', 3, (at) => clients.sessionClient(at)),
      ...times('expiry', 3, () => () => clients.shortLivedStep()),
      ...times('expiry', run.has('long-splits') ? 6 : 2, () => () => clients.prolongingStep()),
      ...times('registers', 4, () => () => clients.strong.step()),
      ...times('hot-key', CONTENDERS, () => () => clients.strong.contend(isLevel)),
      this.#counters?.run(COUNTING_CLIENTS, run.isOver),
    ]);
  }

  /** Invariant 10, for the streams. */
  async #checkMemory(): Promise<void> {
    const { cluster } = this.#run;
    const rowBytes = this.#run.has('large-values') ? LARGE_ROW_BYTES_MAX : 0;
    const windowBytes = cluster.streamLimits.windowBytesMax + rowBytes;
    for (;;) {
      await cluster.time.sleep(SAMPLE_MS);
      for (const { name, process } of cluster.alive) {
        const figures = process!.node.metrics();
        // A node that has left the layout names no peers, but they go on with its stream until they know.
        const peers = figures.isMember ? figures.peers.length : cluster.members.length - 1;
        const { inFlightBytes } = figures.sender;
        const { inboxBytes } = figures.receiver;
        if (inFlightBytes > peers * (windowBytes + IN_FLIGHT_BYTES_MORE))
          throw new InvariantBroken(10, `${name} has ${inFlightBytes} bytes in flight to ${peers} followers`);
        if (inboxBytes > peers * (2 * windowBytes + INBOX_BYTES_MORE))
          throw new InvariantBroken(10, `${name} has ${inboxBytes} bytes waiting to be merged`);
      }
    }
  }

  async verify(): Promise<void> {
    const { cluster } = this.#run;
    this.#clients.expectSuccess();
    await Promise.all(cluster.members.map((member) => this.#checkServes(member)));
    await untilLagEnds(cluster, 'lag to end again');
    await this.#untilEqual();
    if (this.#run.has('registers') && this.#random.chance(0.3)) await this.#useCalmly();
    this.#check();
  }

  /** Stages faults that are too rare at random. They come last, when nothing else hides what they do. */
  async conclude(): Promise<void> {
    const [run, clients] = [this.#run, this.#clients];
    const isLayoutFixed = !run.has('layout-changes') && !run.has('namespace-moves');
    // Each of these needs two stores that outvote a third, or pass a write on without it.
    if (this.#holdersOf(run.cluster.keyIn(EVENTUAL_NAMESPACES[0]!, '')).length < 3) return;
    if (run.has('expiry') && this.#random.chance(0.5))
      await checkTtls(run.cluster, this.#random.below(100), clients.options('quorum'));
    else if (isLayoutFixed && run.has('eventual') && run.has('lost-disks') && this.#random.chance(0.3))
      await checkLastWrite(run.cluster, this.#holdersOf, clients.options('eventual'));
    else if (isLayoutFixed && run.has('registers') && run.has('retirements'))
      await checkReturnedStore(run.cluster, this.#holdersOf, clients.options('strong'));
    else return;
    await untilLagEnds(run.cluster, 'lag to end at last');
    await this.#untilEqual();
    this.#check();
  }

  counts(): Readonly<Record<string, number>> {
    const [{ counts, strong }, counted] = [this.#clients, this.#counters?.acknowledged ?? 0];
    return {
      acknowledged: counts.acknowledged + strong.counts.acknowledged + counted,
      reads: counts.reads + strong.counts.reads,
      removed: this.#oracle.removals,
    };
  }

  /** Invariant 11: every node serves every namespace at every level. */
  async #checkServes(member: Member): Promise<void> {
    const clients = this.#clients;
    const fail = (what: string): never => {
      throw new InvariantBroken(11, `${member.name} does not serve ${what} after all faults have ended`);
    };
    for (const namespace of EVENTUAL_NAMESPACES) {
      for (const level of ['eventual', 'session', 'quorum'] as const) {
        const key = `after-${member.name}`;
        const writtenIn = await clients.write(member, namespace, key, level);
        const response = await clients.read(member, namespace, key, level);
        // A write and an eventual read may go to different regions if this one has no replica, or one that is still graded as slow.
        const isLocal = writtenIn === member.region && response?.head.receipt.region === member.region;
        const mayMiss = level === 'eventual' && response !== undefined && !isLocal;
        if (!writtenIn || !(response?.values.length || mayMiss)) fail(`${namespace.name} at level ${level}`);
      }
    }
    for (const namespace of ALL_NAMESPACES) {
      const place = { namespace, key: `strong-after-${member.name}` };
      const written = await clients.strong.write(member, place);
      const read = await clients.strong.read(member, place);
      if (!written || typeof read?.body !== 'string') fail(`registers of ${namespace.name}`);
    }
  }

  /** Uses keys in a healthy cluster, and again after the deleted ones were removed. The nodes then still remember them. */
  async #useCalmly(): Promise<void> {
    for (let round = 0; round < 2; round++) {
      await this.#clients.strong.takeLocks();
      for (let step = 0; step < CALM_STEPS; step++) await this.#clients.calmStep();
      await untilLagEnds(this.#run.cluster, 'lag to end in the calm');
      await this.#untilEqual();
    }
  }

  /** Waits until all replicas have the same, and have removed what was deleted. */
  async #untilEqual(): Promise<void> {
    const oracle = this.#oracle;
    const untilNone = (what: string, limitMs: number, complaint: () => string | undefined, invariant?: number) =>
      until(
        this.#run.cluster.time,
        what,
        limitMs,
        () => !complaint(),
        () => complaint() ?? '',
        invariant,
      );
    const deadRows = () =>
      [...oracle.deadRecords(this.#holdersOf, this.#claims()), ...oracle.registers.deadRows(this.#wallMs)].join(', ');
    // If a store was replaced, the others still compare what they have of the lost one.
    await untilNone('records to agree:', COMPARED_MS, () => oracle.difference(this.#holdersOf), 2);
    await untilNone('deleted records to be removed:', REMOVED_MS + this.#run.cluster.keepDeletedMs, deadRows);
    await untilNone('registers to agree:', RECOVERY_MS, () => oracle.registers.disagreement(), 2);
  }

  /** What any store claims. */
  #claims(): VersionVector {
    const claims = this.#run.cluster.alive.map(({ process }) => {
      const { id, sequence, positions } = process!.store;
      return new Map([...[...positions].map(([of, { applied }]) => [of, applied] as const), [id, sequence]]);
    });
    return claims.reduce<VersionVector>(join, EMPTY_VECTOR);
  }

  #check(): void {
    this.#oracle.checkQuiet(this.#run.cluster, this.#holdersOf, this.#wallMs);
    this.#clients.history.check();
    this.#counters?.check(this.#holdersOf);
  }
}

/** A delta cannot be read without its base. */
function wholeRowsOf({ rows, deltas = [] }: Message<'replicationBatch'>): WireRows {
  return rows.filter((_row, at) => !deltas.some(({ rowIndex }) => rowIndex === at));
}
