import { describe, expect, it } from 'vitest';
import { ERRORS } from '../../../core/src/base/errors.ts';
import type { HttpResponse } from './messages.ts';
import { outcomeOfResponse, repeatedEffectOf } from './outcomes.ts';

const respond = (status: number, body: object = {}): HttpResponse => ({
  status,
  headers: new Headers(),
  bytes: new TextEncoder().encode(JSON.stringify(body)),
});

describe('outcomeOfAnswer', () => {
  it('is not-applied for exactly the errors which say that nothing was applied', () => {
    const codes = (outcome: string) =>
      Object.entries(ERRORS)
        .filter(([code, { status }]) => outcomeOfResponse(respond(status, { code })) === outcome)
        .map(([code]) => code);
    expect(codes('not-applied')).toEqual([
      'REQUEST_TIMEOUT',
      'QUORUM_UNAVAILABLE',
      'REPLICA_UNAVAILABLE',
      'SESSION_NOT_COVERED',
      'TOO_STALE',
      'SHUTTING_DOWN',
      'STORE_UNAVAILABLE',
      'STORE_FULL',
    ]);
    expect(codes('unknown')).toEqual(['INTERNAL', 'OUTCOME_UNKNOWN']);
  });

  it('is unknown for errors of proxies and for unknown codes', () => {
    for (const body of [{}, { code: 'NEW_CODE' }])
      expect([408, 502, 503, 504].map((status) => outcomeOfResponse(respond(status, body)))).toEqual(
        Array(4).fill('unknown'),
      );
    expect([200, 404, 429].map((status) => outcomeOfResponse(respond(status)))).toEqual(Array(3).fill('decided'));
  });
});

describe('repeatedEffectOf', () => {
  it('is none for reads, and same for changes with an idempotency key', () => {
    const path = '/kv/a';
    const headers = { 'idempotency-key': 'one' };
    expect(repeatedEffectOf({ method: 'GET', path })).toBe('none');
    expect(repeatedEffectOf({ method: 'PUT', path, headers })).toBe('same');
    expect(repeatedEffectOf({ method: 'PUT', path, headers: { 'idempotency-key': undefined } })).toBe('again');
    expect(repeatedEffectOf({ method: 'PATCH', path })).toBe('again');
    expect(repeatedEffectOf({ method: 'POST', path, repeated: 'none' })).toBe('none');
  });
});
