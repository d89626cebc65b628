import { MeridianError } from '@meridian/core/base/errors';
import type { Level } from '@meridian/server/node/service/request';
import type { Service } from '@meridian/server/node/service/service';
import { InvariantBroken } from '../../cluster/invariant-broken.ts';
import type { Member } from '../../cluster/member.ts';
import type { SimulatedCluster } from '../../cluster/simulated-cluster.ts';
import type { Trace } from '../../cluster/trace.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';
import { EPOCH_MS } from '../../ports/virtual-time.ts';
import { type FrontEnds, isFailure, type Reply } from './operation.ts';
import { connectToRedis } from './redis-front-end.ts';
import { type Listener, Spy } from './spy.ts';

/** Short, because a client that waits does nothing else with its keys. */
const TIMEOUT_MS = 1_200;
const SILENCE_MS = 2 * TIMEOUT_MS;

/** The reply of a request that may have taken effect, or may do so later. */
export const UNKNOWN = '-OUTCOME_UNKNOWN';

/** Where and how a request is sent. */
export interface Route {
  readonly member: Member;
  readonly namespace: string;
  readonly level: Level;
  readonly session?: string | undefined;
  /** The client waits for as long as the process lives. A late listing would find the keys that it goes on with. */
  readonly hasNoTimeout?: boolean | undefined;
}

/** Takes the requests of all clients to the front ends of the nodes. */
export class Front {
  readonly cluster: SimulatedCluster;
  /** The calls of the service that clients have made, such as `keyValues.get`, and their Redis commands in lower case. */
  readonly made = new Set<string>();
  /** Whether the cluster is healthy, so that no request may fail. */
  mustSucceed = false;
  readonly #random: SeededRandom;
  readonly #trace: Trace;
  readonly #spy = new Spy();
  readonly #prefix: string;
  #count = 0;

  /** `prefix` begins the ids of its requests. Two fronts on one cluster need different ones. */
  constructor(cluster: SimulatedCluster, random: SeededRandom, trace: Trace, prefix = 'c') {
    this.#prefix = prefix;
    this.cluster = cluster;
    this.#random = random;
    this.#trace = trace;
  }

  /** By a correct clock. */
  get nowMs(): number {
    return Math.floor(EPOCH_MS + this.cluster.time.nowMs);
  }

  /** The nodes that would take a request now. */
  get awake(): readonly Member[] {
    return this.cluster.inUse.filter(({ process }) => process && !process.clock.isPaused);
  }

  /** Errors become replies. `listener` hears the request for as long as it runs, even if its client has given up. */
  async send(route: Route, request: (frontEnds: FrontEnds) => Promise<Reply>, listener?: Listener): Promise<Reply> {
    const { member, namespace, level, session } = route;
    const node = member.process?.node;
    if (!node || member.process?.clock.isPaused) return '-DOWN';
    this.#spy.attach(node);
    const options = { requestId: `${this.#prefix}${++this.#count}`, level, session, timeoutMs: TIMEOUT_MS };
    if (listener) {
      listener.requestId = options.requestId;
      this.#spy.listeners.set(options.requestId, listener);
    }
    let connection: FrontEnds['redis'] | undefined;
    const redis: FrontEnds['redis'] = (...commands) => {
      for (const [name = ''] of commands) this.made.add(name.toLowerCase());
      connection ??= connectToRedis(node, this.#random, namespace, options);
      return connection(...commands);
    };
    const pipeline: FrontEnds['redis'] = (...commands) =>
      connectToRedis(node, this.#random, namespace, options, true)(...commands);
    const sleep = (ms: number) => this.cluster.time.sleep(ms);
    const answered = request({ service: this.#noting(node.service), options, redis, pipeline, sleep })
      .catch((error: unknown) => {
        if (!(error instanceof MeridianError) || error.code === 'INTERNAL') throw error;
        return `-${error.code}`;
      })
      .finally(() => this.#spy.listeners.delete(options.requestId));
    const orSilence = () => Promise.race([answered, this.cluster.time.sleep(SILENCE_MS).then(() => undefined)]);
    let reply = await orSilence();
    while (reply === undefined && route.hasNoTimeout && member.process?.node === node) reply = await orSilence();
    if (reply === undefined) reply = UNKNOWN;
    this.#trace.add(`${this.cluster.time.nowMs} ${member.name} ${JSON.stringify(reply)}`);
    if (this.mustSucceed && isFailure(reply))
      throw new InvariantBroken(
        11,
        `${member.name} answers ${JSON.stringify(reply)} for ${namespace} in a healthy cluster`,
      );
    return reply;
  }

  /** The service, which adds each call to `made`. */
  #noting(service: Service): Service {
    const partOf = (name: string, part: object) =>
      new Proxy(part, {
        get: (_part, call) => {
          this.made.add(`${name}.${String(call)}`);
          return Reflect.get(part, call).bind(part);
        },
      });
    return new Proxy(service, { get: (_service, name) => partOf(String(name), Reflect.get(service, name)) });
  }
}
