/**
 * Version of the protocol between nodes. Two nodes use the newest version that both support. `messages.test.ts` hashes the shapes
 * of all messages, and fails when they change without a new version.
 *
 * 12. Release 0.4.0. Messages can end with extra fields, and receivers skip messages of unknown kinds.
 * 13. Values and changes note the life of the key that they belong to, and a value keeps the context of its write.
 */
export const PROTOCOL_VERSION = 13;

/** The oldest version that nodes speak: that of release 0.4.0. Its features are always on. */
export const PROTOCOL_VERSION_MIN = 12;

/** The first version whose nodes can read records that note the lives of a key, and the contexts of their values. */
export const LIVES_SINCE = 13;
