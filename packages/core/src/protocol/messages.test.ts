import { createHash } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MalformedBytes } from '../base/bytes.ts';
import { requireShape, type Shape, text, wholeNumber } from '../base/shape.ts';
import * as asked from './calls.ts';
import { EXTRA, readExtraField, withExtras } from './extra-fields.ts';
import * as wire from './messages.ts';
import { PROTOCOL_VERSION, PROTOCOL_VERSION_MIN } from './protocol.ts';
import { wireShapes } from './wire-shapes.testing.ts';

/** Hash of the message shapes of each protocol version. Add lines for new versions, but never change one that was released. */
const SHAPES_BY_VERSION: Readonly<Record<number, string>> = {
  19: 'fbeec1cdce96dbea7bafd47c8e6beb04db9c5e908de8175f2e6372f21ae68b08',
  20: 'fbeec1cdce96dbea7bafd47c8e6beb04db9c5e908de8175f2e6372f21ae68b08',
};

/** All versions that this program supports. */
const SUPPORTED = Array.from(
  { length: PROTOCOL_VERSION - PROTOCOL_VERSION_MIN + 1 },
  (_, at) => PROTOCOL_VERSION_MIN + at,
);

describe('the protocol', () => {
  it.each(SUPPORTED)('does not change in version %i', (version) => {
    const hash = createHash('sha256').update(wireShapes()).digest('hex');
    expect(hash, 'Released nodes cannot read these messages. Add a version here and in protocol.ts.').toBe(
      SHAPES_BY_VERSION[version],
    );
  });

  it('has a hash for every version', () => {
    expect(Object.keys(SHAPES_BY_VERSION).map(Number)).toEqual(SUPPORTED);
  });

  it('includes every field of every message and result in the hash', () => {
    for (const shape of [
      asked.readResult,
      asked.mergeResult,
      asked.writeResult,
      asked.scanResult,
      asked.statusResult,
      asked.fetchResult,
      asked.registerResult,
      asked.changeResult,
      asked.consultResult,
      asked.latestResult,
    ]) {
      expect(wireShapes()).toContain(shape.name);
    }
    for (let kind = wire.HELLO; kind <= wire.ECHO; kind++) expect(wireShapes()).toContain(`(${kind}, `);
  });
});

const bytes = Uint8Array.of(1, 2);
const vector = [
  ['us-1.a1', 3],
  ['eu-1.b2', 9],
];
const rows = [['shop.1\0cart', bytes]];
const calls = {
  read: [asked.READ, 'shop.1\0k', null],
  'read within a session': [asked.READ, 'shop.1\0k', vector],
  merge: [asked.MERGE, rows],
  write: [asked.WRITE, 'shop.1\0k', bytes, 'text/plain', 1000, [vector, null], [], 'eventual', 0],
  'write after one of its own': [
    asked.WRITE,
    'shop.1\0k',
    bytes,
    '',
    null,
    [vector, ['us-1.a1', 7]],
    [],
    'eventual',
    0,
  ],
  'delete without context': [asked.WRITE, 'shop.1\0k', null, '', null, null, vector, 'quorum', 1],
  scan: [asked.SCAN, 'a', 'b', 100, 1000, vector, false],
  'scan in reverse': [asked.SCAN_BACK, 'a', 'b', 100, 1000, vector, true],
  status: [asked.STATUS],
  fetch: [asked.FETCH, ['a', 'b']],
  'questions about registers': [asked.REGISTER, ['shop.1\0k', 'shop.1\0l'], bytes],
  change: [asked.CHANGE, 'shop.1\0k', 'hash', bytes, 'text/plain', 1000, vector, 'versions', [3, 4]],
  'change that deletes': [asked.CHANGE, 'shop.1\0k', null, null, '', null, [], 'always', []],
  consult: [asked.CONSULT, 'shop.1\0k'],
};
const request = (call: unknown) => [wire.REQUEST, 1, 'request-1', 500, call];
const messages: Readonly<Record<string, readonly unknown[]>> = {
  hello: [wire.HELLO, 'us-1', 'us-1.a1', 7, true, vector],
  follow: [wire.FOLLOW, 'us-1.a1', 'eu-1.b2', 7, 5, false, 1],
  changes: [wire.REPLICATION_BATCH, 'us-1.a1', 'eu-1.b2', 5, 7, true, rows, 1],
  applied: [wire.APPLIED, 'us-1.a1', 'eu-1.b2', 7, 7],
  ping: [wire.PING, 1, 'us-1.a1', 7, true, [], 9, true],
  pong: [wire.PONG, 1],
  origin: [wire.ORIGIN, 'a1', 'shop', ['store'], false, ['us-1.a1'], false],
  echo: [wire.ECHO, false, bytes],
  chosen: [wire.CHOSEN, 'us-1.a1/x1', ['shop.1\0k'], [7]],
  'chosen of nothing': [wire.CHOSEN, '', [], []],
  answer: [wire.RESPONSE, 1, null, { any: ['thing'] }],
  failure: [wire.RESPONSE, 1, ['STORE_FULL', 'the disk is full', '{}'], null],
  ...Object.fromEntries(Object.entries(calls).map(([name, call]) => [name, request(call)])),
};
const each = Object.entries(messages);

const isMessage = (value: unknown): boolean => {
  try {
    return wire.checkMessage(value) === value;
  } catch (error) {
    if (error instanceof MalformedBytes) return false;
    throw error;
  }
};

describe.each(each)('a message of kind %s', (_name, message) => {
  it('is accepted', () => {
    expect(isMessage(message)).toBe(true);
  });

  it('is rejected with a missing or an additional field', () => {
    expect(isMessage(message.slice(0, -1))).toBe(false);
    expect(isMessage([...message, null])).toBe(false);
    expect(isMessage([...message, 0])).toBe(false);
  });

  it('is rejected with a field of a wrong type', () => {
    message.forEach((_, at) => {
      if (message[0] === wire.RESPONSE && at === 3) return; // Results differ by call.
      for (const wrong of [undefined, Number.NaN, -1, 0.5, 2 ** 53, 1n, () => 0, {}, new Map(), Symbol('x')]) {
        expect(isMessage(message.with(at, wrong)), `field ${at}`).toBe(false);
      }
    });
  });

  it('is rejected unless it is an array', () => {
    expect(isMessage(Object.assign({ length: message.length }, message))).toBe(false);
  });
});

describe('extra fields', () => {
  const greeting = messages.hello as unknown as wire.Hello;
  const extended = withExtras(greeting, [[EXTRA.versions, '1.2.3']]);

  it('can follow any message', () => {
    for (const [, message] of each) {
      const sent = withExtras(message as unknown as wire.Message, [[EXTRA.layout, [1, 2]]]);
      expect(isMessage(sent)).toBe(true);
    }
  });

  it('are found by their tag if they have the expected shape', () => {
    expect(readExtraField(extended, EXTRA.versions, text(64))).toBe('1.2.3');
    expect(readExtraField(extended, EXTRA.versions, wholeNumber)).toBeUndefined();
    expect(readExtraField(extended, EXTRA.layout, text(64))).toBeUndefined();
    expect(readExtraField(greeting, EXTRA.versions, text(64))).toBeUndefined();
  });

  it('are rejected unless they are pairs of a tag and a value', () => {
    for (const wrong of [1, null, [1], [['a', 1]], [[1]], Array.from({ length: 33 }, () => [1, 1])])
      expect(isMessage([...greeting, wrong])).toBe(false);
  });
});

describe('a call', () => {
  it.each(Object.entries(calls))('%s is rejected with a missing or an additional field', (_name, call) => {
    expect(isMessage(request([...call, null]))).toBe(false);
    expect(isMessage(request(call.slice(0, -1)))).toBe(false);
  });

  it('is rejected if a text or list is too long', () => {
    expect(isMessage(request([asked.READ, 'k'.repeat(1200), null]))).toBe(true);
    expect(isMessage(request([asked.READ, 'k'.repeat(1201), null]))).toBe(false);
    expect(isMessage(request([asked.FETCH, new Array(10_000).fill('k')]))).toBe(true);
    expect(isMessage(request([asked.FETCH, new Array(10_001).fill('k')]))).toBe(false);
    expect(isMessage(request([asked.FETCH, new Array(3)]))).toBe(false);
    const registers = (count: number) => request([asked.REGISTER, new Array(count).fill('k'), bytes]);
    expect(isMessage(registers(asked.REGISTERS_MAX))).toBe(true);
    expect(isMessage(registers(asked.REGISTERS_MAX + 1))).toBe(false);
    expect(isMessage(request(calls.change.with(8, new Array(64).fill(1))))).toBe(true);
    expect(isMessage(request(calls.change.with(8, new Array(65).fill(1))))).toBe(false);
    expect(isMessage(request(calls.change.with(2, 'x'.repeat(33))))).toBe(false);
  });
});

describe('an invalid message', () => {
  it('is rejected for any invalid kind', () => {
    for (const kind of [
      'length',
      'map',
      'constructor',
      '__proto__',
      '0',
      '1',
      true,
      null,
      [0],
      1.5,
      -1,
      Number.NaN,
      Number.POSITIVE_INFINITY,
      {},
      { toString: 1 },
    ]) {
      for (const rest of [[], [1], [1, 'a', 'b', 7, 5]]) {
        expect(isMessage([kind, ...rest])).toBe(false);
        expect(isMessage(request([kind, ...rest]))).toBe(false);
      }
    }
  });

  it('is accepted if its kind may be of a later program', () => {
    expect(isMessage([40, 'new', 1])).toBe(true);
    expect(isMessage(request([40, 'new', 1]))).toBe(true);
  });

  it('never makes the check fail with another error', async () => {
    await fc.assert(
      fc.property(
        fc.anything({
          withBigInt: true,
          withDate: true,
          withMap: true,
          withNullPrototype: true,
          withTypedArray: true,
          withSparseArray: true,
        }),
        (value) => {
          isMessage(value);
        },
      ),
      { numRuns: 3_000 },
    );
  });

  it('never makes the check fail with another error, also if it is almost valid', { tags: 'ci' }, async () => {
    const anything = fc.oneof(
      fc.anything(),
      fc.constantFrom(...each.map(([, message]) => message), vector, rows, bytes, 0, 7, '', null, true),
    );
    await fc.assert(
      fc.property(
        fc.constantFrom(...each),
        fc.array(fc.tuple(fc.nat(), anything), { minLength: 1, maxLength: 3 }),
        ([, message], changes) => {
          const changed: unknown[] = [...message];
          for (const [at, value] of changes) changed[at % changed.length] = value;
          isMessage(changed);
          isMessage(request(changed));
        },
      ),
      { numRuns: 5_000 },
    );
  });
});

describe('a result', () => {
  const store = 'us-1.a1';
  const results: readonly (readonly [string, Shape<unknown>, readonly unknown[]])[] = [
    ['read', asked.readResult, [bytes, store, true, null]],
    ['merge', asked.mergeResult, [store, 2, 1]],
    ['write', asked.writeResult, [store, 7, [vector, [store, 7]], 1000, null, false, 3, 2, 1, vector]],
    ['scan', asked.scanResult, [store, rows, true, true, 12]],
    ['status', asked.statusResult, [1, 2, 3]],
    ['questions to an acceptor', asked.registerResult, [store, bytes]],
    ['change', asked.changeResult, [store, 'changed', 3, 1000, null, true, store, 1, 3, 2, vector]],
    ['consultation', asked.consultResult, [store, bytes, 1, 3, 2]],
  ];

  it.each(results)(
    'of a %s is taken, and rejected with a field too few, too many or of a wrong type',
    (_name, shape, result) => {
      expect(requireShape(shape, result)).toBe(result);
      expect(() => requireShape(shape, result.slice(1))).toThrow(MalformedBytes);
      expect(() => requireShape(shape, [...result, 1])).toThrow(MalformedBytes);
      for (let at = 0; at < result.length; at++)
        expect(() => requireShape(shape, result.with(at, -1))).toThrow(MalformedBytes);
    },
  );

  it('of a fetch has a limited number of rows', () => {
    expect(requireShape(asked.fetchResult, rows)).toBe(rows);
    expect(() => requireShape(asked.fetchResult, [['k', 'not bytes']])).toThrow(MalformedBytes);
    expect(() => requireShape(asked.fetchResult, new Array(100_001).fill(rows[0]))).toThrow(MalformedBytes);
  });
});
