/**
 * Version of the protocol between nodes. Two nodes use the newest version that both support. `messages.test.ts` hashes the shapes
 * of all messages, and fails when they change without a new version.
 *
 * 1. First version.
 * 2. Registers (REGISTER, CHANGE, CONSULT, CHOSEN). The result of WRITE has the number of rounds.
 * 3. Nodes that share a store (UNFOLLOW, COMMITTED).
 * 4. One REGISTER call has questions about many registers, as bytes.
 * 5. Transactions of a shared store have names (COMMITTED). The value of a register names the writer of each request.
 * 6. Nodes that share a store ask each other for the latest transaction (LATEST).
 * 7. A context can name a write of the client (WRITE and its result). PING has a fingerprint of the namespaces.
 * 8. The results of WRITE and CHANGE say what a session has seen if the write was refused. PING says whether the store answers.
 * 9. CHOSEN is sent by the proposer.
 * 10. Messages can end with extra fields, and messages of unknown kinds are skipped. Stores ask each other what they have removed
 *     (ABSENT), and are compared by digests (DIGESTS).
 * 11. Embedded stores keep their rows in LevelDB. Nodes have each other copy their stores (BACKUP). Keys can be listed in reverse
 *     (SCAN_BACK) and changed in place (`EXTRA.edit`), and records can have the subtotals of counters, and packed values. Stores
 *     grant each other leases (LEASE, END_LEASE).
 * 12. Records can have changes in place (record format 3). Edits can create a key, count in fields, and change hashes and sets.
 *     Reads and forwarded writes can share a call (READ_MANY, WRITE_MANY). Nodes read each other's changes for watchers (WATCH).
 *     Registers can have the traces of transactions (TRANSACT, INSPECT, TIDY, DECIDED).
 *     Nodes pass on the messages of channels (PUBLISHED, SUBSCRIBERS).
 * 13. Values and changes note the life of the key that they belong to, and a value keeps the context of its write.
 */
export const PROTOCOL_VERSION = 13;

/** The oldest supported version: the one of the first release. */
export const PROTOCOL_VERSION_MIN = 9;

/** The first protocol version whose nodes can read tokens and roles in the catalog (the definitions that all nodes agree on). */
export const ACCESS_DEFINITION_SINCE = 10;

/** The first protocol version whose nodes agree on the cluster's layout by consensus. */
export const LAYOUT_DEFINITION_SINCE = 10;

/** The first version whose nodes keep to the quotas of namespaces. */
export const QUOTAS_SINCE = 10;

/** The first protocol version whose nodes garbage-collect deleted records, and can infer a deletion from a record that a peer lacks. */
export const REMOVAL_SINCE = 10;

/** The first version whose nodes compare stores by digests. */
export const DIGESTS_SINCE = 10;

/** The first version in which messages can end with extra fields, and receivers skip messages of unknown kinds. */
export const EXTRA_FIELDS_SINCE = 10;

/** The first version whose programs can read embedded stores in LevelDB. */
export const LEVELDB_SINCE = 11;

/** The first version whose nodes can be asked for backups. */
export const BACKUPS_SINCE = 11;

/** The first version whose nodes can be asked for the last rows of a range. */
export const SCAN_BACK_SINCE = 11;

/** The first version whose transport can send several messages together in a compressed block. */
export const BLOCKS_SINCE = 11;

/** The first version whose nodes can edit a key in place (increment, touch, merge), and can read the rows that edits write. */
export const EDITS_SINCE = 11;

/** The first protocol version in which a strong write waits for the stores that hold read leases. */
export const LEASES_SINCE = 11;

/** The first version whose nodes can read packed values. */
export const PACKING_SINCE = 11;

/** The first version whose nodes can read records with changes in place, and the edits that write them. */
export const MERGING_SINCE = 12;

/** The first version whose nodes take several reads or writes in one call. */
export const SHARED_CALLS_SINCE = 12;

/** The first version whose nodes serve watchers, and keep what these need to know of removed records. */
export const WATCH_SINCE = 12;

/** The first version whose nodes can read the traces of transactions in registers, and respect them. */
export const TRANSACTIONS_SINCE = 12;

/** The first version whose nodes pass on the messages of channels. */
export const CHANNELS_SINCE = 12;

/** The first version whose nodes can read records that note the lives of a key, and the contexts of their values. */
export const LIVES_SINCE = 13;
