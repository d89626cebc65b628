import { sameBytes } from '@meridian/core/base/bytes';
import type { Level } from '@meridian/server/node/service/request';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import type { Member } from '../cluster/member.ts';
import { Requests, TIMEOUT_MS } from '../cluster/requests.ts';
import { everywhere, type SimulatedNamespace } from '../cluster/targets.ts';
import { recoveryMsOf } from '../cluster/waits.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';
import type { Run, Workload } from '../runner/parts.ts';

/** What two idle nodes may send each other in a second, in each direction: pings, leases and comparisons. */
const IDLE_BYTES = 3_000;
/** What a request may send to each replica besides its value. */
const REQUEST_BYTES = 2_000;
/** How often a value may cross to each replica in another region, on average. */
const COPIES_MAX = 1.3;
const QUIET_MS = 3_000;
const FLAG_MS_MAX = 2_000;
/** The clients write what the links carry in this time, so that no backlog outlasts the time in which a cluster must recover. */
const LOAD_MS = 5_000;

/** A key that one client writes. */
interface Written {
  readonly namespace: SimulatedNamespace;
  readonly key: string;
  /** What the key may hold: the last acknowledged value, and later ones whose outcome is unknown. */
  allowed: Uint8Array[];
  isAcknowledged: boolean;
}

/**
 * Large values cross thin links, in both modes, while other clients take locks and set flags. The values arrive whole, and the traffic
 * dies down afterwards (invariant 20). Without faults, the traffic is also bounded by what the clients wrote (invariant 19), no lock
 * fails, and a flag soon shows in all regions.
 */
export class LargeValueWorkload implements Workload {
  readonly namespaces: readonly [SimulatedNamespace, SimulatedNamespace, SimulatedNamespace, SimulatedNamespace];
  readonly #run: Run;
  readonly #random: SeededRandom;
  readonly #requests: Requests;
  readonly #mbit: number;
  readonly #written: Written[] = [];
  /** What the requests so far have to bring to each other region. */
  #neededBytes = 0;
  #acknowledged = 0;
  /** The first small write that has failed or come late. Too much traffic is reported before it, because that is often the cause. */
  #disturbed: unknown;

  constructor(run: Run, random: SeededRandom) {
    [this.#run, this.#random] = [run, random];
    this.#requests = new Requests(run.cluster, run.trace);
    this.#mbit = random.pick([2, 4, 10]);
    const of = (name: string, mode: 'strong' | 'eventual') =>
      ({ name, placement: everywhere(run), conflict: 'siblings', mode }) as const;
    this.namespaces = [of('files', 'strong'), of('media', 'eventual'), of('locks', 'strong'), of('flags', 'eventual')];
  }

  async work(): Promise<void> {
    this.#run.cluster.network.wires.mbit = this.#mbit;
    const [files, media] = this.namespaces;
    const clients = [
      this.#writeLarge(this.#random.fork(), this.#random.pick([[files], [media], [files, media]])),
      this.#writeSmall(this.#random.fork()),
      this.#writeSmall(this.#random.fork()),
    ];
    await Promise.all(clients);
  }

  async #writeLarge(random: SeededRandom, namespaces: readonly SimulatedNamespace[]): Promise<void> {
    const { cluster, isOver } = this.#run;
    const member = random.pick(cluster.inUse);
    for (let leftMs = LOAD_MS; leftMs > 0 && !isOver(); await cluster.time.sleep(random.between(1, 300))) {
      const sendMs = Math.min(leftMs, random.pick([20, 200, 200, 1_500, 4_000]));
      leftMs -= sendMs;
      const written = this.#newKey(random.pick(namespaces));
      let body = random.bytes(Math.ceil(sendMs * this.#mbit * 125));
      await this.#put(member, written, body, body.length);
      if (!random.chance(0.3)) continue;
      // A small change of a large value, once the value itself has arrived.
      await cluster.time.sleep(sendMs + 1_000);
      body = body.slice();
      body.set(random.bytes(16), random.below(body.length - 16));
      await this.#put(member, written, body, body.length);
    }
  }

  async #writeSmall(random: SeededRandom): Promise<void> {
    const { cluster, isOver, isCalm } = this.#run;
    const [, , locks, flags] = this.namespaces;
    for (; !isOver(); await cluster.time.sleep(random.between(100, 400))) {
      const [member, written] = [random.pick(cluster.inUse), this.#newKey(random.pick([locks, flags]))];
      await this.#put(member, written, random.bytes(8), 0);
      if (!isCalm) continue;
      if (!written.isAcknowledged)
        this.#disturbed ??= new InvariantBroken(11, `a small write of ${written.key} has failed`);
      else if (written.namespace === flags) this.#expectSoon(written).catch((error) => (this.#disturbed ??= error));
    }
  }

  async #expectSoon(written: Written): Promise<void> {
    await this.#run.cluster.time.sleep(FLAG_MS_MAX);
    for (const member of this.#run.cluster.members) await this.#check(member, written, 'eventual', 11);
  }

  #newKey(namespace: SimulatedNamespace): Written {
    const written = { namespace, key: `k${this.#written.length}`, allowed: [], isAcknowledged: false };
    this.#written.push(written);
    return written;
  }

  async #put(member: Member, written: Written, body: Uint8Array, neededBytes: number): Promise<void> {
    const { name, mode } = written.namespace;
    // A write below level quorum may be lost with its store.
    const losesStores = ['lost-disks', 'damaged-disks', 'layout-changes', 'retirements'].some(this.#run.has);
    const level = mode === 'strong' ? 'strong' : losesStores ? 'quorum' : 'eventual';
    // Only large eventual values are passed on within a region. All else crosses once for each of its replicas.
    const [placement = 'all'] = this.#run.cluster.placementsNow(written.namespace.placement);
    const replicas = placement === 'all' ? 1 : Math.max(...Object.values(placement));
    this.#neededBytes += (mode === 'strong' ? replicas : 1) * neededBytes + replicas * REQUEST_BYTES;
    const value = { body, contentType: 'application/octet-stream' };
    const { kind } = await this.#requests.ask(member, ({ service }) =>
      service.keyValues.put(name, written.key, value, undefined, this.#requests.options(level)),
    );
    if (kind === 'refused') return;
    // An earlier write whose outcome is unknown may still take effect, or stay as a sibling.
    written.allowed = [...(written.isAcknowledged && kind === 'answered' ? [] : written.allowed), body];
    written.isAcknowledged = kind === 'answered';
    if (written.isAcknowledged) this.#acknowledged += 1;
  }

  async verify(): Promise<void> {
    const { cluster, isCalm, workloads } = this.#run;
    const { network, members, time } = cluster;
    const { wires } = network;
    const idleBytesIn = (ms: number): number => (IDLE_BYTES * members.length * (members.length - 1) * ms) / 1_000;
    const farRegions = cluster.layout.regions.length - 1;
    const bytesMax = COPIES_MAX * farRegions * this.#neededBytes + idleBytesIn(time.nowMs);
    if (isCalm && workloads.length === 1 && wires.bytes > bytesMax)
      throw new InvariantBroken(19, `${wires.bytes} bytes have crossed, where ${Math.round(bytesMax)} are enough`);
    // After faults, stores may still have to be compared.
    for (const endMs = time.nowMs + (isCalm ? 0 : recoveryMsOf(cluster)); workloads.length === 1;) {
      const before = wires.bytes;
      await time.sleep(QUIET_MS);
      if (wires.bytes - before <= idleBytesIn(QUIET_MS)) break;
      if (time.nowMs > endMs)
        throw new InvariantBroken(20, `${wires.bytes - before} bytes have crossed in ${QUIET_MS} ms without a request`);
    }
    if (this.#disturbed) throw this.#disturbed;
    wires.mbit = undefined;
    this.#requests.mustSucceed = true;
    const acknowledged = this.#written.filter(({ isAcknowledged }) => isAcknowledged);
    for (const member of members)
      await Promise.all(
        acknowledged.map((one) => this.#check(member, one, one.namespace.mode === 'strong' ? 'strong' : 'eventual', 1)),
      );
  }

  async #check(member: Member, { namespace, key, allowed }: Written, level: Level, invariant: number): Promise<void> {
    const options = this.#requests.options(level, undefined, undefined, TIMEOUT_MS);
    const read = await this.#requests.ask(member, async ({ service }) =>
      service.keyValues.get(namespace.name, key, options),
    );
    const values = read.kind === 'answered' ? read.answer.values : [];
    if (!values.some(({ body }) => allowed.some((one) => sameBytes(one, body))))
      throw new InvariantBroken(
        invariant,
        `${member.name} does not show what was written to ${key} of ${namespace.name}`,
      );
  }

  counts(): Readonly<Record<string, number>> {
    return { acknowledged: this.#acknowledged };
  }
}
