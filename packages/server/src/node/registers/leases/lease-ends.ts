import type { OpenLease } from '@meridian/core/coordination/paxos/readers';
import { namespaceIdOf, type RecordKey } from '@meridian/core/ids';
import { END_LEASE, type EndLeaseCall, endLeaseResult } from '@meridian/core/wire/calls';
import type { NodeContext } from '../../context.ts';
import { LEASE_KEPT_MS } from '../../limits.ts';
import type { Grantor } from './grantor.ts';

/** How many calls about one lease may wait. Thousands of writes would otherwise use up the calls to a healthy peer. */
const CALLS_MAX = 64;

interface Calls {
  running: number;
  /** Operations beyond `CALLS_MAX` share the next call. They cannot share one that runs: it must be sent after their acceptance. */
  next: PromiseWithResolvers<boolean> | undefined;
}

/** This node as a proposer: asks grantors to let leases run out. */
export class LeaseEnds {
  readonly #context: NodeContext;
  readonly #grants: Grantor;
  readonly #calls = new Map<string, Calls>();

  constructor(context: NodeContext, grants: Grantor) {
    this.#context = context;
    this.#grants = grants;
  }

  /** Resolves with whether the grantor has said that the lease is over. Does not throw. */
  async end(key: RecordKey, lease: OpenLease, requestId: string): Promise<boolean> {
    const name = `${lease.grantor.id} ${lease.reader} ${namespaceIdOf(key)}`;
    const calls = this.#calls.get(name) ?? { running: 0, next: undefined };
    this.#calls.set(name, calls);
    if (calls.running >= CALLS_MAX) {
      calls.next ??= Promise.withResolvers();
      return calls.next.promise;
    }
    calls.running += 1;
    const isOver = await this.#ask(key, lease, requestId);
    calls.running -= 1;
    const { next } = calls;
    calls.next = undefined;
    next?.resolve(this.end(key, lease, requestId));
    if (calls.running === 0) this.#calls.delete(name);
    return isOver;
  }

  async #ask(key: RecordKey, { grantor, reader }: OpenLease, requestId: string): Promise<boolean> {
    const { self, peers, calls } = this.#context;
    const call: EndLeaseCall = [END_LEASE, reader, namespaceIdOf(key)];
    if (grantor.name === self.store) return (await this.#grants.onEnd(call)) === grantor.id;
    const node = peers.ofStore(grantor.name)?.node;
    const answer = node && calls.call(node, requestId, 2 * LEASE_KEPT_MS, call, endLeaseResult).catch(() => undefined);
    return (await answer) === grantor.id;
  }
}
