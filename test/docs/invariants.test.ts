import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';

const page = readFileSync(new URL('../../docs/internals/testing.md', import.meta.url), 'utf8');

describe('docs/internals/testing.md', () => {
  it('numbers the invariants from 1 on', () => {
    const numbers = [...page.matchAll(/^\| (\d+) \| /gm)].map(([, number]) => Number(number));
    expect(numbers).toEqual(Array.from({ length: 33 }, (_none, at) => at + 1));
  });
});
