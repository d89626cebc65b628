import type { MeridianNode } from '@meridian/server/node/node';
import type { KeyReadResult, KeyWriteResult, ListResult } from '@meridian/server/node/service/key-values';
import { unwrapOutcome } from '@meridian/server/node/service/outcome';
import type { RequestOptions } from '@meridian/server/node/service/request';
import type { SeveralKeysService } from '@meridian/server/node/service/several-keys';

/** How much of a key a result shows: all its values, only the first, or only when they end. */
export type Extent = 'all' | 'winner' | 'ends' | 'end of winner';

/** Hears what the service returns within one request. A Redis reply does not say which writes it has seen, and these results do. */
export interface Listener {
  /** Set when the request is sent. */
  requestId?: string;
  onRead(key: string, response: KeyReadResult, extent: Extent, startedAtMs: number): void;
  onListed(response: ListResult, extent: Extent, startedAtMs: number): void;
  /** An `update` has decided on the last read, and will return `result` if its write succeeds. */
  onUpdateDecided(result: unknown): void;
  /** The reads of an update of several keys are over, so its commands do not run as a pipeline. */
  onOneStep(): void;
  onPut(key: string, response: KeyWriteResult): void;
}

/**
 * Listens to the service of each node, and changes nothing in what it does. It also hears the calls that the service makes to itself, such
 * as the listing that decides what `deletePage` deletes.
 */
export class Spy {
  /** By the id of their request. */
  readonly listeners = new Map<string, Listener>();
  readonly #nodes = new WeakSet<MeridianNode>();

  attach(node: MeridianNode): void {
    if (this.#nodes.has(node)) return;
    this.#nodes.add(node);
    const { keyValues, listing, severalKeys } = node.unguardedService;
    const [get, put, update] = [
      keyValues.get.bind(keyValues),
      keyValues.put.bind(keyValues),
      keyValues.update.bind(keyValues),
    ];
    const list = listing.list.bind(listing);
    const listener = ({ requestId }: RequestOptions) => this.listeners.get(requestId);
    keyValues.get = (namespace, key, options) => {
      const startedAtMs = node.clusterClock.wallMs();
      const heard = (response: KeyReadResult): KeyReadResult => {
        listener(options)?.onRead(key, response, options.acceptsFields ? 'winner' : 'all', startedAtMs);
        return response;
      };
      const response = get(namespace, key, options);
      return response instanceof Promise ? response.then(heard) : heard(response);
    };
    keyValues.put = async (namespace, key, value, context, options) => {
      const response = await put(namespace, key, value, context, options);
      listener(options)?.onPut(key, response);
      return response;
    };
    keyValues.update = (namespace, key, updater, options) => {
      const startedAtMs = node.clusterClock.wallMs();
      const decide: typeof updater.decide = async (found, settings) => {
        listener(options)?.onRead(key, found, 'winner', startedAtMs);
        const updated = await updater.decide(found, settings);
        listener(options)?.onUpdateDecided(updated.result);
        return updated;
      };
      return update(namespace, key, { ...updater, decide }, options);
    };
    listenToSteps(severalKeys, listener, () => node.clusterClock.wallMs());
    listing.list = async (namespace, range, options) => {
      const startedAtMs = node.clusterClock.wallMs();
      const response = await list(namespace, range, options);
      listener(options)?.onListed(
        response,
        range.withConflicts === false ? 'end of winner' : range.withBodies === false ? 'ends' : 'all',
        startedAtMs,
      );
      return response;
    };
  }
}

function listenToSteps(
  steps: SeveralKeysService,
  listener: (options: RequestOptions) => Listener | undefined,
  nowMs: () => number,
): void {
  const [get, commit, update] = [steps.get.bind(steps), steps.commit.bind(steps), steps.update.bind(steps)];
  steps.get = async (namespace, keys, options) => {
    const startedAtMs = nowMs();
    const responses = await get(namespace, keys, options);
    for (const [at, response] of responses.entries())
      listener(options)?.onRead(keys[at] as string, response, options.acceptsFields ? 'winner' : 'all', startedAtMs);
    return responses;
  };
  steps.commit = async (namespace, operations, options) => {
    const startedAtMs = nowMs();
    const outcomes = await commit(namespace, operations, options);
    for (const [at, { key, action }] of operations.entries())
      if (action === 'get')
        listener(options)?.onRead(
          key,
          unwrapOutcome(outcomes[at]),
          options.acceptsFields ? 'winner' : 'all',
          startedAtMs,
        );
    return outcomes;
  };
  steps.update = (namespace, keys, updater, options) => {
    const startedAtMs = nowMs();
    const decide: typeof updater.decide = async (found, settings) => {
      for (const [at, response] of found.entries())
        listener(options)?.onRead(keys.read[at] as string, response, 'winner', startedAtMs);
      if (keys.read.length !== 1 || keys.replaced?.length) listener(options)?.onOneStep();
      const updated = await updater.decide(found, settings);
      listener(options)?.onUpdateDecided(updated.result);
      return updated;
    };
    return update(namespace, keys, { decide }, options);
  };
}
