import { JsonError } from '@meridian/core/base/json/scanner';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { finish } from './finish.testing.ts';
import {
  type ContainerShape,
  checkJson as checking,
  FULL_JSON_SHAPE,
  readJson,
  tryReadSimpleEnvelope,
} from './reader.ts';

const checkJson = (bytes: Uint8Array) => finish(checking(bytes)).result;
const read = (bytes: Uint8Array) => finish(readJson(bytes, FULL_JSON_SHAPE)).result;
const ENVELOPE: ContainerShape = { members: new Map([['value', 'sent']]), otherMembers: FULL_JSON_SHAPE };
const readEnvelope = (bytes: Uint8Array) => finish(readJson(bytes, ENVELOPE)).result;

/** Compares with `JSON.parse`. The intended differences (UTF-8, depth, repeated names) have tests of their own. */
function oracle(text: string): { readonly value: unknown } | undefined {
  try {
    return { value: JSON.parse(text) as unknown };
  } catch {
    return undefined;
  }
}

function outcome<Value>(run: () => Value): { readonly value: Value } | undefined {
  try {
    return { value: run() };
  } catch (error) {
    if (error instanceof JsonError) return undefined;
    throw error;
  }
}

/** Whether two values are equal, apart from their prototypes. */
const plain = (value: unknown): unknown => JSON.parse(JSON.stringify(value)) as unknown;

const jsonText = fc.oneof(
  fc.json({ maxDepth: 6, stringUnit: 'binary' }),
  fc
    .tuple(fc.json({ maxDepth: 4 }), fc.constantFrom(0, 1, 2, 4))
    .map(([text, spaces]) => JSON.stringify(JSON.parse(text), null, spaces)),
);

/** Valid JSON with a small change, because most interesting invalid texts are almost valid. */
const nearJson = fc
  .tuple(
    jsonText,
    fc.nat(),
    fc.nat(3),
    fc.string({ maxLength: 3, unit: fc.constantFrom(...Array.from('{}[]",:\\u0eE+-.1tfn \n/')) }),
  )
  .map(([text, at, cut, put]) => {
    const from = text.length === 0 ? 0 : at % text.length;
    return text.slice(0, from) + put + text.slice(from + cut);
  });

const hasDoubledName = (error: unknown) => error instanceof JsonError && error.message.includes('twice');

describe('the JSON scanner and reader', () => {
  it('accept the same texts as JSON.parse, with the same result', async () => {
    await fc.assert(
      fc.property(fc.oneof(jsonText, nearJson), (text) => {
        const bytes = Buffer.from(text.toWellFormed(), 'utf8');
        const expected = oracle(text.toWellFormed());
        expect(outcome(() => checkJson(bytes)) !== undefined).toBe(expected !== undefined);
        try {
          expect(plain(read(bytes))).toEqual(plain(expected?.value));
          expect(expected).toBeDefined();
        } catch (error) {
          if (!hasDoubledName(error) && (expected !== undefined || !(error instanceof JsonError))) throw error;
        }
      }),
      { numRuns: 3000 },
    );
  });

  it('finish for any bytes', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 64 }), (bytes) => {
        const isText = outcome(() => checkJson(bytes)) !== undefined;
        expect(isText).toBe(
          oracle(Buffer.from(bytes).toString('utf8')) !== undefined &&
            Buffer.from(Buffer.from(bytes).toString('utf8')).equals(bytes),
        );
      }),
      { numRuns: 5000 },
    );
  });

  it('return a member of the shape `sent` as the bytes that were sent', async () => {
    await fc.assert(
      fc.property(jsonText, fc.constantFrom('', ' ', '\n\t '), (text, space) => {
        const body = `{"ttl":5,${space}"value"${space}:${space}${text.toWellFormed()}${space}}`;
        const envelope = readEnvelope(Buffer.from(body)) as { ttl: number; value: Buffer };
        expect(envelope.ttl).toBe(5);
        expect(envelope.value.toString('utf8')).toBe(text.toWellFormed().trim());
      }),
      { numRuns: 500 },
    );
  });

  it('read an envelope with only a value, or a value and a TTL, in the same way as others', {
    tags: 'ci',
  }, async () => {
    const ttls = [',"ttl":1}', ', "ttl": 3600}', ' ,"ttl":1}', ',"ttl":01}', ',"ttl":-1}', ',"ttl":1.5}', ',"ttl":1}}'];
    const ends = fc.constantFrom('}', ' } ', '', '}}', ...ttls, ',"value":1}', ',}');
    let alone = 0;
    let withTtl = 0;
    await fc.assert(
      fc.property(fc.oneof(jsonText, nearJson), ends, (text, end) => {
        const body = Buffer.from(`{"value":${text.toWellFormed()}${end}`);
        const lone = told(() => tryReadSimpleEnvelope(body));
        if (lone !== undefined) expect(plain(lone)).toEqual(plain(told(() => readEnvelope(body))));
        if (typeof lone !== 'object') return;
        if ('ttl' in lone) withTtl += 1;
        else alone += 1;
      }),
      { numRuns: 4000 },
    );
    expect(Math.min(alone, withTtl)).toBeGreaterThan(200);
  });
});

/** The result, or the message of the error. */
function told<Result>(result: () => Result): Result | string {
  try {
    return result();
  } catch (error) {
    if (error instanceof JsonError) return error.message;
    throw error;
  }
}
