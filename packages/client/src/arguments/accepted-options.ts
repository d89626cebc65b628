// The options that each client call accepts. Most constants are named after their call: `PUT` is for `put`, and `CLIENT`
// for the constructor.

import type * as Options from '../api/options.ts';
import type * as Transactions from '../api/transaction-types.ts';
import type { ListRange } from '../api/types.ts';
import type { LockOptions, MirrorOptions, WatchOptions } from '../api/watch-types.ts';
import type { OptionName } from './option-validators.ts';

export type Accepted = readonly OptionName[];

/** Lists the option names of a type. The type checker ensures that none is missing, and that each has a validator. */
function namesOf<Given>(names: Record<keyof Given, true>): readonly (keyof Given)[] {
  return Object.keys(names) as (keyof Given)[];
}

// Groups of option names that several calls share, in the form that `namesOf` takes.
const requestFields = { namespace: true, consistency: true, timeoutMs: true, signal: true } as const;
const ttlFields = { ttlSeconds: true, ttl: true } as const;
const conditionFields = { ifMatch: true, ifNoneMatch: true, idempotencyKey: true } as const;
const write = {
  ...requestFields,
  ...ttlFields,
  ...conditionFields,
  context: true,
  expiresAt: true,
  overlap: true,
} as const;
const mediaFields = { contentType: true, encoding: true } as const;

export const CLIENT = namesOf<Options.ClusterOptions>({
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
  merge: true,
  whole: true,
  fetch: true,
  ca: true,
  clientCertificate: true,
});

/** For `ledger` and `restore`. */
export const REQUEST = namesOf<Options.RequestOptions>(requestFields);
/** For reads that take no `schema`: `getRaw` and `batch`. */
export const READ = namesOf<Options.ReadOptions>({ ...requestFields, maxStalenessMs: true });
export const GET: Accepted = [...READ, 'schema'];
/**
 * For both arguments of a listing, because other clients divide the options between them differently. `batchSize` and
 * `count` are their names for the page size.
 */
export const LIST: Accepted = [
  ...namesOf<ListRange>({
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
  }),
  ...READ,
  'maxItems',
  'batchSize',
  'count',
];

const watchFields = { namespace: true, signal: true, onError: true } as const;
export const WATCH: Accepted = [
  'prefix',
  'key',
  ...namesOf<WatchOptions>({ ...watchFields, cursor: true, onReset: true, values: true, progressMs: true }),
];
export const MIRROR: Accepted = ['prefix', 'key', ...namesOf<MirrorOptions>(watchFields)];
export const LOCK = namesOf<LockOptions>({ namespace: true, ttlSeconds: true, waitMs: true, signal: true });

/** For `putText`, `putRaw`, `createText` and `createRaw`. */
export const WRITE = namesOf<Options.WriteOptions>(write);
export const DELETE = namesOf<Options.DeleteOptions>({
  ...requestFields,
  ...conditionFields,
  context: true,
  overlap: true,
  valueContext: true,
});
export const CREATE = namesOf<Options.CreateValueOptions & Options.WriteOptions>({
  ...write,
  ...mediaFields,
  schema: true,
});
export const PUT = namesOf<Options.PutOptions>({
  ...write,
  ...mediaFields,
  valueContext: true,
  siblings: true,
  schema: true,
});
export const UPDATE = namesOf<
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
});
/** For `touch`, which only sets a TTL. Also the base of the other partial updates: `merge` and `increment`. */
export const EDIT = namesOf<Options.RequestOptions & Pick<Options.WriteOptions, keyof typeof conditionFields>>({
  ...requestFields,
  ...conditionFields,
});
export const MERGE: Accepted = [
  ...EDIT,
  ...namesOf<Omit<Options.MergeOptions, keyof Options.EditOptions>>({ ...ttlFields, context: true, create: true }),
];
export const INCREMENT: Accepted = [
  ...EDIT,
  ...namesOf<Omit<Options.IncrementOptions, keyof Options.EditOptions>>({
    ...ttlFields,
    create: true,
    min: true,
    max: true,
  }),
];
export const DELETE_PREFIX = namesOf<Options.DeletePrefixOptions>({
  ...requestFields,
  maxStalenessMs: true,
  dryRun: true,
  onProgress: true,
  onIncomplete: true,
});

const transactionFields = { namespace: true, timeoutMs: true, signal: true, idempotencyKey: true } as const;
export const TRANSACT = namesOf<Transactions.TransactOptions>({ ...transactionFields, forUpdate: true });
export const TRANSACTION = namesOf<Transactions.TransactionOptions>({
  ...transactionFields,
  readOnly: true,
  retryForMs: true,
});
export const TRANSACTION_PUT = namesOf<Transactions.TransactionPutOptions>({
  ...ttlFields,
  ...mediaFields,
  expiresAt: true,
  keepTtl: true,
});
export const TRANSACTION_INCREMENT = namesOf<Transactions.TransactionIncrementOptions>({
  ...ttlFields,
  min: true,
  max: true,
});
export const TRANSACTION_MERGE = namesOf<Transactions.TransactionMergeOptions>({ ...ttlFields, create: true });
