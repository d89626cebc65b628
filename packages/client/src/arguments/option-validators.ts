// Validates the options that an application passes to the client, since JavaScript callers have no type checks.
// Each option has a validator, called its *kind*. Some are easy to confuse:
// - `NUMBER` accepts finite numbers. `LIMIT` also accepts `Infinity`.
// - `TEXT` accepts any valid Unicode. `HEADER` accepts only text that an HTTP header can carry.
// - `TTL` (seconds) and `TIME` (a date) take `null` to mean that the value never expires. So they are not `optional`.

import {
  BOOLEAN,
  BOUND,
  ENDPOINT,
  ENDPOINTS,
  HEADER,
  isRecord,
  LIMIT,
  NUMBER,
  optional,
  RECEIPT,
  SESSION,
  SIBLINGS,
  TEXT,
  TIME,
  TTL,
  type Validator,
  validateArgument,
  validatorOf,
} from './validators.ts';

const isFunction = (given: unknown): boolean => typeof given === 'function';
const FUNCTION = validatorOf('a function.', isFunction);
const MERGE = validatorOf(
  "'fields', or a function that combines siblings (concurrently written values).",
  (given) => given === 'fields' || isFunction(given),
);
const SIGNAL = validatorOf('the `signal` of an AbortController.', (given) => isFunction(Object(given).throwIfAborted));
const SCHEMA = validatorOf('a Standard Schema, such as a Zod or Valibot schema.', (given) =>
  isFunction(Object(given)['~standard']?.validate),
);
const isPem = (given: unknown): boolean => typeof given === 'string' || ArrayBuffer.isView(given);
const CA_CERTIFICATES = validatorOf('the PEM text of a certificate, or an array of them.', (given) =>
  [given].flat().every(isPem),
);
/** Accepts anything here. The only code that uses such an option validates it, and rejects it by name with its own error. */
const VALIDATED_LATER = validatorOf('anything.', () => true);

/**
 * The validator of each option, which is the same in every call that takes it.
 * Conditions, such as `ifMatch`, and the bounds `min` and `max` are not `optional`. `ifMatch: null` usually comes from
 * a read that found nothing, and must not turn into an unconditional write.
 * Some options treat `false` as absent, so that a caller can write `schema: isStrict && mySchema`.
 */
const KINDS = {
  endpoint: optional(ENDPOINT),
  endpoints: optional(ENDPOINTS),
  token: VALIDATED_LATER,
  session: optional(SESSION),
  maxInFlight: optional(LIMIT),
  autoBatch: optional(BOOLEAN),
  retryUnsent: optional(BOOLEAN),
  receipt: optional(RECEIPT),
  parse: optional(FUNCTION),
  fetch: optional(FUNCTION),
  ca: optional(CA_CERTIFICATES),
  clientCertificate: optional(validatorOf('`{ certificate, key }`, both as PEM text.', isRecord), false),

  namespace: VALIDATED_LATER,
  consistency: optional(TEXT),
  timeoutMs: optional(NUMBER),
  signal: optional(SIGNAL),
  maxStalenessMs: optional(NUMBER),
  schema: optional(SCHEMA, false),

  ttlSeconds: TTL,
  ttl: TTL,
  expiresAt: TIME,
  keepTtl: optional(BOOLEAN),
  contentType: optional(TEXT),
  encoding: optional(TEXT),
  context: HEADER,
  valueContext: optional(HEADER),
  siblings: optional(SIBLINGS, false),
  overlap: optional(HEADER),
  ifMatch: TEXT,
  ifNoneMatch: HEADER,
  idempotencyKey: optional(TEXT),
  min: NUMBER,
  max: NUMBER,
  create: optional(BOOLEAN),
  whole: optional(BOOLEAN),
  merge: optional(MERGE, false),

  // `BOUND` accepts a string that selects keys: a key, a prefix, or one end of a range.
  key: BOUND,
  prefix: optional(BOUND),
  start: optional(BOUND),
  end: optional(BOUND),
  // 0 counts as no cursor, because programs ported from Redis start a scan with it.
  cursor: optional(TEXT, '', 0, false),
  reverse: optional(BOOLEAN),
  values: optional(BOOLEAN),
  conflicts: optional(BOOLEAN),
  sizes: optional(BOOLEAN),
  pageSize: optional(LIMIT),
  batchSize: optional(LIMIT),
  count: optional(LIMIT),
  limit: optional(LIMIT),
  maxItems: optional(LIMIT),
  dryRun: optional(BOOLEAN),
  onProgress: optional(FUNCTION, false),
  onIncomplete: optional(FUNCTION, false),

  forUpdate: optional(BOOLEAN),
  readOnly: optional(BOOLEAN),
  retryForMs: optional(LIMIT),
  waitMs: optional(LIMIT),
  progressMs: optional(NUMBER),
  onError: optional(FUNCTION, false),
  onReset: optional(FUNCTION, false),

  roles: VALIDATED_LATER,
  purge: optional(BOOLEAN),
  id: TEXT,
  replace: optional(BOOLEAN),
  repeated: optional(BOOLEAN),
  publicKey: TEXT,
  takeOver: optional(BOOLEAN),
  region: TEXT,
} satisfies Record<string, Validator<unknown>>;

export type OptionName = keyof typeof KINDS;

/**
 * Validates one option, and returns its plain value.
 * @throws MeridianRequestError INVALID_PARAMETER if the value is of the wrong kind
 */
export function option(name: OptionName, given: unknown): unknown {
  return given === undefined ? undefined : validateArgument<unknown>(name, given, KINDS[name]);
}

/**
 * Copies the named options as plain values, so that what was validated is what is sent.
 * @throws MeridianRequestError INVALID_PARAMETER for an option of the wrong kind
 */
export function plainOptions(given: object, names: readonly OptionName[]): Record<string | symbol, unknown> {
  const options: Record<string, unknown> = {};
  for (const name of names) if (name in given) options[name] = option(name, Reflect.get(given, name));
  return options;
}
