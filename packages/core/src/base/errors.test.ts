import { describe, expect, it } from 'vitest';
import { ERRORS, isErrorCode, MeridianError } from './errors.ts';

describe('the table of errors', () => {
  it('has a status and a title for each error', () => {
    for (const [code, { status, title }] of Object.entries(ERRORS)) {
      expect(code).toMatch(/^[A-Z_]+$/);
      expect(status >= 400 && status < 600, code).toBe(true);
      expect(title, code).toMatch(/^[A-Z].*[^.]$/);
    }
  });

  it('advises to check the outcome if a write may have taken effect', () => {
    expect(ERRORS.OUTCOME_UNKNOWN).toMatchObject({ status: 504, retry: 'check' });
  });

  it('recognises its codes, but not unknown ones or names of object members', () => {
    expect(isErrorCode('STORE_FULL')).toBe(true);
    for (const text of ['', 'store_full', 'toString', '__proto__', 'constructor'])
      expect(isErrorCode(text)).toBe(false);
  });

  it('gives an error its status and details', () => {
    const error = new MeridianError('QUORUM_UNAVAILABLE', 'two of three are away', { required: 2, reached: 1 });
    expect(error).toMatchObject({
      status: 503,
      code: 'QUORUM_UNAVAILABLE',
      message: 'two of three are away',
      figures: { required: 2, reached: 1 },
    });
    expect(new MeridianError('INTERNAL', 'x').figures).toEqual({});
  });
});
