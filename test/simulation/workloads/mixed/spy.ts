import type { MeridianNode } from '@meridian/server/node/node';
import type { ListAnswer, ReadAnswer, WriteAnswer } from '@meridian/server/node/service/key-values';
import { resultOf } from '@meridian/server/node/service/outcome';
import type { RequestOptions } from '@meridian/server/node/service/request';
import type { SeveralKeysService } from '@meridian/server/node/service/several-keys';

/** How much of a key an answer shows: all its values, only the first, or only when they end. */
export type Extent = 'all' | 'winner' | 'ends' | 'end of winner';

/** Hears what the service answers within one request. A Redis reply does not say which writes it has seen, and these answers do. */
export interface Listener {
  /** Set when the request is sent. */
  requestId?: string;
  onRead(key: string, answer: ReadAnswer, extent: Extent, startedAtMs: number): void;
  onListed(answer: ListAnswer, extent: Extent, startedAtMs: number): void;
  /** An `update` has decided on the last read, and will return `result` if its write succeeds. */
  onUpdateDecided(result: unknown): void;
  /** The reads of an update of several keys are over, so its commands do not run as a pipeline. */
  onOneStep(): void;
  onPut(key: string, answer: WriteAnswer): void;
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
      const heard = (answer: ReadAnswer): ReadAnswer => {
        listener(options)?.onRead(key, answer, options.takesFields ? 'winner' : 'all', startedAtMs);
        return answer;
      };
      const answer = get(namespace, key, options);
      return answer instanceof Promise ? answer.then(heard) : heard(answer);
    };
    keyValues.put = async (namespace, key, value, context, options) => {
      const answer = await put(namespace, key, value, context, options);
      listener(options)?.onPut(key, answer);
      return answer;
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
      const answer = await list(namespace, range, options);
      listener(options)?.onListed(
        answer,
        range.withConflicts === false ? 'end of winner' : range.withBodies === false ? 'ends' : 'all',
        startedAtMs,
      );
      return answer;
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
    const answers = await get(namespace, keys, options);
    for (const [at, answer] of answers.entries())
      listener(options)?.onRead(keys[at] as string, answer, options.takesFields ? 'winner' : 'all', startedAtMs);
    return answers;
  };
  steps.commit = async (namespace, operations, options) => {
    const startedAtMs = nowMs();
    const outcomes = await commit(namespace, operations, options);
    for (const [at, { key, action }] of operations.entries())
      if (action === 'get')
        listener(options)?.onRead(key, resultOf(outcomes[at]), options.takesFields ? 'winner' : 'all', startedAtMs);
    return outcomes;
  };
  steps.update = (namespace, keys, updater, options) => {
    const startedAtMs = nowMs();
    const decide: typeof updater.decide = async (found, settings) => {
      for (const [at, answer] of found.entries())
        listener(options)?.onRead(keys.read[at] as string, answer, 'winner', startedAtMs);
      if (keys.read.length !== 1 || keys.replaced?.length) listener(options)?.onOneStep();
      const updated = await updater.decide(found, settings);
      listener(options)?.onUpdateDecided(updated.result);
      return updated;
    };
    return update(namespace, keys, { decide }, options);
  };
}
