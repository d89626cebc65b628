// The limits on the parts of a request that nodes pass on to each other. A front end checks them, and the peer protocol
// declares its fields with them, so that every node can forward what it has accepted. Raising one changes the protocol.
// The limits of transactions and of amounts are next to their code, and are used in the same way.

/** In UTF-8. Also limits a prefix, and the bounds of a listing. */
export const KEY_BYTES_MAX = 1024;
export const CONTENT_TYPE_LENGTH_MAX = 200;
/** The id under which a request appears in the logs of all nodes. */
export const LOGGED_REQUEST_ID_LENGTH_MAX = 128;
/** The versions that the condition of one write may name, as ETags in `If-Match`. */
export const CONDITION_VERSIONS_MAX = 64;
export const RESERVATION_NAME_LENGTH_MAX = 64;
/** The string that removes a field in a merge. */
export const REMOVE_WITH_LENGTH_MAX = 32;
/** The stores in a version vector, and so in a context or a session token. More than a cluster will ever have had. */
export const VECTOR_ENTRIES_MAX = 4096;
/** Limits the keys of one step in an eventual namespace, because the store processes all of them without yielding to other work. */
export const STEP_KEYS_MAX = 5_000;

/** A channel's name, or a pattern. */
export const CHANNEL_NAME_BYTES_MAX = 1024;
/** The channels that one node counts or lists per request. They are sent in one message. */
export const CHANNELS_COUNTED_MAX = 10_000;

export const BACKUP_TARGET_LENGTH_MAX = 2048;
export const BACKUP_PUBLIC_KEY_LENGTH_MAX = 4096;

/** A node's address: a host name of at most 253 characters, and a port. */
export const ADDRESS_LENGTH_MAX = 260;
/** A change of the emulated links between regions, as JSON. */
export const LINK_CHANGE_LENGTH_MAX = 100_000;

/**
 * An export or a prefix deletion may miss keys if its replicas lag by more than this. A store that can reach all other
 * replicas reports a staleness of up to about 3 seconds.
 */
export const COMPLETE_LISTING_STALENESS_MS_MAX = 5_000;
