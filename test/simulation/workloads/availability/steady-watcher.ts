import { MeridianError } from '@meridian/core/base/errors';
import type { RegionName } from '@meridian/core/base/ids';
import type { WatchEvent, WatchSink } from '@meridian/server/node/service/watch';
import type { SimulatedCluster } from '../../cluster/simulated-cluster.ts';
import { ALL_KEYS } from '../watch/watchers.ts';
import type { Balancer } from './balancer.ts';

const OPTIONS = { requestId: 'watch', level: 'eventual', timeoutMs: 2_000 } as const;
const CLIENT = { checkAhead: () => undefined };
const LOOK_MS = 100;

/** Watches which keys a namespace has. It stays at its node until that fails, and then resumes at another. */
export class SteadyWatcher {
  readonly keys = new Set<string>();
  /** The reasons, without that of the first reset. */
  readonly resets: string[] = [];
  moves = 0;
  readonly namespace: string;
  readonly region: RegionName;
  #cursor: string | undefined;

  constructor(namespace: string, region: RegionName) {
    this.namespace = namespace;
    this.region = region;
  }

  async run({ time }: SimulatedCluster, balancer: Balancer, isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      const member = balancer.nodeFor(this.region);
      const process = member.process!;
      const failures: unknown[] = [];
      const fail = (error: unknown): undefined => void failures.push(error);
      const sink: WatchSink = {
        send: (events, cursor) => this.#take(events, cursor),
        reidentify: () => CLIENT,
        hasRoom: () => true,
        onRoom: (then) => then(),
        fail,
      };
      const asked = { scope: ALL_KEYS, cursor: this.#cursor, withValues: false, progressMs: 1_000 };
      const watch = await process.node.service.watches.open(this.namespace, asked, sink, OPTIONS).catch(fail);
      do await time.sleep(LOOK_MS);
      while (failures.length === 0 && member.process === process && !isOver());
      if (member.process === process) watch?.close();
      for (const error of failures) if (!(error instanceof MeridianError)) throw error;
    }
  }

  #take(events: readonly WatchEvent[], cursor: string | undefined): void {
    for (const event of events) {
      if (event.type === 'put') this.keys.add(event.key);
      if (event.type === 'moved') this.moves += 1;
      if (event.type === 'reset' && event.reason !== 'start') this.resets.push(event.reason);
    }
    this.#cursor = cursor ?? this.#cursor;
  }
}
