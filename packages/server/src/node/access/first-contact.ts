import { NO_SEQUENCE } from '@meridian/core/base/ids';
import { pollUntil, sleep } from '../runtime/timing.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<
  NodeContext,
  'catalog' | 'clock' | 'lifecycle' | 'links' | 'peers' | 'placement' | 'rejections' | 'self' | 'store'
>;

/** Enough to dial every peer once, and for a quorum read. A longer wait would stop a region that is isolated. */
const FIRST_CONTACT_MS_MAX = 4_000;
const READ_MS_MAX = 1_000;
const READ_AGAIN_MS = 50;

/**
 * While a node was down, the cluster may have removed it, revoked a token, or narrowed a role. This resolves once a
 * started node has learned of that, or cannot. `readTokens` reads the tokens and roles from a quorum. Never rejects.
 */
export async function untilFirstContact(
  context: Dependencies,
  readTokens: (timeoutMs: number) => Promise<unknown>,
): Promise<void> {
  const { catalog, clock, lifecycle, links, peers, placement, rejections, self, store } = context;
  if (store.sequence === NO_SEQUENCE || peers.otherStores().length === 0) return;
  const endMs = clock.monotonicMs() + FIRST_CONTACT_MS_MAX;
  const isPointless = (): boolean => lifecycle.isStopping || placement.node(self.node) === undefined;
  // A peer that connects without a hello is about to say that this node has left.
  const hasHeardAll = (): boolean =>
    !links.isAwaitingPeers && [...peers.all()].every(({ isUp, storeId }) => !isUp || storeId !== undefined);
  await pollUntil(clock, FIRST_CONTACT_MS_MAX, () => isPointless() || rejections.isAdmitted || hasHeardAll());
  if (catalog.access.tokens.length + catalog.access.roles.length === 0) return;
  while (peers.hasAnyHello && !isPointless() && clock.monotonicMs() < endMs) {
    try {
      await readTokens(Math.min(READ_MS_MAX, endMs - clock.monotonicMs()));
      return;
    } catch {
      await sleep(clock, READ_AGAIN_MS);
    }
  }
}
