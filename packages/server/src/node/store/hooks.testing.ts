import type { LocalStoreHooks } from './local-store.ts';

/** For a local store that is tested without a node around it. */
export const HOOKS_OF_LONE_STORE: LocalStoreHooks = {
  monotonicMs: () => 0,
  mayVote: () => true,
  isInRegion: () => false,
  isBootstrapCopying: () => false,
  isIncomplete: () => false,
  deltasFromBytes: Number.POSITIVE_INFINITY,
  onConflicts: () => undefined,
  readyToMerge: () => undefined,
  addChosen: (_key, state) => state,
  onOwnWriteMissing: () => undefined,
  onCorrupt: () => undefined,
  onGrowth: () => undefined,
  onBrokenInvariant: () => undefined,
  pause: async () => undefined,
};
