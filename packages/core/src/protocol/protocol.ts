/**
 * Version of the protocol between nodes. Two nodes use the newest version that both support. `messages.test.ts` hashes the shapes
 * of all messages, and fails when they change without a new version.
 *
 * 13. Release 0.5.0. Messages can end with extra fields, and receivers skip messages of unknown kinds.
 * 14. Release 0.6.0. Stores that require it refuse 0.5.0, whose use of LevelDB can lose writes.
 * 15. Release 0.7.0. Stores that require it refuse 0.6.0.
 */
export const PROTOCOL_VERSION = 15;

/** The oldest version that nodes speak: that of release 0.5.0. Its features are always on. */
export const PROTOCOL_VERSION_MIN = 13;

/** Reads list `overruled`. Clients may send an answer back to any node, and an older one refuses a member that it does not know. */
export const OVERRULED_SINCE = 14;

/** The first version whose followers keep the last records of a stream as bases, and fetch records as deltas on their own. */
export const STREAM_BASES_SINCE = 14;

/** The first version whose nodes test the ways between them with echoes. Two nodes do so as soon as both can. */
export const TRIALS_SINCE = 14;

/** The first version whose nodes keep the snapshots of LevelDB away from its compactions. */
export const SOUND_STORES_SINCE = 14;

/** The first version whose replicas say what they have promised when they agree to a removal. No tombstone of a register goes without that. */
export const REPORTED_PROMISES_SINCE = 14;

/** From this version on, pings say how well their sender delivers. */
export const GRADES_SINCE = 14;

/** From this version on, a write can be refused because fields have changed since its read. */
export const CHECKED_MERGES_SINCE = 14;

/** From this version on, a key takes any number of writes with idempotency keys. */
export const OVERFLOW_SINCE = 14;

/** From this version on, one write can bring several concurrent values. */
export const SIBLING_WRITES_SINCE = 14;

/** From this version on, nodes keep and heed `Namespace.atomicOnly`. */
export const ATOMIC_ONLY_SINCE = 14;

/** In a cluster that this version or a later one has made, the namespace `default` has three copies and heeds hash tags. */
export const NEW_DEFAULTS_SINCE = 14;
