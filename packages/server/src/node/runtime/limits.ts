/** Limits of a node, with their units and reasons. */

/**
 * How often a node sends each peer a ping with its replication progress. The interval is short, because a delay of
 * two intervals is already noticeable to a user.
 */
export const PING_MS = 500;
/** A peer that was silent for this long counts as disconnected: four pings, well above the longest round trip between regions. */
export const PEER_TIMEOUT_MS = 2_000;
/**
 * After a peer was silent for this long, this node assumes that its own catalog may be stale. A peer stops sending
 * changed namespace definitions to a node from which it has received nothing for `PEER_TIMEOUT_MS`. This limit is
 * shorter, because the peer may detect the broken link first, by up to a ping interval and a long round trip.
 */
export const CATALOG_STALE_AFTER_MS = 1_000;
/**
 * If a peer sends messages but responds to none for this long plus a round trip, the link is treated as broken in one
 * direction. The time spans ten pings, so that a lossy link is rarely mistaken for a broken one: if a third of all messages
 * is lost in each direction, ten pings in a row get no response only a few times in a thousand.
 */
export const ONE_WAY_LINK_TIMEOUT_MS = 5_000;
/**
 * The longest delay between Paxos choosing a register's value and replication sending it. Replication sends the value
 * only after its row is flagged as chosen. The proposer writes that flag after five seconds. If the proposer dies,
 * its proposal is completed in less than eight seconds.
 */
export const CHOSEN_VALUE_DELAY_MS_MAX = 8_000;
/**
 * How long a restarted store delays its first write, to learn whether a peer has seen writes of this
 * store that are missing from its disk.
 */
export const STARTUP_HELLO_WAIT_MS = 1_000;
/**
 * How long a store whose disk may have been rolled back to a snapshot waits for a hello (a peer's first message) from
 * all other stores. If any store does not respond, this store takes a new id.
 */
export const ROLLBACK_HELLO_WAIT_MS = 3_000;

/** The batch and window sizes of a replication stream. The simulator uses small ones, so that a few keys fill many batches. */
export interface StreamLimits {
  /** The maximum rows and bytes of one batch. Merging a batch must not block the event loop for more than a few milliseconds. */
  readonly batchRowsMax: number;
  readonly batchBytesMax: number;
  /**
   * The *window*: how many bytes may have been sent to one receiver without being on its disk yet. It is at least
   * `windowBytes`. On a fast link it grows to twice the bandwidth-delay product, up to `windowBytesMax`.
   */
  readonly windowBytes: number;
  readonly windowBytesMax: number;
}

export const STREAM_LIMITS: StreamLimits = {
  batchRowsMax: 256,
  batchBytesMax: 512 * 1024,
  windowBytes: 4 * 1024 * 1024,
  windowBytesMax: 32 * 1024 * 1024,
};

/** Limits for reservations on hot keys of strong namespaces. */
export const RESERVATION_LIMITS = {
  /** The time that a client initially gets between its read and its write. For a slow client it grows up to `msMax`. */
  firstMs: 1_000,
  msMax: 10_000,
  /**
   * The maximum length of a node's queue for reservations, and of the queue of clients that wait to create one key (to
   * take it as a lock). Further requests are served in no particular order.
   */
  waitingMax: 2_000,
};

/** How messages between regions are sent. The simulator lowers the sizes, so that small values take the paths of large ones. */
export interface LinkLimits {
  /**
   * Calls and responses up to this size use the urgent lane (a high-priority connection). At 1 Mbit/s, one such message
   * delays the others for 30 ms.
   */
  readonly urgentBytesMax: number;
  /** From this size on, a row or value is omitted or sent as a delta if the receiver should have a similar one. */
  readonly deltaBytesMin: number;
  /** The cap on bulk traffic from this node to each node of another region, if the operator has set one. */
  readonly bulkBytesPerSecondMax?: number;
}

/** A value of this size can take longer to send than a round trip does. */
export const LARGE_BYTES = 64 * 1024;

export const LINK_LIMITS: LinkLimits = {
  urgentBytesMax: 4 * 1024,
  deltaBytesMin: 512,
};

/**
 * If a replication stream makes no progress for this long although its sender is alive, the receiver requests the
 * stream again, from the last position that it has reached.
 */
export const STREAM_STALL_MS = 2_000;

/**
 * The interval of anti-entropy comparisons between two stores. Equal stores exchange only a few bytes, but each must recompute the
 * digests of its changed key ranges.
 */
export const COMPARE_EVERY_MS = 3_600_000;
/** The interval of the scrub, which reads every record to detect corruption on disk. */
export const SCRUB_EVERY_MS = 7 * 24 * 3_600_000;

/** The maximum number of pending calls to one peer. Further calls fail immediately. */
export const CALLS_PENDING_MAX = 10_000;
/** The slack of a hedged read: if a replica's response is this much later than expected, the next replica is asked too. */
export const HEDGE_MS = 100;

/** The maximum bytes of records on one page of a listing. */
export const LIST_BYTES_MAX = 4 * 1024 * 1024;
/** Keys with a conflict are not indexed. So a search for them returns its results so far after scanning about this many rows or bytes. */
export const SEARCHED_ROWS_MAX = 10_000;
export const SEARCHED_BYTES_MAX = 16 * 1024 * 1024;
/** How long a quorum read waits for the remaining replicas before it starts read repair of the stale ones. */
export const REPAIR_WAIT_MS = 1_000;

/**
 * The maximum number of writes that wait for this store's disk. Further writes are rejected, so that a slow disk cannot fill the memory.
 */
export const WRITES_PENDING_MAX = 20_000;
/**
 * The maximum bytes of writes that wait for the disk. Even a slow disk writes this much within a request's timeout, so a small write that
 * is queued behind a full backlog still succeeds.
 */
export const WRITE_BYTES_PENDING_MAX = 64 * 1024 * 1024;
/**
 * The maximum bytes of pending writes in strong namespaces. It is higher than `WRITE_BYTES_PENDING_MAX`, the limit for eventual namespaces,
 * because strong writes wait for other regions as well as for the disk.
 */
export const STRONG_WRITE_BYTES_PENDING_MAX = 256 * 1024 * 1024;
/** Values up to this size are exempt from the limits on pending bytes, so that large writes cannot crowd out small ones. */
export const SMALL_BYTES = 8 * 1024;

/** The maximum size of all concurrent values of one key together. They must fit into one frame between nodes. */
export const RECORD_BYTES_MAX = 96 * 1024 * 1024;

/** The default time in which a dropped namespace can be restored. */
export const DROP_RETENTION_MS = 24 * 3_600_000;

/**
 * The maximum numbers of access tokens and roles that are created at run time. They are limited because every node keeps all of them in
 * memory, and each change rewrites the whole list.
 */
export const TOKENS_MAX = 1_000;
export const ROLES_MAX = 200;
/** How many revoked tokens a cluster remembers. Their ids take about as much space as a full list of tokens. */
export const REVOKED_TOKENS_MAX = 10_000;

/** How many clients each rate limit tracks, in at most 20 MiB. Beyond that, it forgets the earliest clients' usage. */
export const COUNTED_CLIENTS_MAX = 100_000;
/** How many clients' usage one ping reports to the other nodes of the region. The rest wait for the next ping. */
export const REPORTED_CLIENTS_MAX = 1_000;

/** How often deleted and expired records are removed. They should be gone within a minute after all replicas have seen them. */
export const REMOVE_EVERY_MS = 10_000;
/**
 * How long a deleted register keeps its row after its last change. A key that is deleted and soon written again, like a lock, then needs
 * only one Paxos round for that write.
 */
export const TOMBSTONES_KEPT_MS = 10_000;
/**
 * How long an expired value stays on disk, because nodes with slower clocks may still return it. A node's clock may differ from
 * the cluster's by a second, and a node may misjudge its peers' clocks by another. The third second is a margin.
 */
export const EXPIRED_KEPT_MS = 3_000;
/** How long readers of the change feed can learn that a key was removed. */
export const REMOVED_KEY_RETENTION_MS = 3_600_000;
/**
 * The memory limit for the removed keys that the change feed lists. Beyond it, the oldest are evicted
 * before `REMOVED_KEY_RETENTION_MS` has passed.
 */
export const REMOVED_BYTES_MAX = 32 * 1024 * 1024;

/** How many namespaces with a quota report their size in one ping. The rest wait for the next ping. */
export const REPORTED_NAMESPACES_MAX = 500;

/**
 * The maximum number of current and former stores in a planned layout. It is limited because planning
 * for this many stores already takes a second of CPU time.
 */
export const PLANNED_STORES_MAX = 1_000;

/**
 * A *read lease* lets a store serve strong reads without asking other replicas. This is how long the holder relies on
 * the lease, by its own clock, from when it sent the request.
 */
export const LEASE_HOLDER_MS = 2_000;
/**
 * How long the grantor honours a read lease, by its own clock, from when it responded. It exceeds
 * `LEASE_HOLDER_MS` to allow for clock drift.
 */
export const LEASE_GRANTOR_MS = 2_500;

/** The sizes of caches whose entries may be lost at any time. The simulator lowers them, so that a few keys evict each other. */
export interface CacheLimits {
  /**
   * The registers for which a promised ballot is cached. The next write of such a register takes one round instead of
   * two.
   */
  readonly ballotsMax: number;
  /** The cached outcomes (*statuses*) of transaction attempts. The cache has two generations, each of this size. */
  readonly statusesMax: number;
  /** The keys that a quorum read has confirmed, so that they can be read locally under a lease. Each takes about 200 bytes plus the key. */
  readonly confirmedKeysMax: number;
  /** The bytes of records that each end of the replication streams caches as bases for deltas. */
  readonly streamBaseBytesMax: number;
  /** The verified session tokens that are cached. This exceeds the number of busy clients of a node. */
  readonly sessionsMax: number;
  /** The frequently read keys whose signed tokens, such as the context, are cached so that a read need not sign. */
  readonly signedReadsMax: number;
}

export const CACHE_LIMITS: CacheLimits = {
  ballotsMax: 65_536,
  statusesMax: 32_768,
  confirmedKeysMax: 100_000,
  streamBaseBytesMax: 32 * 1024 * 1024,
  sessionsMax: 2_048,
  signedReadsMax: 32_768,
};

/** The limits for watches. The simulator uses small limits, so that a few keys fill many pages. */
export interface WatchLimits {
  /** The maximum number of watchers and long polls per node. Each takes about 25 KiB, mostly for its connection. */
  readonly watchersMax: number;
  /** The maximum rows and uncompressed bytes of one page that a store returns to watchers. */
  readonly pageRowsMax: number;
  readonly pageBytesMax: number;
  /** Before each batch of this many bytes of events, the node checks the watcher's connection for backpressure. */
  readonly batchBytesMax: number;
  /** How many watchers are sent a page before the node yields to other work. That takes about 2 ms. */
  readonly watchersPerTimeSlice: number;
  /** How many new or lagging watchers may read their own pages concurrently. */
  readonly readersMax: number;
  /**
   * When one of a key's concurrent values expires, watchers need an event although nothing is written. This limits the
   * keys for which such an expiry time is tracked. Each takes about 200 bytes.
   */
  readonly partialExpiriesMax: number;
}

export const WATCH_LIMITS: WatchLimits = {
  watchersMax: 10_000,
  pageRowsMax: 512,
  pageBytesMax: 512 * 1024,
  batchBytesMax: 16 * 1024,
  watchersPerTimeSlice: 128,
  readersMax: 8,
  partialExpiriesMax: 50_000,
};

/** The limits for publish and subscribe. */
export const CHANNEL_LIMITS = {
  /** The maximum number of subscriptions per node. Each takes about half a KiB in addition to its name. */
  subscriptionsMax: 200_000,
  /** The maximum number of subscriptions per connection, so that one connection cannot take them all. */
  subscriptionsPerConnectionMax: 50_000,
  /** The maximum total size of one namespace's distinct patterns on one node. Each message is matched against all of them. */
  patternBytesMax: 256 * 1024,
  /**
   * The limit on the bytes of published messages in a link's send queue, from which they can no longer be dropped.
   * Further messages wait outside that queue, within the two limits below.
   */
  linkBytesMax: 1024 * 1024,
  /** The maximum bytes of messages that wait for a busy link, or for the check of a subscriber's token. Further messages are dropped. */
  waitingBytesMax: 32 * 1024 * 1024,
  /**
   * How long a message waits for a busy link, and for the writes that preceded it. Any later, it would
   * be of little use to its subscribers.
   */
  waitingMsMax: 5_000,
} as const;

/**
 * A node that a layout change removes is not ready for at least this long before it rejects requests. It equals the
 * default of `--stop-delay-ms`, for which load balancers are configured.
 */
export const DEPARTURE_MS_MIN = 5_000;

/** A round trip up to this long is too short to be worth saving. It covers the data centers of one city. */
export const NEAR_RTT_MS = 5;
