import type { NodeName } from '@meridian/core/base/ids';
import type { Call, Result } from '@meridian/core/protocol/calls';
import type { LeaseList } from '@meridian/core/protocol/calls/consensus';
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
  readonly numbers: Result<'lease'>;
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
   * it, and `answerId` names the response that the reader has. Returns one of:
   * - A response that the reader does not have yet.
   * - `null`: the lease numbers are still those of `answerId`.
   * - A response without an id: the list is unknown here, so the reader must send it again.
   */
  async onRenew(from: NodeName, { listId, answerId, list }: Call<'renewLeases'>): Promise<Result<'renewLeases'>> {
    if (list && this.#kept.get(from)?.id !== listId)
      this.#kept.set(from, { id: listId, list, response: undefined, usedAtMs: 0 });
    const kept = this.#kept.get(from);
    if (!kept || kept.id !== listId) return { answerId: null, numbers: [] };
    kept.usedAtMs = this.#clock.monotonicMs();
    const numbers = await this.#grant(from, kept.list);
    if (!kept.response || !areListsEqual(kept.response.numbers, numbers))
      kept.response = { id: this.#random.id(RENEWAL_ID_LENGTH), numbers };
    return kept.response.id === answerId ? null : { answerId: kept.response.id, numbers };
  }

  onTick(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [node, { usedAtMs }] of this.#kept) if (nowMs - usedAtMs > LIST_KEPT_MS) this.#kept.delete(node);
  }

  /**
   * Asks the grantor once per scope (the values that a lease covers), and returns each namespace's lease number. `run`
   * is the id of the reader's process, and `view` is its hash of the layout and the store ids.
   */
  async #grant(from: NodeName, { reader, run, view, groups }: LeaseList): Promise<Result<'lease'>> {
    const granting = groups.map(async ({ scope, namespaces }) => {
      const numbers = await this.#grants.onLease(
        from,
        { kind: 'lease', reader, run, view, namespaces },
        scope ?? 'all',
      );
      return namespaces.map((_id, at) => numbers[at] ?? null);
    });
    return (await Promise.all(granting)).flat();
  }
}

export function isSameLeaseList(one: LeaseList, other: LeaseList): boolean {
  return (
    one.reader === other.reader &&
    one.run === other.run &&
    one.view === other.view &&
    areListsEqual(
      one.groups,
      other.groups,
      (a, b) => areListsEqual(a.scope, b.scope) && areListsEqual(a.namespaces, b.namespaces),
    )
  );
}

function areListsEqual<Item>(
  one: readonly Item[] | null,
  other: readonly Item[] | null,
  isSame: (a: Item, b: Item) => boolean = Object.is,
): boolean {
  if (!one || !other) return one === other;
  return one.length === other.length && one.every((item, at) => isSame(item, other[at] as Item));
}
