import type { NodeName } from '@meridian/core/base/ids';
import {
  LEASE,
  type LeaseList,
  type LeaseResult,
  type RenewLeasesCall,
  type RenewLeasesResult,
} from '@meridian/core/protocol/calls';
import type { Clock } from '../../../../ports/clock.ts';
import type { Random } from '../../../../ports/random.ts';
import type { Grantor } from './grantor.ts';

/**
 * The length of the id of a list of leases, or of a response to one (see `LeaseLists`). Its 60 random bits suffice,
 * because an id is only compared with the latest id between the same two nodes.
 */
export const RENEWAL_ID_LENGTH = 12;
/** How long an unused list is kept. After a short outage, its sender's first call then gets leases immediately. */
const LIST_KEPT_MS = 60_000;

export interface LeaseResponse {
  readonly id: string;
  /** For each namespace of the list, the number that identifies its lease, or `null` if the lease was denied. */
  readonly numbers: LeaseResult;
}

interface ReceivedList {
  readonly id: string;
  readonly list: LeaseList;
  /** The last response to this list. */
  response: LeaseResponse | undefined;
  usedAtMs: number;
}

/**
 * A read lease lets a store (the *reader*) serve strong reads locally. A reader regularly renews its leases, one per
 * namespace, with each store that grants them (a *grantor*).
 * This is the grantor's side of those renewals: the list of leases that each node last requested, and the last
 * response to it. A renewal refers to both by their ids. This only shortens the messages: the
 * `Grantor` still decides on each lease of the list, at each renewal.
 * Invariant: an id identifies one list, or one response, and is never reused, even after a restart.
 */
export class LeaseLists {
  readonly #clock: Clock;
  readonly #grants: Pick<Grantor, 'onLease'>;
  readonly #random: Random;
  readonly #kept = new Map<NodeName, ReceivedList>();

  constructor(clock: Clock, grants: Pick<Grantor, 'onLease'>, random: Random) {
    this.#clock = clock;
    this.#grants = grants;
    this.#random = random;
  }

  /**
   * Renews the leases of the list `listId`. The call carries the `list` itself only until the reader has a response to
   * it, and `responseId` names the response that the reader has. Returns one of:
   * - `[id, numbers]`: a response that the reader does not have yet.
   * - `null`: the lease numbers are still those of `responseId`.
   * - `[null, []]`: the list is unknown here, so the reader must send it again.
   */
  async onRenew(from: NodeName, [, listId, responseId, list]: RenewLeasesCall): Promise<RenewLeasesResult> {
    if (list && this.#kept.get(from)?.id !== listId)
      this.#kept.set(from, { id: listId, list, response: undefined, usedAtMs: 0 });
    const kept = this.#kept.get(from);
    if (!kept || kept.id !== listId) return [null, []];
    kept.usedAtMs = this.#clock.monotonicMs();
    const numbers = await this.#grant(from, kept.list);
    if (!kept.response || !areNestedListsEqual(kept.response.numbers, numbers))
      kept.response = { id: this.#random.id(RENEWAL_ID_LENGTH), numbers };
    return kept.response.id === responseId ? null : [kept.response.id, numbers];
  }

  onTick(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [node, { usedAtMs }] of this.#kept) if (nowMs - usedAtMs > LIST_KEPT_MS) this.#kept.delete(node);
  }

  /**
   * Asks the grantor once per scope (the values that a lease covers), and returns each namespace's lease number. `run`
   * is the id of the reader's process, and `view` is its hash of the layout and the store ids.
   */
  async #grant(from: NodeName, [reader, run, view, groups]: LeaseList): Promise<LeaseResult> {
    const granting = groups.map(async ([scope, namespaces]) => {
      const numbers = await this.#grants.onLease(from, [LEASE, reader, run, view, namespaces], scope ?? 'all');
      return namespaces.map((_id, at) => numbers[at] ?? null);
    });
    return (await Promise.all(granting)).flat();
  }
}

type Nested = string | null | readonly Nested[];

export function areNestedListsEqual(one: Nested, other: Nested | undefined): boolean {
  if (one === other) return true;
  if (!Array.isArray(one) || !Array.isArray(other) || one.length !== other.length) return false;
  return one.every((item, at) => areNestedListsEqual(item, other[at]));
}
