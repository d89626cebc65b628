import { type RecordKey, recordKey } from '@meridian/core/base/ids';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { partitionOf } from '@meridian/core/cluster/placement/partition';
import { PlacementTable } from '@meridian/core/cluster/placement/placement-table';
import { encodeMessage } from '@meridian/core/protocol/wire';
import { CHUNK_KEYS } from '@meridian/core/replication/digests/chunk-scan';
import type { CommitChanges } from '@meridian/server/adapters/commit-batch';
import { xxh3Hashes } from '@meridian/server/adapters/system/xxh3-hashes';
import { FRAME_HEADER_BYTES, packSmall } from '@meridian/server/adapters/tcp/message-codec';
import { STREAM_LIMITS } from '@meridian/server/node/runtime/limits';
import type { NamespaceChange } from '@meridian/server/node/service/namespaces';
import type { RequestOptions } from '@meridian/server/node/service/request';
import type { Service } from '@meridian/server/node/service/service';
import type { Member } from '../../simulation/cluster/member.ts';
import { isOnlyProgress } from '../../simulation/cluster/progress-messages.ts';
import { SimulatedCluster } from '../../simulation/cluster/simulated-cluster.ts';
import { Trace } from '../../simulation/cluster/trace.ts';
import { until } from '../../simulation/cluster/waits.ts';
import { SeededRandom } from '../../simulation/ports/seeded-random.ts';
import { SimulatedDisk } from '../../simulation/ports/simulated-store.ts';
import { VirtualTime } from '../../simulation/ports/virtual-time.ts';
import { layoutIn, placementIn, type Shape } from './shape.ts';

export const VALUE = { body: new Uint8Array(100).fill(97), contentType: 'text/plain' };

const WAIT_MS_MAX = 120_000;
/** Shorter than in production, so that the wait for the removal of deleted keys is short. */
const REMOVE_EVERY_MS = 2_000;
/** Real nodes do not tick in step. Starts that are this far apart spread evenly over the half second between two ticks. */
const START_STEP_MS = 309.017;
const NEARBY_MS = 0.25;

/** What the whole cluster has done in some time. */
export interface Cost {
  messages: number;
  /** Those that are neither heartbeats nor reports of progress. */
  requestMessages: number;
  /** Replication batches without rows, and acknowledgements of batches. */
  progressMessages: number;
  /** Of the frames, before compression, and without TLS and TCP. It is counted only on request, because that takes CPU time. */
  bytes: number;
  syncs: number;
}

/** Real nodes on the simulator's ports, with the limits of production. It counts their messages and syncs. */
export class CountingCluster {
  readonly shape: Shape;
  readonly time = new VirtualTime(Number.POSITIVE_INFINITY);
  readonly simulated: SimulatedCluster;
  readonly #table: PlacementTable;
  readonly #members: ReadonlyMap<string, Member>;
  #cost = noCost();
  #countsBytes = false;

  constructor(shape: Shape) {
    this.shape = shape;
    const simulated = new SimulatedCluster(layoutIn(shape), this.time, new SeededRandom(1), new NoTrace());
    this.simulated = simulated;
    this.#table = new PlacementTable(simulated.layout, xxh3Hashes.text);
    this.#members = new Map(simulated.members.map((member) => [member.storeName, member]));
    simulated.streamLimits = STREAM_LIMITS;
    simulated.chunkKeys = CHUNK_KEYS;
    simulated.removeEveryMs = REMOVE_EVERY_MS;
    for (const member of simulated.members) member.disk = new CountingDisk(() => this.#cost.syncs++);
    const { network } = simulated;
    const { delayMs } = network;
    network.delayMs = (from, to) => (delayMs(from, to) > 1 ? delayMs(from, to) : NEARBY_MS);
    network.inspect = (_from, _to, message) => {
      this.#cost.messages++;
      if (!isOnlyProgress(message)) this.#cost.requestMessages++;
      else if (message.kind === 'replicationBatch' || message.kind === 'applied') this.#cost.progressMessages++;
      if (this.#countsBytes) this.#cost.bytes += FRAME_HEADER_BYTES + packSmall(encodeMessage(message)).length;
    };
  }

  get members(): readonly Member[] {
    return this.simulated.members;
  }

  async start(): Promise<void> {
    const startOf = async (member: Member, at: number): Promise<void> => {
      await this.time.sleep((at * START_STEP_MS) % 500);
      await this.simulated.start(member);
    };
    await Promise.all(this.members.map(startOf));
    await this.until('all stores to be bootstrapped', () =>
      this.members.every(({ process }) => process?.node.isBootstrapped),
    );
    await this.time.sleep(1_500);
  }

  until(what: string, isSo: () => boolean): Promise<void> {
    return until(this.time, what, WAIT_MS_MAX, isSo);
  }

  /** Waits until the work that earlier requests have left is done: no disk is synced for longer than any work is put off. */
  async untilQuiet(): Promise<void> {
    let [syncs, sinceMs] = [this.#cost.syncs, this.time.nowMs];
    await this.until('the cluster to be idle', () => {
      if (this.#cost.syncs !== syncs) [syncs, sinceMs] = [this.#cost.syncs, this.time.nowMs];
      return this.time.nowMs - sinceMs > 6_000;
    });
  }

  /** Calls must not overlap. */
  async costOf(work: () => Promise<unknown>, { countsBytes = false } = {}): Promise<Cost> {
    this.#cost = noCost();
    this.#countsBytes = countsBytes;
    await work();
    this.#countsBytes = false;
    return { ...this.#cost };
  }

  /** With one replica in each region, unless the settings have a placement. */
  async create(name: string, settings: NamespaceChange = {}): Promise<Namespace> {
    const change = { placement: placementIn(this.shape), partitionBy: 'key', ...settings } as const;
    return (await serviceOf(this.members[0]!).namespaces.put(name, change, optionsOf())).namespace;
  }

  /** The replicas of a key, in the order of the regions. */
  replicasOf({ id, placement, partitionBy }: Namespace, key: string): readonly Member[] {
    const partition = partitionOf(xxh3Hashes.text, recordKey(id, key), partitionBy);
    return this.#table.replicas(placement, partition).map(({ store }) => this.#members.get(store)!);
  }

  /** The service to which a client that routes by key sends it. Regions are numbered in a circle. */
  routed(namespace: Namespace, key: string, region = 0): Service {
    const replicas = this.replicasOf(namespace, key);
    return serviceOf(replicas[region % replicas.length]!);
  }

  async put(namespace: Namespace, key: string, region = 0, more: Partial<RequestOptions> = {}) {
    return this.routed(namespace, key, region).keyValues.put(namespace.name, key, VALUE, undefined, optionsOf(more));
  }

  async get(namespace: Namespace, key: string, more: Partial<RequestOptions> = {}) {
    return this.routed(namespace, key).keyValues.get(namespace.name, key, optionsOf(more));
  }

  /** As it is on the disk in that region. */
  rowOf(namespace: Namespace, key: string, region = 0): Uint8Array | undefined {
    const stored: RecordKey = recordKey(namespace.id, key);
    return this.replicasOf(namespace, key)[region]!.disk.durableRecord(stored);
  }
}

/** Runs `measure` in virtual time, on a new cluster whose nodes are all ready. */
export async function onShape<Result>(
  shape: Shape,
  measure: (cluster: CountingCluster) => Promise<Result>,
): Promise<Result> {
  const cluster = new CountingCluster(shape);
  const broken = Promise.withResolvers<never>();
  cluster.simulated.onBrokenInvariant = (line) => broken.reject(new Error(line));
  const measured = Promise.race([cluster.start().then(() => measure(cluster)), broken.promise]);
  let isDone = false;
  const end = (): void => {
    isDone = true;
  };
  measured.then(end, end);
  await cluster.time.run(() => isDone);
  return measured;
}

export function serviceOf({ process }: Member): Service {
  return process!.node.service;
}

export function optionsOf(more: Partial<RequestOptions> = {}): RequestOptions {
  return { requestId: 'cluster-size', level: 'eventual', timeoutMs: 5_000, ...more };
}

export function numbered(prefix: string, count: number): readonly string[] {
  return Array.from({ length: count }, (_none, at) => `${prefix}-${at}`);
}

/** The CPU time that this thread has used, without that of the operating system. */
export function cpuMs(): number {
  return process.threadCpuUsage().user / 1_000;
}

function noCost(): Cost {
  return { messages: 0, requestMessages: 0, progressMessages: 0, bytes: 0, syncs: 0 };
}

class CountingDisk extends SimulatedDisk {
  readonly #onSync: () => void;

  constructor(onSync: () => void) {
    super();
    this.#onSync = onSync;
  }

  override handOver(changes: CommitChanges): void {
    this.#onSync();
    super.handOver(changes);
  }
}

/** Hashing each message would count as CPU time of the nodes. */
class NoTrace extends Trace {
  override add(): void {}
}
