// The client's public types for the requests and responses of the HTTP API. In their names, an *answer* is a response.
// Every node serves the API's OpenAPI description at /openapi.json.
import type {
  HealthAnswer,
  LayoutChange,
  LayoutInfo,
  LayoutPlan,
  RegionStatus,
  RingAnswer as RingFields,
} from './responses.ts';

export type * from './responses.ts';

export type Level = 'eventual' | 'session' | 'quorum' | 'strong';

/** One message to another node, and its response. */
export interface Hop {
  readonly node: string;
  readonly region: string;
  /** In which of the request's sequential rounds of messages this one was sent, counted from 1. */
  readonly round: number;
  /** The time from the start of the request until the message was sent. */
  readonly atMs: number;
  /** The time from sending the message until the response. */
  readonly ms: number;
}

/** A report of how a request was served: by which node and replicas, and how fast. See the client option `receipt`. */
export interface Receipt {
  readonly region: string;
  readonly node: string;
  readonly store: string;
  readonly level: Level;
  readonly replicasAsked: number;
  readonly replicasAnswered: number;
  /** How many sequential rounds of messages to other replicas were needed. 0 if the serving node's own store sufficed. */
  readonly rounds: number;
  /** The responses that arrived before the result was known. */
  readonly hops: readonly Hop[];
  readonly tookMs: number;
  /** How far the served data may lag behind writes in other regions. `null` if unknown. */
  readonly stalenessMs: number | null;
  /** Set on a listing or a prefix deletion if all replicas of some keys have lost rows. */
  readonly mayMissKeys?: true;
  /** Set for a strong read that the store served alone under a lease, because its namespace has `localReads`. */
  readonly isByLease?: true;
}

/** The header metadata of every response about a key. */
export interface AnswerHead {
  /** An opaque token. Pass it to a write, which then replaces what was read. */
  readonly context?: string;
  /** Includes the quotes. Pass it unchanged as `ifMatch`. */
  readonly etag?: string;
  /** Only in strong namespaces. Each change to the key increases it, so a lock's owner can use it as a fencing token. */
  readonly version?: number;
  readonly region?: string;
  /** Present only if the client requested it. */
  readonly receipt?: Receipt;
}

/** A value as a read returns it. `Value` is the type that the program expects, and is not validated. */
export interface ValueSeen<Value = unknown> {
  /** A JSON value, or a string if the value is text. Other bytes are base64, as indicated by `encoding`. */
  readonly value: Value;
  readonly encoding?: 'base64';
  /**
   * Absent for JSON. A Redis hash is an object of strings with `application/json;kind=hash`, and a set
   * is an object whose members are `true` with `application/json;kind=set`.
   */
  readonly contentType?: string;
  /** Where the value was written. */
  readonly region: string | null;
  /** When the value was written. */
  readonly time: string;
  readonly expiresAt?: string | null;
}

/** One of several concurrent values. */
export interface SiblingSeen<Value = unknown> extends ValueSeen<Value> {
  /** Pass it to a write, which then replaces this value and keeps the others. */
  readonly valueContext?: string;
}

/** A delete, or a field removal, that had no effect because a concurrent write won the conflict. */
export interface Overruled {
  /** The field's path. Empty for a delete of the key. */
  readonly path: readonly string[];
  readonly region: string | null;
  readonly time: string;
}

/** A key with its value, and with any concurrent values. */
export interface Entry<Value = unknown> extends ValueSeen<Value> {
  readonly key: string;
  readonly context: string;
  /** Whether the key has concurrent values. */
  readonly conflict: boolean;
  /**
   * The paths of the fields that concurrent changes set to different values: `[['items', 'tea']]`. Present only if there are any.
   * Each of the `siblings` is then the whole object, and a `merge` of such a field resolves its conflict.
   */
  readonly conflicts?: readonly (readonly string[])[];
  /** All live values. The first is the winner, which is also returned as `value`. Present only if there are several. */
  readonly siblings?: readonly SiblingSeen<Value>[];
  /** Present only if there are any. Overruled writes add no sibling, so `conflict` may be false. */
  readonly overruled?: readonly Overruled[];
}

/** The header metadata of a response about a value that exists, or that was written. */
export interface ValueHead extends AnswerHead {
  readonly context: string;
  readonly etag: string;
}

export interface ReadEntry<Value = unknown> extends Entry<Value> {
  readonly head: ValueHead;
}

/** What happens to a write with a context, if the key was written since the read. See `WriteOptions.overlap`. */
export type Overlap = 'keep' | 'refuse' | 'refuse-region' | 'refuse-all';

/** The result of a read, even for a key without a live value. */
export interface Finding<Value = unknown> {
  /** `undefined` if the key has no live value. */
  readonly entry: ReadEntry<Value> | undefined;
  /** Pass it to a write, which then replaces what was read. If the key was deleted, it orders the write after the deletion. */
  readonly context: string;
  readonly head: AnswerHead;
}

export interface RawValue {
  readonly bytes: Uint8Array;
  readonly contentType: string;
  readonly head: ValueHead;
}

/** The result of a write. */
export interface Written {
  /** True if the key had no live value before, as far as the node knew. */
  readonly isNew: boolean;
  /**
   * When the value expires; `null` for never. A write that is retried with its idempotency key gets the
   * original response, so this time may be in the past.
   */
  readonly expiresAt: string | null;
  /** Pass it to the next write of the key, like the `context` of a read. */
  readonly context: string;
  readonly head: ValueHead;
  /**
   * Present only if this client has a mirror (an in-memory copy) of the key: whether the write is visible in the
   * mirror. The call waits up to one second for that.
   */
  readonly mirrored?: boolean;
}

export interface Updated<Value = unknown> extends Written {
  readonly value: Value;
}

/** The amounts that an increment adds to fields: each member is a number, or an object of the same form. */
export type FieldSteps<Steps> = { readonly [Name in keyof Steps]: FieldStep<Steps[Name]> };
type FieldStep<Step> = Step extends number | bigint | undefined
  ? Step
  : Step extends readonly unknown[]
    ? never
    : Step extends object
      ? FieldSteps<Step>
      : never;

/**
 * The new values after an increment of fields, in the same shape as the amounts (`Steps`). For a result beyond
 * 2^53 to be exact, its amount must be a `bigint`.
 */
export type FieldSums<Steps> = { -readonly [Name in keyof Steps]: FieldSum<Steps[Name]> };
type FieldSum<Step> = Step extends number ? number : Step extends bigint ? number | bigint : FieldSums<Step>;

/** The result of a delete. */
export interface Deleted {
  /** True if the key had a live value before, as far as the node knew. If not, nothing was written. */
  readonly existed: boolean;
  /** As in `Written`. */
  readonly context?: string;
  readonly head: AnswerHead;
  /** As in `Written`. */
  readonly mirrored?: boolean;
}

export interface ListedKey<Value = unknown> extends Partial<Entry<Value>> {
  readonly key: string;
  /** The size of the value, or of the first of several siblings. Present only if the listing requested `sizes`. */
  readonly bytes?: number;
  /** Only in strong namespaces. */
  readonly version?: number;
}

export interface ListPage<Value = unknown> {
  readonly items: readonly ListedKey<Value>[];
  /** Absent on the last page. */
  readonly cursor?: string;
  /** The node's clock when it responded, in whole seconds. Compare `expiresAt` with this, because the local clock may be wrong. */
  readonly date?: string;
  /** The region that served the page. */
  readonly region?: string;
}

export interface ListRange {
  readonly prefix?: string | undefined;
  /** Inclusive. */
  readonly start?: string | undefined;
  /** Exclusive. */
  readonly end?: string | undefined;
  /** Lists in descending order. */
  readonly reverse?: boolean | undefined;
  /** The number of keys per page. */
  readonly pageSize?: number | undefined;
  /** An alias of `pageSize`, as in the HTTP API. */
  readonly limit?: number | undefined;
  readonly values?: boolean | undefined;
  /** Adds `bytes` to each key. Requires the read permission. */
  readonly sizes?: boolean | undefined;
  /** Lists only the keys that have `siblings` or `overruled`. */
  readonly conflicts?: boolean | undefined;
  /** The `cursor` of a page of the same range. The listing continues after that page. */
  readonly cursor?: string | undefined;
}

/** The range of `list`, which iterates over all pages. */
export interface ListAllRange extends Omit<ListRange, 'limit'> {
  /** The listing ends after this many keys. */
  readonly maxItems?: number | undefined;
}

export type BatchOperation =
  | { readonly op: 'get'; readonly key: string }
  | {
      readonly op: 'put';
      readonly key: string;
      readonly value: unknown;
      readonly encoding?: 'base64';
      readonly contentType?: string;
      /** In seconds; `null`: the value never expires. */
      readonly ttl?: number | null;
      /** An alias of `ttl`. */
      readonly ttlSeconds?: number | null;
      /** When the value expires. Ignored if `ttl` is set. */
      readonly expiresAt?: string | null;
      readonly context?: string;
      readonly overlap?: Overlap;
      /** The siblings of a conflict that was read. If given, only the winner is replaced. */
      readonly siblings?: readonly SiblingSeen[];
    }
  | { readonly op: 'delete'; readonly key: string; readonly context?: string; readonly overlap?: Overlap }
  | {
      readonly op: 'increment';
      readonly key: string;
      /** A number, 1 by default, or amounts per field, such as `{ items: { tea: 2 } }`. */
      readonly increment?: number | bigint | object;
      /** Only in strong namespaces, and not for fields. */
      readonly min?: number;
      readonly max?: number;
      /** The TTL in seconds, if this operation creates the key. */
      readonly ttl?: number | null;
      /** An alias of `ttl`. */
      readonly ttlSeconds?: number | null;
    }
  | { readonly op: 'touch'; readonly key: string; readonly ttl: number | null }
  | {
      readonly op: 'merge';
      readonly key: string;
      readonly merge: object;
      /** A string to use as the field removal marker instead of `null`, which is then an ordinary value. */
      readonly removeWith?: string;
      /** Creates the key if it has no value. */
      readonly create?: boolean;
      /** The new TTL of the key, in seconds. Without it, the key keeps its TTL. */
      readonly ttl?: number | null;
      /** An alias of `ttl`. */
      readonly ttlSeconds?: number | null;
    };

/** The result of one operation. `code` and `detail` say what went wrong if `status` is 400 or above. */
export interface BatchResult extends Partial<Entry> {
  readonly status: number;
  /** Only in strong namespaces. */
  readonly version?: number;
  readonly code?: string;
  readonly detail?: string;
  /** Distinguishes failures with the same `code`, such as `expired` for an `expiresAt` in the past. */
  readonly reason?: string;
}

export interface NamespaceSettings {
  readonly mode?: 'eventual' | 'strong';
  readonly conflict?: 'siblings' | 'lww';
  readonly placement?: 'all' | Readonly<Record<string, number>>;
  /**
   * The only regions that may store the namespace's data: in replicas, backups and caches. The placement defaults to
   * them. `null` removes the rule.
   */
  readonly residency?: readonly string[] | null;
  /**
   * Which keys stay together on one store of each region. It cannot be changed.
   * - `tag` (default): keys with the same text in braces, such as `{user7}/cart` and `{user7}/name`.
   * - `namespace`: all keys.
   * - `key`: none, because each key is placed separately.
   */
  readonly partitionBy?: 'tag' | 'namespace' | 'key';
  readonly defaultTtl?: number | null;
  readonly ledger?: { readonly keepSeconds: number };
  /** The maximum total size of the keys and values in bytes, each counted once. `null`: unlimited. */
  readonly quotaBytes?: number | null;
  /**
   * How long deleted and expired keys are retained on disk, and thus how long a watcher may be
   * disconnected without a reset. Defaults to 30.
   */
  readonly keepDeletedSeconds?: number;
  /** Whether a Redis command that cannot be atomic is rejected. By default, all but reads and deletes are. */
  readonly atomicOnly?: boolean | undefined;
  /**
   * In a strong namespace: the regions that serve linearizable reads locally. Writes wait for those regions. `home`
   * means, for each key, the region that last wrote it.
   */
  readonly localReads?: 'none' | 'all' | 'home' | readonly string[];
  /**
   * For a namespace called `NAME-1` to `NAME-15`: `NAME` makes it a numbered Redis database of that namespace, whose
   * placement, residency and drop it then follows. `null` declares that it is no database.
   */
  readonly databaseOf?: string | null;
}

export interface NamespaceInfo extends NamespaceSettings {
  readonly name: string;
}

/** The roles and tokens of a backup. Each token is present only as its SHA-256 hash, in hex. */
export interface RestoredAccess {
  readonly roles: readonly { readonly name: string; readonly grants: readonly Grant[] }[];
  readonly tokens: readonly {
    readonly id: string;
    readonly name: string;
    readonly sha256: string;
    readonly roles: readonly string[];
    readonly expiresAtMs: number | null;
  }[];
}

/** A key from a backup. */
export interface RestoredRecord {
  readonly key: string;
  /** Concurrent values, the winner first. `body` is base64. */
  readonly values: readonly {
    readonly body: string;
    readonly contentType: string;
    readonly expiresAtMs?: number;
  }[];
  /** For a strong key: its version and its idempotency keys, as `meridian backup` encodes them. */
  readonly past?: string;
  /** For a key with partial updates (CRDT): a vector clock of the writes that are already applied to `values`. */
  readonly includes?: Readonly<Record<string, number>>;
}

/** A dropped namespace that can be restored. */
export interface DroppedNamespace {
  readonly name: string;
  /** Distinguishes it from other namespaces that had the same name. */
  readonly id: string;
  readonly droppedAt: string;
  readonly restorableUntil: string;
}

/** A value that lost a last-writer-wins conflict. */
export interface LedgerItem extends ValueSeen {
  /** Pass it to the client's `restore`, which writes this value to the key again. */
  readonly id: string;
  readonly key: string;
  /** When the value lost its conflict. */
  readonly hiddenAt?: string;
}

/** A permission: allows the verbs on the keys that start with `prefix`, in the namespaces that `namespace` matches. */
export interface Grant {
  /** `read`, `write`, `delete`, `list`, `monitor` or `admin`. */
  readonly verbs: readonly string[];
  /** A namespace name, or a name prefix followed by `*`. */
  readonly namespace: string;
  /** All keys if absent. */
  readonly prefix?: string;
}

/** The stores of a requested layout, as in `LayoutInfo`. */
export interface WantedLayout {
  readonly regions: readonly {
    readonly name: string;
    /**
     * `correction`, from 0.01 to 1, reduces a store's share of the data until the next rebalance: keys are placed as if
     * the store had `capacity * correction`.
     */
    readonly stores: readonly (LayoutStore & { readonly correction?: number })[];
    /** The stores that were removed. `left` is the layout version in which each left the cluster. */
    readonly formerStores?: readonly (LayoutStore & { readonly left: number })[];
    /** Required for new stores. Without it, the region keeps the nodes of its remaining stores. */
    readonly nodes?: readonly LayoutNode[];
    readonly latitude?: number;
    readonly longitude?: number;
  }[];
  /**
   * Which stores vote on the metadata. `balanced` leaves each of three or more regions fewer than half of the votes.
   */
  readonly voting?: 'all' | 'balanced';
}

/** A change to the emulated links between regions, on nodes that run with `--wan-lab`. */
export interface WanChange {
  /** Pairs of regions to partition from each other: no traffic passes, by any route. */
  readonly split?: readonly (readonly [string, string])[];
  /** Pairs of regions whose direct link is taken down. A third region may relay their traffic. */
  readonly cut?: readonly (readonly [string, string])[];
  /** The bandwidth in Mbit/s, by `region|region`. 0 removes the limit. */
  readonly mbit?: Readonly<Record<string, number>>;
  /** Undoes every `split` and `cut`. */
  readonly heal?: true;
  /** The round-trip time in milliseconds, by `region|region`. */
  readonly rtt?: Readonly<Record<string, number>>;
  /** The fraction of messages to delay as if they were lost and retransmitted, from 0 to 0.9. */
  readonly loss?: number;
  /** Changes the links of all other nodes too. */
  readonly everywhere?: boolean;
}

/** The emulated links of one node. */
export interface WanStatus {
  readonly region: string;
  readonly regions: readonly string[];
  /** The round-trip time in milliseconds, by `region|region` in either order. */
  readonly rtt: Readonly<Record<string, number>>;
  /** Pairs of regions that are partitioned from each other: no traffic passes, by any route. */
  readonly split: readonly (readonly [string, string])[];
  /** Pairs of regions whose link is cut from the first to the second only. */
  readonly oneWay: readonly (readonly [string, string])[];
  /** Pairs of regions whose direct link is down. */
  readonly cut?: readonly (readonly [string, string])[];
  /** The bandwidth in Mbit/s of the links that have a limit, by `region|region` in either order. */
  readonly mbit?: Readonly<Record<string, number>>;
  /** The fraction of messages that are delayed as if they were lost and retransmitted, from 0 to 0.9. */
  readonly loss: number;
}

export interface Health extends Omit<HealthAnswer, 'store'> {
  readonly store: Readonly<Record<string, string | number | boolean | null>>;
}

export type NodeStatus = RegionStatus['nodes'][number];
/** The state of a node or a region, as seen by the responding node. Unknown values are `null`. */
export type Standing = Pick<NodeStatus, 'reachable' | 'rttMs' | 'lagMs' | 'keys' | 'bytes'>;

export interface RingAnswer extends RingFields {
  readonly placement: 'all' | Readonly<Record<string, number>>;
}

/** A store in the layout. */
export type LayoutStore = LayoutInfo['regions'][number]['stores'][number];
/** A node in the layout. Its addresses are host:port. */
export type LayoutNode = LayoutInfo['regions'][number]['nodes'][number];
/** An amount of data that a layout change moves. */
export type PlannedSize = LayoutChange['copied'];
/** How evenly a region's data would be spread over its stores after a planned layout change. */
export type StoreBalance = NonNullable<LayoutPlan['regions'][number]['after']>;
