import { DatabaseError } from 'pg';
import { describe, expect, it } from 'vitest';
import { isPermanent, toPostgresFailure } from './failures.ts';

function serverError(code: string, message = 'said the server', detail?: string): DatabaseError {
  return Object.assign(new DatabaseError(message, 0, 'error'), { code, detail });
}

describe('a failure of the database', () => {
  it.each([
    ['40001', 'undone'],
    ['40P01', 'undone'],
    ['55P03', 'undone'],
    ['57014', 'undone'],
    ['57P01', 'lost'],
    ['57P02', 'lost'],
    ['57P03', 'lost'],
    ['53300', 'lost'],
    ['25006', 'lost'],
    ['25P03', 'lost'],
    ['25P04', 'lost'],
    ['26000', 'lost'],
    ['08006', 'lost'],
    ['XX000', 'lost'],
    ['53100', 'full'],
    ['23505', 'refused'],
    ['42P01', 'refused'],
    ['28P01', 'refused'],
  ])('of SQLSTATE %s is %s', (code, kind) => {
    expect(toPostgresFailure(serverError(code))).toMatchObject({ kind, code, isFromServer: true });
  });

  it('of the network means a lost connection, and has a readable message', () => {
    const rejected = Object.assign(new Error('connect ECONNREFUSED 10.0.0.1:5432'), { code: 'ECONNREFUSED' });
    expect(toPostgresFailure(rejected)).toMatchObject({
      kind: 'lost',
      message: 'connection refused',
      isFromServer: false,
    });
    // Looks like an SQLSTATE, but is not one.
    expect(toPostgresFailure(Object.assign(new Error('write EPIPE'), { code: 'EPIPE' }))).toMatchObject({
      kind: 'lost',
    });
    expect(toPostgresFailure(new Error('Connection terminated unexpectedly'))).toMatchObject({ kind: 'lost' });
  });

  it('of this program is not temporary', () => {
    expect(toPostgresFailure(new TypeError('x is not a function')).kind).toBe('refused');
  });

  it('contains no key and no value', () => {
    const failure = toPostgresFailure(
      serverError('23505', 'duplicate key value violates "records_pkey"\nsecret', 'Key (key)=(secret) already exists.'),
    );
    expect(JSON.stringify([failure, failure.message, failure.cause ?? ''])).not.toContain('secret');
    expect(toPostgresFailure(serverError('57P01', 'two\nlines')).message).toBe('two lines (SQLSTATE 57P01)');
  });

  it('is permanent if waiting does not help', () => {
    expect(['28P01', '3D000', '42501'].map((code) => isPermanent(toPostgresFailure(serverError(code))))).toEqual([
      true,
      true,
      true,
    ]);
    expect(['57P03', '23505', '40001'].map((code) => isPermanent(toPostgresFailure(serverError(code))))).toEqual([
      false,
      false,
      false,
    ]);
  });
});
