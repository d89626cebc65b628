/** Seeds above this one have many watchers, and keys that are seldom written, so that no later write hides a missed one. */
export const WATCH_SEEDS = 4_000_000;
