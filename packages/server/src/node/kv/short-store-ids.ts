import type { Sequence, StoreId } from '@meridian/core/base/ids';
import type { SessionToken } from '@meridian/core/replication/quorums/session';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<NodeContext, 'clock' | 'hashes' | 'peers' | 'store'>;

/** Tokens of up to this many stores keep their full ids. */
const FULL_IDS_MAX = 16;
/** The prefix of a shortened id. No store name starts with it. */
const SHORT_ID_PREFIX = '~';
/** The length of a shortened id, in base 36 digits (41 bits). Among 1,000 ids, the chance of a collision is 1 in 5 million. */
const DIGITS = 8;
const REFRESH_MS = 1_000;

/**
 * Keeps the session tokens of large clusters short, by replacing store ids with their hashes. An id is shortened only
 * if every peer knows it, as its own store's id or from its claims. So any node that receives the token can decode it.
 */
export class ShortStoreIds {
  readonly #context: Dependencies;
  #shortIdByFullId = new Map<StoreId, StoreId>();
  #fullIdByShortId = new Map<StoreId, StoreId>();
  #refreshedAtMs = Number.NEGATIVE_INFINITY;

  constructor(context: Dependencies) {
    this.#context = context;
  }

  shorten(token: SessionToken): SessionToken {
    if (token.size <= FULL_IDS_MAX) return token;
    if (this.#context.clock.monotonicMs() - this.#refreshedAtMs > REFRESH_MS) this.#refresh();
    return withIdsReplaced(token, this.#shortIdByFullId);
  }

  /**
   * Restores the full ids. An id that this node does not know is left unchanged. That happens only on a
   * new disk, which reads from other stores until it is bootstrapped.
   */
  restore(token: SessionToken): SessionToken {
    const short = [...token.keys()].filter((id) => id.startsWith(SHORT_ID_PREFIX));
    if (short.length === 0) return token;
    const isRecent = this.#context.clock.monotonicMs() - this.#refreshedAtMs <= REFRESH_MS;
    if (!isRecent || !short.every((id) => this.#fullIdByShortId.has(id))) this.#refresh();
    return withIdsReplaced(token, this.#fullIdByShortId);
  }

  #refresh(): void {
    const { clock, hashes, peers, store } = this.#context;
    const allPeers = [...peers.all()];
    // All ids that this node knows. The keys of `store.positions` are the stores from which this store has replicated.
    const ids = new Set([
      store.id,
      ...store.positions.keys(),
      ...allPeers.flatMap((peer) => [peer.storeId ?? store.id, ...peer.claims.keys()]),
    ]);
    const pairs = [...ids].map(
      (id) => [id, (SHORT_ID_PREFIX + hashes.text(id).toString(36).slice(-DIGITS)) as StoreId] as const,
    );
    this.#fullIdByShortId = new Map(pairs.map(([id, short]) => [short, id]));
    this.#shortIdByFullId = new Map(
      pairs.filter(([id]) => allPeers.every((peer) => peer.storeId === id || peer.claims.has(id))),
    );
    this.#refreshedAtMs = clock.monotonicMs();
  }
}

function withIdsReplaced(token: SessionToken, names: ReadonlyMap<StoreId, StoreId>): SessionToken {
  const result = new Map<StoreId, Sequence>();
  for (const [id, sequence] of token) {
    const name = names.get(id) ?? id;
    if (sequence > (result.get(name) ?? 0)) result.set(name, sequence);
  }
  return result;
}
