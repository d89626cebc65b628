// Draws the parts that HTTP requests share: headers, values and edits.

import { acceptHeaderOf, parseTicket } from '@meridian/core/base/write-id';
import * as values from './boundaries.ts';
import { type Boundaries, times } from './draws.ts';
import { type Scope, shareIn } from './scope.ts';
import type { Fields, Late, Text } from './steps.ts';

const ONE: Boundaries<string> = { within: ['1'] };
const ANY: Boundaries<string> = { within: ['*'] };
const WRITE_IDS: Boundaries<{ readonly lane: number; readonly sequence: number; readonly nonce: number }> = {
  within: [
    { lane: 0, sequence: 0, nonce: 0 },
    { lane: 999_999_999, sequence: 999_999_999_999_999, nonce: 999_999_999 },
  ],
};

export function levelQuery({ draws }: Scope): Fields {
  return { consistency: draws.maybe(0.3, values.LEVELS) };
}

export function readQuery(scope: Scope): Fields {
  return { ...levelQuery(scope), 'max-staleness': scope.draws.maybe(0.1, values.STALENESS) };
}

export function commonHeaders({ draws }: Scope): Fields {
  return {
    'Meridian-Session': draws.maybe(0.4, values.SESSIONS),
    'Meridian-Timeout': draws.maybe(0.2, values.TIMEOUTS),
    'Meridian-Receipt': draws.maybe(0.1, ONE),
    'X-Request-Id': draws.maybe(0.3, values.REQUEST_IDS),
  };
}

export function readHeaders(scope: Scope): Fields {
  return { ...commonHeaders(scope), 'Meridian-Max-Staleness': scope.draws.maybe(0.05, values.STALENESS) };
}

export function optimisticRead(scope: Scope): Fields {
  return { 'Meridian-Guess': scope.draws.maybe(shareIn(scope, 'strong', 0.2), ONE) };
}

export function conditions(scope: Scope, key: string): { ifMatch?: Text | undefined; ifNoneMatch?: Text | undefined } {
  const { draws } = scope;
  if (!draws.chance(shareIn(scope, 'strong', 0.45))) return {};
  return draws.chance(0.7) ? { ifMatch: draws.from(values.IF_MATCH)(key) } : { ifNoneMatch: draws.from(ANY) };
}

export function conditionHeaders(scope: Scope, key: string): Fields {
  const { ifMatch, ifNoneMatch } = conditions(scope, key);
  return {
    'If-Match': ifMatch,
    'If-None-Match': ifNoneMatch,
    'Meridian-Turn': scope.draws.maybe(0.15, values.RESERVATIONS),
  };
}

export function context({ draws }: Scope, key: string, share: number): Text | undefined {
  return draws.maybe(share, values.CONTEXTS)?.(key);
}

export function idempotencyKey(scope: Scope): string | undefined {
  return scope.draws.maybe(shareIn(scope, 'strong', 0.3), values.IDEMPOTENCY_KEYS);
}

/** The `Accept` header by which the TypeScript client names a write. */
export function writeId({ draws }: Scope): Late<string> {
  const id = { ...draws.from(WRITE_IDS), client: draws.id(draws.pick([8, 32])), isRetry: false };
  const hasTicket = draws.chance(0.7);
  return ({ ticket = '' }) => acceptHeaderOf({ ...id, ticket: hasTicket ? parseTicket(ticket) : undefined });
}

export function writeHeaders(scope: Scope, key: string, contextShare: number): Fields {
  const seen = context(scope, key, contextShare);
  return {
    ...commonHeaders(scope),
    ...conditionHeaders(scope, key),
    'Idempotency-Key': idempotencyKey(scope),
    'Meridian-Context': seen,
    'Meridian-Overlap': scope.draws.maybe(seen === undefined ? 0.02 : 0.6, values.OVERLAPS),
    Accept: scope.draws.chance(0.3) ? writeId(scope) : undefined,
  };
}

/** A value with its options, as in the body of a put. */
export function envelope(scope: Scope, key: string): object {
  const { draws } = scope;
  const expiry = draws.maybe(0.25, values.EXPIRY_TIMES);
  const options = {
    ttl: draws.maybe(0.3, values.TTLS),
    expiresAt: expiry && (((seen) => new Date(expiry(seen)).toISOString()) satisfies Late),
    valueContext: context(scope, key, 0.1),
    siblings: draws.chance(0.05) ? [{ valueContext: context(scope, key, 1) }] : undefined,
  };
  if (draws.chance(0.5)) return { value: draws.from(values.JSON_VALUES), ...options };
  const value = Buffer.from(draws.from(values.TEXTS)).toString('base64');
  return { value, encoding: 'base64', contentType: draws.from(values.CONTENT_TYPES), ...options };
}

/** An object with the same member under each of its names. */
function fieldsOf({ draws }: Scope, member: unknown): object {
  const count = draws.from(values.FIELD_COUNTS);
  const names = times(count, (at) => (at === 0 ? draws.from(values.FIELD_NAMES) : `field${at}`));
  const fields = Object.fromEntries(names.map((name) => [name, member]));
  return draws.chance(0.2) ? { inner: fields } : fields;
}

const amount = ({ draws }: Scope) => JSON.rawJSON(draws.from(values.AMOUNTS));

/** The edits of a `PATCH`, each with its name as an operation, and the type of key that it suits. */
export const EDITS = [
  {
    op: 'increment',
    suits: 'number',
    draw: (scope: Scope): object => ({
      increment: amount(scope),
      min: scope.draws.maybe(shareIn(scope, 'strong', 0.25), values.BOUNDS),
      max: scope.draws.maybe(shareIn(scope, 'strong', 0.25), values.BOUNDS),
      ttl: scope.draws.maybe(0.3, values.TTLS),
      create: scope.draws.maybe(0.05, values.FLAGS),
    }),
  },
  {
    op: 'increment',
    suits: 'object',
    draw: (scope: Scope): object => ({
      increment: fieldsOf(scope, amount(scope)),
      ttl: scope.draws.maybe(0.3, values.TTLS),
    }),
  },
  { op: 'touch', suits: 'text', draw: ({ draws }: Scope): object => ({ ttl: draws.from(values.TTLS) }) },
  {
    op: 'merge',
    suits: 'object',
    draw: (scope: Scope): object => {
      const { draws } = scope;
      const removeWith = draws.maybe(0.5, values.REMOVE_WITH);
      return {
        merge: fieldsOf(scope, draws.chance(0.4) ? (removeWith ?? null) : draws.pick([null, 1, 'text', { a: 1 }])),
        removeWith,
        create: draws.maybe(0.4, values.FLAGS),
        ttl: draws.maybe(0.3, values.TTLS),
      };
    },
  },
] as const;
