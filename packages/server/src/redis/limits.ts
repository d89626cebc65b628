import { COLLECTION_ENTRIES_MAX } from '@meridian/core/record/edits/edit-rejections';

// The limits of the Redis front end, whose protocol is called RESP (docs/reference/limits.md).

const MIB = 1024 * 1024;

/** The settings of a node that apply to both front ends, HTTP and Redis. */
export interface RespSettings {
  readonly valueBytesMax: number;
  readonly connectionsMax: number;
  readonly connectionsPerAddressMax: number;
  readonly operationTimeoutMs: number;
  /** If commands wait longer than this for the event loop, some are rejected. 0 disables this. */
  readonly queueMsMax: number;
}

export const RESP_LIMITS = {
  /** The arguments of a command, each of which has memory overhead. Also limits the commands of a transaction. */
  argumentsMax: 100_000,
  /** The size of a command, and of a transaction. A node that accepts larger values allows one such value. */
  commandBytesMax: 32 * MIB,
  /**
   * Up to this size, arguments that are too long for the node are skipped, so that their connection can
   * continue. Redis has the same limit on an argument's size.
   */
  skippedBytesMax: 512 * MIB,
  /** The size of an inline (plain text) command. Also limits any command before login, so a JWT must fit. */
  lineBytesMax: 64 * 1024,
  /** The size of the reply to one command or transaction. */
  replyBytesMax: 64 * MIB,
  /** The commands per connection that have started, and whose reply has not been sent. */
  pipelinedMax: 256,
  /** The buffered input of a client that is not reading its replies. Some clients send a whole pipeline before they read. */
  unreadBytesMax: 64 * MIB,
  /** The size of the messages that a subscriber has not read. Beyond this, the subscriber is disconnected, as Redis does by default. */
  unreadMessageBytesMax: 32 * MIB,
  /** The subscriptions per connection to the events of the same keys. Each event is matched against all of them. */
  keySubscriptionsMax: 64,
  /** Input and replies in memory, across all connections. Beyond this, the connection that holds the most is closed. */
  heldBytesMax: 512 * MIB,
  /** Large values that running commands have read or built, across all connections. Further commands on large values wait. */
  workingBytesMax: 64 * MIB,
  /** One connection's share of `workingBytesMax`. Its unsent replies count too. */
  connectionBytesMax: 16 * MIB,
  /** Event loop time for one command's work on one key, and for a transaction, which locks its keys. */
  workMsMax: 5_000,
  /** How long a partial command may wait for its next byte, and a reply for its reader. */
  stallTimeoutMs: 60_000,
  /** The entries of a hash or a set. Each change stores the whole collection, and sends all of it to the other regions. */
  fieldsMax: COLLECTION_ENTRIES_MAX,
  /** The members in a `SUNION` reply. A larger set blocks the node each time that it grows. */
  unionMembersMax: 500_000,
  /** The items in a reply to `KEYS`, or to `SRANDMEMBER` with a negative count. */
  listedKeysMax: 100_000,
  /** Cursors of `SCAN` that a node remembers. */
  cursorsMax: 10_000,
  /** Loaded scripts that a node caches. A client resends an evicted script. */
  scriptsMax: 1_000,
  /** The total source size of the cached scripts. */
  loadedScriptsBytesMax: 32 * MIB,
  /** The source size of one script. */
  scriptBytesMax: MIB,
  /** After this time, a script is stopped and writes nothing. Redis considers a script stuck after the same time. */
  scriptMsMax: 5_000,
  /**
   * The size of a script's reply. A script has 56 MiB of memory, and holds several copies of its reply
   * there. This leaves room for a value of the usual maximum size.
   */
  scriptReplyBytesMax: 9 * MIB,
};

/** Shorter values are simply copied, and do not count toward `workingBytesMax`. */
export const LARGE_BYTES = 64 * 1024;

export type RespLimits = RespSettings & Readonly<typeof RESP_LIMITS>;
