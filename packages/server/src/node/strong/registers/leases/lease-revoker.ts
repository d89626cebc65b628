import { MeridianError } from '@meridian/core/base/errors';
import { namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import type { BlockingLease } from '@meridian/core/consensus/paxos/readers';
import type { Call } from '@meridian/core/protocol/calls';
import { LEASE_GRANTOR_MS } from '../../../runtime/limits.ts';
import type { NodeContext } from '../../../store/context.ts';
import type { Grantor } from './grantor.ts';

type Dependencies = Pick<NodeContext, 'calls' | 'peers' | 'self'>;

/**
 * How many calls to end the same read lease may be in flight. Without this bound, thousands of blocked writes would each call the store
 * that granted the lease, and would use up the limit on pending calls to that healthy peer.
 */
const CALLS_MAX = 64;

/** The calls to end one lease. */
interface CallsForLease {
  /** How many are in flight. */
  running: number;
  /**
   * Writes that find `CALLS_MAX` calls in flight wait for this promise. When any call returns, one new call is sent for
   * all of them. A write cannot use a call that is already in flight: a call sent before the write's value was accepted
   * could end an earlier lease than the one that blocks the write.
   */
  next: PromiseWithResolvers<boolean> | undefined;
}

/**
 * Lets a proposer proceed although the holder of a read lease does not respond. The proposer asks the store that
 * granted the lease (the *grantor*) to stop renewing it, and waits until the lease has expired.
 */
export class LeaseRevoker {
  readonly #context: Dependencies;
  readonly #grants: Grantor;
  /** Keyed by lease: its grantor, its holder (`reader`) and its namespace. */
  readonly #calls = new Map<string, CallsForLease>();

  constructor(context: Dependencies, grants: Grantor) {
    this.#context = context;
    this.#grants = grants;
  }

  /**
   * Asks the grantor to end the lease. Resolves with `true` once the grantor confirms that it has expired, and with `false` if the call
   * fails.
   */
  async end(key: RecordKey, lease: BlockingLease, requestId: string): Promise<boolean> {
    const name = `${lease.grantor.id} ${lease.reader} ${namespaceIdOf(key)}`;
    const calls = this.#calls.get(name) ?? { running: 0, next: undefined };
    this.#calls.set(name, calls);
    if (calls.running >= CALLS_MAX) {
      calls.next ??= Promise.withResolvers();
      return calls.next.promise;
    }
    calls.running += 1;
    const hasExpired = await this.#callGrantor(key, lease, requestId);
    calls.running -= 1;
    const { next } = calls;
    calls.next = undefined;
    next?.resolve(this.end(key, lease, requestId));
    if (calls.running === 0) this.#calls.delete(name);
    return hasExpired;
  }

  /**
   * The grantor responds with its store id once the lease has expired. An id other than `grantor.id` confirms
   * nothing, because it may come from a replacement disk, which does not know of the lease.
   */
  async #callGrantor(key: RecordKey, { grantor, reader }: BlockingLease, requestId: string): Promise<boolean> {
    const { self, peers, calls } = this.#context;
    const call: Call<'endLease'> = { kind: 'endLease', reader, namespace: namespaceIdOf(key) };
    try {
      if (grantor.name === self.store) return (await this.#grants.onEndLease(call)) === grantor.id;
    } catch (error) {
      // A shared store keeps its leases in the database, so this local call can fail like a remote one.
      if (error instanceof MeridianError) return false;
      throw error;
    }
    const node = peers.bestNodeOfStore(grantor.name)?.node;
    // The grantor may first wait for a whole lease duration (`LEASE_GRANTOR_MS`), so the timeout is twice that.
    const response = node && calls.call(node, requestId, 2 * LEASE_GRANTOR_MS, call).catch(() => undefined);
    return (await response) === grantor.id;
  }
}
