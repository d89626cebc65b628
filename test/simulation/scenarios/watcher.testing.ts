import type { MeridianError } from '@meridian/core/base/errors';
import type { RequestOptions } from '@meridian/server/node/service/request';
import type { Watch, WatchEvent } from '@meridian/server/node/service/watch';
import { optionsOf, type TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import { until } from './staging.testing.ts';

const CLIENT = { checkAhead: () => undefined };

/** A client that follows which keys a namespace has under a prefix. It takes its keys and its cursor from one connection to the next. */
export class Watcher {
  readonly resets: string[] = [];
  /** The codes of the errors with which nodes have ended its watches. */
  readonly failures: string[] = [];
  /** The keys of its `delete` events. */
  readonly deletedKeys: string[] = [];
  moves = 0;
  stalenessMs: number | null = null;
  readonly #cluster: TestCluster;
  readonly #namespace: string;
  readonly #prefix: string;
  readonly #keys = new Set<string>();
  #cursor: string | undefined;
  #watch: Watch | undefined;

  constructor(cluster: TestCluster, namespace = 'default', prefix = '') {
    this.#cluster = cluster;
    this.#namespace = namespace;
    this.#prefix = prefix;
  }

  get keys(): ReadonlySet<string> {
    return new Set(this.#keys);
  }

  has(key: string): boolean {
    return this.#keys.has(key);
  }

  /** Leaves its node for this one, and returns once it has caught up there. */
  connect(node: string, options: Partial<RequestOptions> = {}): Promise<void> {
    return this.#open(node, 'ready', false, options);
  }

  /** Leaves its node for this one, and loses the connection right after the first batch with an event of this type. */
  async connectUntil(node: string, type: WatchEvent['type']): Promise<void> {
    await this.#open(node, type, true);
    this.leave();
  }

  leave(): void {
    this.#watch?.close();
    this.#watch = undefined;
  }

  async #open(
    node: string,
    awaited: WatchEvent['type'],
    isLast: boolean,
    options: Partial<RequestOptions> = {},
  ): Promise<void> {
    this.leave();
    let hasCome = false;
    const send = (events: readonly WatchEvent[], cursor: string | undefined): void => {
      if (hasCome && isLast) return;
      for (const event of events) this.#take(event);
      this.#cursor = cursor ?? this.#cursor;
      hasCome ||= events.some(({ type }) => type === awaited);
    };
    const asked = {
      scope: { text: this.#prefix, isPrefix: true },
      cursor: this.#cursor,
      withValues: false,
      progressMs: 1_000,
    };
    const sink = {
      send,
      reidentify: () => CLIENT,
      hasRoom: () => true,
      onRoom: () => undefined,
      fail: (error: unknown) => void this.failures.push((error as MeridianError).code),
    };
    this.#watch = await this.#cluster.node(node).service.watches.open(this.#namespace, asked, sink, optionsOf(options));
    await until(this.#cluster, `${node} sends ${awaited}`, () => hasCome);
  }

  #take(event: WatchEvent): void {
    if (event.type === 'reset') this.#keys.clear();
    if (event.type === 'reset') this.resets.push(event.reason);
    if (event.type === 'moved') this.moves += 1;
    if ('stalenessMs' in event) this.stalenessMs = event.stalenessMs;
    if (event.type === 'put') this.#keys.add(event.key);
    if (event.type !== 'delete') return;
    this.#keys.delete(event.key);
    this.deletedKeys.push(event.key);
  }
}
