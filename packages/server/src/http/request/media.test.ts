import { describe, expect, it } from 'vitest';
import { negotiateResponseForm } from './media.ts';

describe('negotiateResponseForm', () => {
  it.each([
    [undefined, 'envelope'],
    ['application/octet-stream;q=0.9, application/json;q=0.1', 'bytes'],
    ['application/octet-stream;q=0.1, */*', 'envelope'],
    ['application/json;q=0, application/octet-stream', 'bytes'],
    ['APPLICATION/OCTET-STREAM', 'bytes'],
    ['application/json;q=0, */*;q=0.1', 'bytes'],
    ['application/json;q=0, application/*', 'bytes'],
    ['application/json;write-id=0', 'envelope'],
    ['application/json, application/json;write-id=0', 'envelope'],
    ['application/*', 'envelope'],
    ['image/png', 'bytes'],
    ['image/avif,image/*;q=0.8,*/*;q=0.5', 'bytes'],
    ['application/json, image/png, */*', 'envelope'],
    ['image/gif, */*;q=0.1', 'envelope'],
  ] as const)('chooses the form for %s', (accept, form) => {
    expect(negotiateResponseForm(accept, 'image/png; a=b')).toBe(form);
  });

  it.each(['image/gif', '*/*;q=0', 'application/octet-stream;q=0', 'application/json;q=x'])('rejects %s', (accept) => {
    expect(() => negotiateResponseForm(accept, 'image/png')).toThrow(/"Accept" must allow/);
  });
});
