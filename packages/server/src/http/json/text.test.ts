import { PAUSE_BYTES } from '@meridian/core/base/json/scanner';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { finish } from './finish.testing.ts';
import { escapeText, jsonStringLength, unescapeText } from './text.ts';

const escaped = (text: string) => Buffer.concat(finish(escapeText(Buffer.from(text))).result).toString();
const unescaped = (json: string) => finish(unescapeText(Buffer.from(json))).result?.toString();

const anyText = fc.string({ unit: 'binary' });

describe('text in JSON', () => {
  it('is escaped as JSON.stringify does it, to a length that is known in advance', async () => {
    await fc.assert(
      fc.property(anyText, (binary) => {
        const text = binary.toWellFormed();
        expect(`"${escaped(text)}"`).toBe(JSON.stringify(text));
        expect(jsonStringLength(Buffer.from(text))).toBe(Buffer.byteLength(JSON.stringify(text)));
      }),
    );
  });

  it('is read as JSON.parse does it, unless UTF-8 cannot encode it', async () => {
    const unit = fc.integer({ min: 0, max: 0xffff }).map((code) => `\\u${code.toString(16).padStart(4, '0')}`);
    const pair = fc.string({ unit: 'grapheme', minLength: 1 }).map((text) => JSON.stringify(text).slice(1, -1));
    const json = fc
      .array(fc.oneof(unit, pair, fc.constantFrom('\\/', '\\b', '\\uD83D\\uDE00', '\\uD83D')))
      .map((parts) => `"${parts.join('')}"`);
    await fc.assert(
      fc.property(json, (sent) => {
        const text = JSON.parse(sent) as string;
        expect(unescaped(sent)).toBe(text.isWellFormed() ? text : undefined);
      }),
      { numRuns: 1000 },
    );
    expect(unescaped('5')).toBeUndefined();
  });

  it('is converted with pauses', () => {
    const text = '"\u0001\u00e9'.repeat(PAUSE_BYTES);
    expect(`"${escaped(text)}"` === JSON.stringify(text)).toBe(true);
    expect(unescaped(JSON.stringify(text)) === text).toBe(true);
    expect(finish(escapeText(Buffer.from(text))).pauses).toBe(3);
    expect(finish(unescapeText(Buffer.from(JSON.stringify(text)))).pauses).toBeGreaterThan(5);
  });
});
