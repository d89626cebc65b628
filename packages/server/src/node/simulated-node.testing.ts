import { setImmediate as nextTurn } from 'node:timers/promises';
import type { AccessRules } from '@meridian/core/cluster/access/access-rules';
import { ShapedCluster } from '../../../../test/shapes/simulated-shape.ts';
import { EPOCH_MS } from '../../../../test/simulation/ports/virtual-time.ts';
import { optionsOf, type Regions, type TestCluster } from './cluster.testing.ts';
import type { MeridianNode } from './node.ts';
import type { KeyMutation } from './service/key-values.ts';
import type { RequestOptions } from './service/request.ts';
import type { Service } from './service/service.ts';

export interface NodeSetup {
  /** The cluster. Calls go to its first node. Default: the one node `us-east-1`. `test/shapes` can give it neighbours. */
  readonly regions?: Regions | undefined;
  /** A cluster needs them to keep tokens and roles. Checking the permissions of clients is left to the front end. */
  readonly accessRules?: AccessRules | undefined;
  /** The HTTP address that the cluster file gives every node. Some commands send requests to the addresses that a node names. */
  readonly httpAddress?: string | undefined;
  /** In place of `STRETCH_MS`. With a shorter one, the cluster's times depend less on how busy the front end is. */
  readonly stretchMs?: number | undefined;
  /** Changes the cluster before its nodes start. */
  readonly prepare?: ((cluster: TestCluster) => void) | undefined;
}

export const TWO_REGIONS: Regions = { 'us-east': 1, 'eu-central': 1 };

/** Rules with which a cluster can create tokens and roles, and has none at first. */
export const NO_TOKENS: AccessRules = { mode: 'enforce', tokens: [], roles: new Map(), anonymous: [] };

/** A call that reads, writes or lists keys. The `key` of a listing is its prefix. Each key of a run counts as a call. */
export interface KeyCall {
  readonly call: string;
  readonly namespace: string;
  readonly key: string;
  readonly options: RequestOptions;
}

/**
 * How much virtual time passes at most before the event loop gets a turn. A call can wait for a callback of the front end, which would
 * otherwise get no turn before the call has timed out.
 */
const STRETCH_MS = 100;

type Call = (...args: readonly unknown[]) => unknown;

/**
 * A real node on simulated ports, for the tests of a front end: HTTP, Redis or the command line.
 *
 * A front end runs on real time, and the node on virtual time. Virtual time passes only while a call waits for the node, so a result
 * never depends on how fast the machine is, and an idle node costs nothing.
 *
 * `service` passes every call on to the node without knowing its name, so a new call needs no change here. On the way it records
 * the call, and can hold it up or make it fail. For a result that a node cannot easily be made to give, a test assigns a function
 * to the call, as in `service.status.isReady = () => false`.
 */
export class SimulatedNode {
  readonly service: Service;
  /** The calls on keys, in the order in which they began. */
  readonly calls: KeyCall[] = [];
  /** The names of all calls, such as `layout.change`, in the order in which they began. */
  readonly namesOfCalls: string[] = [];
  /** While this is set, every call on keys waits for it first. */
  gate: Promise<void> | undefined;
  /** The next call on keys fails with this error. */
  failure: unknown;
  readonly #setup: NodeSetup;
  readonly #parts = new Map<string, object>();
  readonly #arguments: (readonly unknown[])[] = [];
  #running: RunningCluster;
  /** Whether the cluster is still as it was started, so that `reset` can keep it. */
  #isUntouched = true;

  static async start(setup: NodeSetup = {}): Promise<SimulatedNode> {
    return new SimulatedNode(setup, await RunningCluster.start(setup));
  }

  private constructor(setup: NodeSetup, running: RunningCluster) {
    this.#setup = setup;
    this.#running = running;
    this.service = new Proxy({} as Service, { get: (_none, name: string) => this.#member(name) });
  }

  /** Starts again with an empty cluster, and forgets the calls and what tests have assigned. `setup` holds until the next reset. */
  async reset(setup?: NodeSetup): Promise<void> {
    if (setup || !this.#isUntouched) this.#running = await RunningCluster.start({ ...this.#setup, ...setup });
    this.#isUntouched = setup === undefined;
    this.#parts.clear();
    this.#arguments.length = 0;
    this.namesOfCalls.length = 0;
    this.calls.length = 0;
    this.gate = undefined;
    this.failure = undefined;
  }

  /** The wall time of the cluster, by which values expire. */
  get nowMs(): number {
    return Math.floor(EPOCH_MS + this.#running.cluster.time.nowMs);
  }

  get regionNames(): readonly string[] {
    return this.#running.node.regionNames;
  }

  /** Acts on the cluster itself, for example to crash a node. Virtual time passes until `act` is done. */
  onCluster<Result>(act: (cluster: TestCluster) => Result | Promise<Result>): Promise<Result> {
    this.#isUntouched = false;
    const running = this.#running;
    return running.until((async () => act(running.cluster))());
  }

  /** Sends later calls to this node of the cluster, until the next reset. */
  serveFrom(node: string): void {
    this.#isUntouched = false;
    this.#running.servingNode = node;
  }

  /** The arguments of each call of this name so far. */
  argumentsOf(name: `${keyof Service}.${string}`): readonly (readonly unknown[])[] {
    return this.#arguments.filter((_sent, at) => this.namesOfCalls[at] === name);
  }

  #member(name: string): unknown {
    const { service } = this.#running.node;
    const member: unknown = Reflect.get(service, name);
    if (typeof member === 'function') return member.bind(service);
    if (typeof member !== 'object') return member;
    const part = this.#parts.get(name) ?? this.#watched(name);
    this.#parts.set(name, part);
    return part;
  }

  /** A part of the service. What a test assigns to it is kept in the target of the proxy, and replaces the node's call. */
  #watched(part: string): object {
    return new Proxy({} as Record<string, Call>, {
      get: (assigned, call: string) => assigned[call] ?? ((...args: unknown[]) => this.#call(part, call, args)),
    });
  }

  #call(part: string, call: string, args: readonly unknown[]): unknown {
    this.#isUntouched = false;
    this.namesOfCalls.push(`${part}.${call}`);
    this.#arguments.push(args);
    const running = this.#running;
    if (part !== 'keyValues' && part !== 'listing') return running.call(part, call, args);
    const [namespace, target] = args as [string, string | { readonly prefix: string } | KeyMutation[]];
    const options = args.at(-1) as RequestOptions;
    if (Array.isArray(target))
      for (const { key, action } of target) this.calls.push({ call: action.kind, namespace, key, options });
    else this.calls.push({ call, namespace, key: typeof target === 'string' ? target : target.prefix, options });
    const proceed = (): unknown => {
      const { failure } = this;
      this.failure = undefined;
      return failure === undefined ? running.call(part, call, args) : Promise.reject(failure);
    };
    return this.gate ? this.gate.then(proceed) : proceed();
  }
}

/** A cluster whose time passes while somebody waits for it. */
class RunningCluster {
  readonly cluster: TestCluster;
  servingNode: string;
  readonly #stretchMs: number;
  #waiting = 0;
  #isTimePassing = false;

  static async start(setup: NodeSetup): Promise<RunningCluster> {
    const { regions = { 'us-east': 1 }, accessRules, httpAddress: http = '127.0.0.1:8001', prepare } = setup;
    const cluster = ShapedCluster.of(regions);
    cluster.simulated.accessRules = accessRules;
    cluster.changeClusterFile((region) => ({
      ...region,
      nodes: region.nodes.map((node) => ({ ...node, http, peer: '127.0.0.1:9001' })),
    }));
    prepare?.(cluster);
    const running = new RunningCluster(cluster, setup.stretchMs ?? STRETCH_MS);
    await running.until(cluster.simulated.members.length > 1 ? cluster.startAll() : running.#startAlone());
    return running;
  }

  private constructor(cluster: TestCluster, stretchMs: number) {
    this.#stretchMs = stretchMs;
    this.cluster = cluster;
    this.servingNode = cluster.simulated.members[0]?.name ?? '';
  }

  get node(): MeridianNode {
    return this.cluster.node(this.servingNode);
  }

  /** A result that the node returns without a promise stays synchronous, because front ends have a shorter path for it. */
  call(part: string, call: string, args: readonly unknown[]): unknown {
    const answering = Reflect.get(this.node.service, part) as Readonly<Record<string, Call>>;
    const response: unknown = Reflect.apply(answering[call] as Call, answering, args);
    return response instanceof Promise ? this.until(response) : response;
  }

  /** Lets time pass until `work` has settled. */
  until<Result>(work: Promise<Result>): Promise<Result> {
    this.#waiting += 1;
    if (!this.#isTimePassing) void this.#passTime();
    return work.finally(() => {
      this.#waiting -= 1;
    });
  }

  /** A node without peers has settled once it has agreed on its layout. Most tests start one, so it does not wait any longer. */
  async #startAlone(): Promise<void> {
    for (const { name } of this.cluster.simulated.members) await this.cluster.start(name);
    await this.node.service.layout.agreed(optionsOf());
  }

  async #passTime(): Promise<void> {
    this.#isTimePassing = true;
    const { time } = this.cluster;
    while (this.#waiting > 0) {
      const untilMs = time.nowMs + this.#stretchMs;
      // Time would otherwise jump to the next event, however late that is.
      const cancel = time.at(this.#stretchMs, () => undefined);
      await time.run(() => this.#waiting === 0 || time.nowMs >= untilMs);
      cancel();
      if (this.#waiting > 0) await nextTurn();
    }
    this.#isTimePassing = false;
  }
}
