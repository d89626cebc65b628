// Lists the options that each client call accepts. `given-options.ts` checks a call's options against these lists at
// runtime. Most constants are named after their call: `PUT` is for `put`, and `CLIENT` for the constructor.
//
// Users often pass options from other databases' clients, such as Redis's `nx`. Ignoring `nx` would overwrite a value,
// so such an option is rejected, with advice on what to use instead. A harmless unknown option is ignored with a
// warning. `optionsForRead` and `writing` build a call's entry from its accepted names, followed by the options that it
// rejects.

import type * as Options from '../api/options.ts';
import type * as Transactions from '../api/transaction-types.ts';
import type { ListRange } from '../api/types.ts';
import type { LockOptions, MirrorOptions, WatchOptions } from '../api/watch-types.ts';
import type { OptionName } from './option-validators.ts';

/** Pairs of a pattern for unsupported options, and the advice for them. Names are lowercased, and lose `_` and `-`. */
export type Advice = readonly (readonly [names: RegExp, instead: string])[];

/** How one call treats its options. An option that is in neither `names` nor `refused` is ignored with a warning. */
export interface Accepted {
  readonly names: readonly OptionName[];
  /** Whether the call modifies anything. */
  readonly isWrite: boolean;
  /** Unsupported options that are rejected rather than ignored. The first match wins. */
  readonly refused: Advice;
}

/**
 * Lists the option names of a type. The type checker ensures that none is missing. Where the list is used as
 * `OptionName`s, it also ensures that each option has a validator in `option-kinds.ts`.
 */
function namesOf<Given>(names: Record<keyof Given, true>): readonly (keyof Given)[] {
  return Object.keys(names) as (keyof Given)[];
}

// Patterns, and [pattern, advice] pairs, that several calls share.
const TTL =
  /^ttl|ttl(?:in)?(?:s|ms|secs?|seconds|millis)?$|^(?:expir|maxage|life(?:time|span)|timetolive|valid(?:for|until)|(?:delete|evict)(?:after|at))|^(?:[ep]x(?:at)?|exp|lease)$/;
const CONDITION = /^(?:ifmatch|ifnonematch|context|etag|version|versionstamp|cas|condition)$/;
const KEY_SPACE: Advice[number] = [
  /^(?:db|database|ns|namespace|keyprefix)$/,
  'To separate keys, pass the option `namespace` to the client or to a key operation.',
];
const SCHEMA: Advice[number] = [
  /^schema$/,
  'Only `get`, `read`, `put`, `create` and `update` check values against a schema.',
];
const FILTER: Advice[number] = [
  /^(?:match|pattern|filter|startafter|after|offset|gte?|lte?)$/,
  'Keys are selected with `prefix`, or in `list` also with `start` and `end`. Patterns are not supported.',
];

const REJECTED_BY_WRITES: Advice = [
  KEY_SPACE,
  SCHEMA,
  [/^(?:nx|ifnotexists|onlyifnew)$/, 'Use `create`, which fails with KEY_EXISTS if the key has a value.'],
  [
    /^(?:merge|mergefields)$/,
    'Use `merge`, which changes only the fields that it names. `{ create: true }` lets it create the key.',
  ],
  [/overlap/, "Only `put` and `delete` take `overlap: 'refuse'`, with a `context`. `update` sets it by itself."],
  [/^(?:xx|ifexists)$/, "Use `ifMatch: '*'`, in a namespace of mode strong."],
  [/^(?:keepttl|get)$/, 'Use `update`, which passes the old value to a function and keeps its TTL.'],
  [CONDITION, 'A write of one key takes `ifMatch` with the `head.etag` of a read, in a namespace of mode strong.'],
  [
    /^idempotencykey$/,
    'Only transactions and single-key writes, such as `put` and `increment`, take an idempotency key, in a namespace of mode strong.',
  ],
  [/^dry(?:run)?$/, 'Only `deletePrefix` has a dry run, with `dryRun`. For a layout, use `planLayout`.'],
  [TTL, 'To set an expiry, pass `ttlSeconds` to a call that stores or changes a value, or that creates a token.'],
];

/** Advice for other clients' options that are safe to ignore. */
export const HINTS: Advice = [
  [/timeout$/, 'Use `timeoutMs`, for the client or for a key operation.'],
  [/^(?:password|username|auth|apikey|token)$/, 'A client logs in with the option `token` of its constructor.'],
  [/^(?:url|host|port)$/, 'The option `endpoint` of the constructor names the node.'],
  [/^type$/, 'The result of `get` has the parsed `value`, and `getRaw` returns the bytes.'],
  [/^wait/, 'To wait for a change, use `watch`.'],
  [/^head$/, 'To base this call on an earlier write, pass `{ context: written.context }`.'],
  [/^cachettl$/, 'Use `maxStalenessMs` to say how old a value may be.'],
  [/^metadata$/, 'Meridian stores no custom metadata. Put the metadata into the value.'],
];

/** The entry for a call that modifies nothing. It also rejects `KEY_SPACE` and `SCHEMA`, unless `names` has them. */
function optionsForRead(names: readonly OptionName[], ...rejected: Advice): Accepted {
  return { names, isWrite: false, refused: [...rejected, KEY_SPACE, SCHEMA] };
}

/** The entry for a write call. Its own `rejected` patterns take precedence over those that all writes share. */
export function writing(names: readonly OptionName[], ...rejected: Advice): Accepted {
  return { names, isWrite: true, refused: [...rejected, ...REJECTED_BY_WRITES] };
}

// Groups of option names that several calls share, in the form that `namesOf` takes.
const requestFields = { namespace: true, consistency: true, timeoutMs: true, signal: true } as const;
const ttlFields = { ttlSeconds: true, ttl: true } as const;
const conditionFields = { context: true, ifMatch: true, ifNoneMatch: true, idempotencyKey: true } as const;
const write = { ...requestFields, ...ttlFields, ...conditionFields, expiresAt: true, overlap: true } as const;
const mediaFields = { contentType: true, encoding: true } as const;
const readOptionNames = namesOf<Options.ReadOptions>({ ...requestFields, maxStalenessMs: true });

export const CLIENT = optionsForRead(
  namesOf<Options.ClusterOptions>({
    endpoint: true,
    endpoints: true,
    namespace: true,
    token: true,
    consistency: true,
    timeoutMs: true,
    maxInFlight: true,
    autoBatch: true,
    retryUnsent: true,
    session: true,
    receipt: true,
    parse: true,
    whole: true,
    fetch: true,
    ca: true,
    clientCertificate: true,
  }),
  [/^prefix$/, KEY_SPACE[1]],
  [/^(?:tls|ssl)$/, 'Use an `endpoint` with https://, and `ca` for your own CA certificate.'],
  [TTL, 'Pass `ttlSeconds` to each write, or set the `defaultTtl` of the namespace.'],
);

export const NO_OPTIONS = optionsForRead([]);
/** For `ring`, `rings` and `inspectKey`, the calls that show where keys are stored. */
export const RING = optionsForRead(['namespace']);
export const LEDGER = optionsForRead(namesOf<Options.RequestOptions>(requestFields));
/** For reads that take no `schema`: `getRaw`, and a `batch` that only reads. */
export const READ = optionsForRead(readOptionNames);
export const GET = optionsForRead([...readOptionNames, 'schema']);
export const RANGE = namesOf<ListRange>({
  prefix: true,
  start: true,
  end: true,
  reverse: true,
  pageSize: true,
  limit: true,
  values: true,
  conflicts: true,
  sizes: true,
  cursor: true,
});
/**
 * For the second argument of `list(range, options)`. It also accepts the range's fields, because other clients divide
 * the options between the two arguments differently. `batchSize` and `count` are their names for the page size.
 */
export const LIST = optionsForRead([...RANGE, ...readOptionNames, 'maxItems', 'batchSize', 'count'], FILTER);
/**
 * For the first argument, `range`. The empty pattern rejects every unknown option: if a misspelled bound were ignored,
 * the caller would operate on unintended keys.
 */
export const LIST_RANGE = optionsForRead(LIST.names, FILTER, [/(?:)/, `A range has \`${RANGE.join('`, `')}\`.`]);

const watchFields = { namespace: true, signal: true, onError: true } as const;
const UNKNOWN_SCOPE: Advice[number] = [
  /^(?:keys|start|end|rangeend|withprefix|recurse|recursive)$/,
  'Pass one `prefix` or one `key` to watch.',
];
export const WATCH = optionsForRead(
  ['prefix', 'key', ...namesOf<WatchOptions>({ ...watchFields, cursor: true, values: true, progressMs: true })],
  [
    /^(?:since|from|after|index|(?:start)?rev(?:ision)?|resume(?:after|token|from)?|lasteventid)$/,
    'To resume a watch, pass the option `cursor`, with the cursor of the last event received.',
  ],
  UNKNOWN_SCOPE,
  FILTER,
);
/** For `mirror`, which keeps an in-memory copy of the watched keys. */
export const MIRROR = optionsForRead(['prefix', 'key', ...namesOf<MirrorOptions>(watchFields)], UNKNOWN_SCOPE, FILTER);
export const LOCK = writing(
  namesOf<LockOptions>({ namespace: true, ttlSeconds: true, waitMs: true, signal: true }),
  [/^(?:wait|retr|acquire)|timeout(?:ms)?$/, 'Use `waitMs` to limit the wait for the lock.'],
  [/available|blocking/, 'Use `waitMs: 0` to try only once.'],
  [/duration/, 'Use `ttlSeconds`.'],
);

/** For `restore`, which writes a value from the ledger again. */
export const RESTORE = writing(LEDGER.names);
/** For `putText`, `putRaw`, `createText` and `createRaw`. */
export const WRITE = writing(namesOf<Options.WriteOptions>(write));
export const DELETE = writing(namesOf<Options.DeleteOptions>({ ...write, valueContext: true }));
export const CREATE = writing(
  namesOf<Options.CreateValueOptions & Options.WriteOptions>({ ...write, ...mediaFields, schema: true }),
);
export const PUT = writing(
  namesOf<Options.PutOptions>({ ...write, ...mediaFields, valueContext: true, siblings: true, schema: true }),
);
export const UPDATE = writing(
  namesOf<
    Options.UpdateOptions<unknown> & Omit<Options.CreateValueOptions & Options.WriteOptions, 'context' | 'overlap'>
  >({
    ...requestFields,
    ...ttlFields,
    ...mediaFields,
    ifMatch: true,
    ifNoneMatch: true,
    idempotencyKey: true,
    expiresAt: true,
    merge: true,
    whole: true,
    create: true,
    schema: true,
  }),
  [/^(?:xx|ifexists|mustexist)$/, 'Use `create: false`.'],
  [/^keepttl$/, 'Leave the option out: the key keeps its TTL by default.'],
);
/** For `touch`, which only sets a TTL. Also the base of the other partial updates: `merge` and `increment`. */
export const EDIT = writing(
  namesOf<Options.RequestOptions & Pick<Options.WriteOptions, keyof typeof conditionFields>>({
    ...requestFields,
    ...conditionFields,
  }),
  [TTL, 'The second argument of `touch` is the TTL.'],
);
export const MERGE = writing(
  [...EDIT.names, ...namesOf<Omit<Options.MergeOptions, keyof Options.EditOptions>>({ ...ttlFields, create: true })],
  [/^(?:upsert|createif(?:missing|notexists|absent))$/, 'Use `create: true`.'],
  [/^keepttl$/, 'Leave the option out: the key keeps its TTL unless you pass `ttlSeconds`.'],
);
export const INCREMENT = writing([
  ...EDIT.names,
  ...namesOf<Omit<Options.IncrementOptions, keyof Options.EditOptions>>({
    ...ttlFields,
    create: true,
    min: true,
    max: true,
  }),
]);
export const DELETE_PREFIX = writing(
  namesOf<Options.DeletePrefixOptions>({ ...requestFields, dryRun: true, onProgress: true }),
  [
    /^(?:limit|maxitems|count|start|end|conflicts?|cursor)$/,
    'This call deletes all keys with the prefix. To delete only some, use `list` and `batch`.',
  ],
  FILTER,
);
export const BATCH = writing(
  readOptionNames,
  [TTL, 'Pass `ttlSeconds` in each operation.'],
  [
    /^(?:atomic|transaction)$/,
    'Each operation of a batch succeeds or fails on its own. For all or nothing, use `transact`.',
  ],
);

const transactionFields = { namespace: true, timeoutMs: true, signal: true, idempotencyKey: true } as const;
export const TRANSACT = writing(
  namesOf<Transactions.TransactOptions>({ ...transactionFields, forUpdate: true }),
  [TTL, 'Pass `ttlSeconds` in each operation.'],
  [CONDITION, 'Pass `ifMatch` or `ifNoneMatch` in an operation.'],
);
// `transact`, above, takes a list of operations. `transaction`, below, takes a function that reads and writes.
const READ_INSTEAD: Advice[number] = [
  CONDITION,
  'Read the key with `tx.get` instead. The transaction commits only if the keys that it read are unchanged.',
];
export const TRANSACTION = writing(
  namesOf<Transactions.TransactionOptions>({ ...transactionFields, readOnly: true, retryForMs: true }),
  [TTL, 'Pass `ttlSeconds` to each write.'],
  [/^(?:max)?(?:attempts|retries)$/, 'Use `retryForMs`. With 0, the function runs only once.'],
  READ_INSTEAD,
);

/** The entry for a write inside a transaction callback, such as `tx.put`, which is buffered until the commit. */
function optionsForBufferedWrite(names: readonly OptionName[]): Accepted {
  return writing(
    names,
    [
      /^(?:namespace|idempotencykey)$/,
      'This option applies to the whole transaction: pass it to `transaction`, after the callback.',
    ],
    [/^(?:nx|xx|ifnotexists|ifexists|onlyifnew)$/, READ_INSTEAD[1]],
    READ_INSTEAD,
  );
}
export const TRANSACTION_PUT = optionsForBufferedWrite(
  namesOf<Transactions.TransactionPutOptions>({ ...ttlFields, ...mediaFields, expiresAt: true }),
);
export const TRANSACTION_DELETE = optionsForBufferedWrite([]);
export const TRANSACTION_INCREMENT = optionsForBufferedWrite(
  namesOf<Transactions.TransactionIncrementOptions>({ ...ttlFields, min: true, max: true }),
);
export const TRANSACTION_MERGE = optionsForBufferedWrite(
  namesOf<Transactions.TransactionMergeOptions>({ ...ttlFields, create: true }),
);
