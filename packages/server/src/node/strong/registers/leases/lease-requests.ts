import type { NodeName } from '@meridian/core/base/ids';
import type { Call, Result } from '@meridian/core/protocol/calls';
import type { LeaseList } from '@meridian/core/protocol/calls/consensus';
import type { Random } from '../../../../ports/random.ts';
import type { Peer } from '../../../cluster/peer.ts';
import { LEASE_HOLDER_MS } from '../../../runtime/limits.ts';
import type { NodeContext } from '../../../store/context.ts';
import { isSameLeaseList, type LeaseResponse, RENEWAL_ID_LENGTH } from './lease-lists.ts';

interface SentList {
  readonly id: string;
  readonly list: LeaseList;
  /** The grantor's latest response to this list. Until there is a response, each call carries the full list. */
  lastResponse: LeaseResponse | undefined;
}

/**
 * Requests and renews this store's read leases, which let it serve strong reads locally. It sends a *list* of the
 * wanted leases, one per namespace, to each node that grants them (a *grantor*). A grantor responds with a number that
 * identifies each lease. While nothing changes, a renewal carries only the ids of the list and of the last response,
 * and its result is just `null`, for "unchanged". `LeaseLists` is the grantor's side.
 *
 * Calls are named 'lease' in the logs. They time out after `LEASE_HOLDER_MS`, which is how long a lease lasts from its
 * request, so a later response would be useless.
 */
export class LeaseRequests {
  readonly #context: Pick<NodeContext, 'calls'>;
  readonly #random: Random;
  readonly #sent = new Map<NodeName, SentList>();

  constructor(context: Pick<NodeContext, 'calls'>, random: Random) {
    this.#context = context;
    this.#random = random;
  }

  /** Requests the leases of `list` from a node. Resolves with their numbers in list order, or with an empty array if the call fails. */
  requestLeases({ node }: Peer, list: LeaseList): Promise<Result<'lease'>> {
    return this.#renew(node, list).catch(() => []);
  }

  async #renew(node: NodeName, list: LeaseList): Promise<Result<'lease'>> {
    let sent = this.#sent.get(node);
    if (!sent || !isSameLeaseList(sent.list, list)) {
      sent = { id: this.#random.id(RENEWAL_ID_LENGTH), list, lastResponse: undefined };
      this.#sent.set(node, sent);
    }
    // An "unchanged" result refers to the response that this call names. Another response may arrive while the call is in flight.
    const lastResponse = sent.lastResponse;
    const call: Call<'renewLeases'> = {
      kind: 'renewLeases',
      listId: sent.id,
      answerId: lastResponse?.id ?? null,
      list: lastResponse ? null : list,
    };
    const result = await this.#context.calls.call(node, 'lease', LEASE_HOLDER_MS, call);
    if (!result) return lastResponse?.numbers ?? [];
    const { answerId: id, numbers } = result;
    // An id of `null` means that the grantor does not know the list, so the next call carries it in full.
    sent.lastResponse = id === null ? undefined : { id, numbers };
    return numbers;
  }
}
