import type { ValueSeen } from '@meridian/client/api/types';
import { parseExact } from '@meridian/client/exact-json';
import { describe, expect, it } from 'vitest';
import { latestExpiryOf, suggestCombination } from './combine.ts';

const seen = (value: unknown, more: Partial<ValueSeen> = {}): ValueSeen => ({ value, region: 'us', time: '', ...more });

function ofJson(...texts: readonly string[]) {
  const combination = suggestCombination(texts.map((text) => seen(parseExact(text))));
  return [combination?.text.replaceAll(/\s/g, ''), combination?.unmergedPaths];
}

describe('a combination of concurrent values', () => {
  it('has all fields and items, and names the fields for which it took the winner', () => {
    expect(
      ofJson('{"items":{"tea":3},"tags":["a","a"],"id":1}', '{"items":{"tea":2,"jam":1},"tags":["b","a"],"id":1}'),
    ).toEqual(['{"items":{"tea":3,"jam":1},"tags":["a","a","b"],"id":1}', [['items', 'tea']]]);
    expect(suggestCombination([seen(1), seen([2])])).toBeUndefined();
  });

  it('keeps all digits, and fields of any name', () => {
    expect(ofJson('{"n":12345678901234567890}', '{"n":12345678901234567891,"__proto__":{"a":1.0}}')).toEqual([
      '{"n":12345678901234567890,"__proto__":{"a":1.0}}',
      [['n']],
    ]);
  });

  it('lives as long as the longest of them', () => {
    const [soon, late] = ['2030-01-01T00:00:00.000Z', '2031-01-01T00:00:00.000Z'];
    const until = (...times: readonly (string | null)[]) =>
      latestExpiryOf(times.map((expiresAt) => seen(1, { expiresAt })));
    expect([until(soon, late, soon), until(soon, null)]).toEqual([late, null]);
  });

  it('has the lines of all texts', () => {
    const texts = ['a\nb', 'a\nc'].map((text) => seen(text, { contentType: 'text/plain; charset=utf-8' }));
    expect(suggestCombination(texts)?.text).toBe('a\nb\nc');
  });

  it('keeps lines and items as often as any value has them', () => {
    const texts = ['[a]\non', '[a]\non\n[b]\non'].map((text) => seen(text, { contentType: 'text/plain' }));
    expect(suggestCombination(texts)?.text).toBe('[a]\non\n[b]\non');
    expect(ofJson('["a"]', '["a","a"]', '["a","a"]')).toEqual(['["a","a"]', []]);
  });

  it('does not join texts of one line, or versions of what may be one object in an array', () => {
    const texts = ['5', '7'].map((text) => seen(text, { contentType: 'text/plain' }));
    expect(suggestCombination(texts)).toBeUndefined();
    expect(ofJson('{"a":[{"n":1}]}', '{"a":[{"n":2}]}')).toEqual(['{"a":[{"n":1}]}', [['a']]]);
    expect(ofJson('[{"n":1}]', '[{"n":1},{"n":2}]')).toEqual(['[{"n":1},{"n":2}]', []]);
  });

  it('does not exist for bytes, or for values of different types', () => {
    const bytes = seen('/w==', { encoding: 'base64', contentType: 'image/png' });
    const hash = seen({ a: '1' }, { contentType: 'application/json;kind=hash' });
    expect([suggestCombination([bytes, bytes]), suggestCombination([seen({}), hash])]).toEqual([undefined, undefined]);
  });
});
