import { COLLECTION_ENTRIES_MAX } from '@meridian/core/record/edits/edit-rejections';

/** Limits of the Redis protocol (docs/reference/limits.md). */

const MIB = 1024 * 1024;

/** The settings of a node that apply to both front ends. */
export interface RespSettings {
  readonly valueBytesMax: number;
  readonly connectionsMax: number;
  readonly connectionsPerAddressMax: number;
  readonly operationTimeoutMs: number;
  /** If commands wait longer than this for the event loop, some are refused. With 0, none are. */
  readonly queueMsMax: number;
}

export const RESP_LIMITS = {
  /** Each takes memory besides its bytes. Also the commands of a transaction. */
  argumentsMax: 100_000,
  /** Of a command, and of a transaction. A node that takes larger values allows one of them. */
  commandBytesMax: 32 * MIB,
  /** Longer arguments than a node takes are skipped, so that their connection can go on. Redis takes none beyond this either. */
  skippedBytesMax: 512 * MIB,
  /** A command in one line, as people type it. Also any command before a login: a JWT must fit. */
  lineBytesMax: 64 * 1024,
  /** Of the answer to one command or transaction. */
  answerBytesMax: 64 * MIB,
  /** Commands of one connection that have begun, and whose answer is not sent. */
  pipelinedMax: 256,
  /** Input of a client that does not read its answers. Some send a whole pipeline before they read. */
  unreadBytesMax: 64 * MIB,
  /** Messages that a subscriber has not read. Beyond it, the subscriber is disconnected, as Redis does by default. */
  unreadMessageBytesMax: 32 * MIB,
  /** Subscriptions of one connection to the events of the same keys. Each event is compared with all of them. */
  keySubscriptionsMax: 64,
  /** Input and answers in memory, over all connections. Beyond it, the one that holds most is closed. */
  heldBytesMax: 512 * MIB,
  /** Large values that running commands have read or made, over all connections. Further commands on large values wait. */
  workingBytesMax: 64 * MIB,
  /** The part of that for one connection. Its answers that are not sent yet count too. */
  connectionBytesMax: 16 * MIB,
  /** Time on the event loop for the work of one command on one key, and for a transaction, which locks its keys. */
  workMsMax: 5_000,
  /** How long half a command may wait for its next byte, and an answer for its reader. */
  stallTimeoutMs: 60_000,
  /** The entries of a hash or a set. Each change stores it whole, and sends it whole to the other regions. */
  fieldsMax: COLLECTION_ENTRIES_MAX,
  /** What `SUNION` answers. A larger set holds up the node each time that it grows. */
  unionMembersMax: 500_000,
  /** What `KEYS` answers, and `SRANDMEMBER` with a negative count. */
  listedKeysMax: 100_000,
  /** Cursors of `SCAN` that a node remembers. */
  cursorsMax: 10_000,
  /** Loaded scripts that a node remembers. A client sends a forgotten one again. */
  scriptsMax: 1_000,
  /** The same for their texts together. */
  loadedScriptsBytesMax: 32 * MIB,
  /** The text of one script. */
  scriptBytesMax: MIB,
  /** Then a script is ended, and writes nothing. Redis takes a script as stuck after the same time. */
  scriptMsMax: 5_000,
  /** A script has 56 MiB of memory, and holds its answer there several times over. This is room for a value of the usual largest size. */
  scriptAnswerBytesMax: 9 * MIB,
};

/** Shorter values are simply copied, and do not count for `workingBytesMax`. */
export const LARGE_BYTES = 64 * 1024;

export type RespLimits = RespSettings & Readonly<typeof RESP_LIMITS>;
