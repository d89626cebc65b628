import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MalformedBytes } from '../base/bytes.ts';
import { SELECT_BY_DOT } from '../record/causality/context.ts';
import { vector } from '../record/entries/record.testing.ts';
import { parseAmount } from '../record/values/amount.ts';
import type { Message } from './messages.ts';
import { checkWireMessage, decodeMessage, decodeResult, encodeMessage, encodeResult, UnknownCall } from './wire.ts';

const KEY = 'shop.1\0cart';
const BODY = Uint8Array.of(0x7b, 0x7d);
const SEEN = vector({ a: 3 });
const SENT_SEEN = [['a', 3]];
const TOTALS = new Map([['a', { sequence: 2, total: parseAmount('1.5') }]]);
const SENT_TOTALS = [['a', 2, '1.5']];
const INCREMENT = { kind: 'increment', by: '2', min: 0, max: 9, requiresInteger: true, ttlMs: null, defaultTtlMs: 5 };
const SENT_INCREMENT = [['increment', '2', '0', '9', null, null], [null], [5], null, null, true];
const TOUCH = { kind: 'touch', ttlMs: 7 };
const SENT_TOUCH = [['touch', '0', null, null, null, null], [7], [], null, null, false];
const VALUE = { body: BODY, contentType: 'text/plain', ttlMs: 5, expiresAtMs: 99 };
const CLIENT_WRITE = { lane: 1, sequence: 2, nonce: 3, sentAtMs: 4, hasTicket: true, isRetry: false };
const DELETE = { write: { key: KEY, mutation: { kind: 'delete' }, session: SEEN }, level: 'eventual' };
const SENT_DELETE = [2, KEY, null, '', null, null, SENT_SEEN, 'eventual', 0];

/** The calls whose type differs from their wire form, each with what protocol 19 sends: the call, and its extra fields. */
const EXAMPLES: Record<string, [call: object, fixed: unknown[], extras: unknown[][]]> = {
  'a delete': [{ kind: 'write', ...DELETE }, SENT_DELETE, []],
  'an increment': [
    { kind: 'write', ...DELETE, write: { ...DELETE.write, mutation: { kind: 'edit', edit: INCREMENT } } },
    SENT_DELETE,
    [[22, [null, [SENT_INCREMENT], null, true]]],
  ],
  'a create with every option': [
    {
      kind: 'write',
      write: {
        key: KEY,
        mutation: { kind: 'create', value: VALUE },
        update: { hadValue: false, edits: [TOUCH] },
        context: {
          vector: SEEN,
          extraDot: { store: 'b', sequence: 7 },
          totals: TOTALS,
          fieldTotals: new Map([[12, TOTALS]]),
          valueSelector: SELECT_BY_DOT,
          versionDigest: 5,
          inherited: SEEN,
          incarnation: { firstMs: 1, endMs: 10 },
        },
        session: SEEN,
        siblings: [{ body: BODY, contentType: '', expiresAtMs: null }],
        rejectsOverlap: 'all',
      },
      level: 'quorum',
      reservationName: 'mine',
      isOrdered: true,
    },
    [2, KEY, BODY, 'text/plain', 5, [SENT_SEEN, ['b', 7]], SENT_SEEN, 'quorum', 1],
    [
      [22, [99, [SENT_TOUCH], false, false]],
      [17, SENT_TOTALS],
      [23, [[[12, SENT_TOTALS]], 2 ** 43 + 5]],
      [29, SENT_SEEN],
      [37, [1, 11]],
      [27, true],
      [48, true],
      [60, [[BODY, '', null]]],
      [33, [true, 'mine', null]],
      [46, true],
    ],
  ],
  'an atomic step': [
    {
      kind: 'writeStep',
      accesses: [DELETE, { ...DELETE, write: { ...DELETE.write, mutation: undefined } }],
      isOrdered: true,
    },
    [
      27,
      [
        [SENT_DELETE, [], true],
        [SENT_DELETE, [], false],
      ],
    ],
    [[46, true]],
  ],
  'a strong write': [
    {
      kind: 'change',
      key: KEY,
      proposed: {
        mutation: { kind: 'edit', edit: INCREMENT },
        condition: { kind: 'seen', version: 4, orRemoved: true },
        session: SEEN,
        idempotencyId: 'id',
        clientWrite: CLIENT_WRITE,
        versionBase: 100,
      },
      reservation: { isFinal: true, name: 'mine', waitMs: null },
    },
    [7, KEY, 'id', null, '', null, SENT_SEEN, 'seen', [4, 0]],
    [
      [22, [null, [SENT_INCREMENT], null, true]],
      [90, [1, 2, 3, 4, true, false]],
      [24, 100],
      [33, [true, 'mine', null]],
    ],
  ],
  'a transaction': [
    {
      kind: 'transact',
      namespace: 'shop.1',
      hotKeys: ['a'],
      transaction: {
        steps: [
          { key: 'a', action: 'get', condition: { kind: 'always' } },
          { key: 'b', action: 'check', condition: { kind: 'versions', versions: [1, 2] } },
          { key: 'c', action: { kind: 'put', value: VALUE }, condition: { kind: 'absent', seen: 3 } },
          { key: 'd', action: { kind: 'edit', edit: TOUCH }, condition: { kind: 'present' } },
          { key: 'e', action: { kind: 'delete' }, condition: { kind: 'absent' } },
        ],
        session: SEEN,
        idempotencyRecord: { key: 'f', id: 'id' },
        isForUpdate: false,
        isOnlyRepeat: true,
        overflowingId: 'id',
        readOnlyKeys: ['b'],
      },
    },
    [
      21,
      'shop.1',
      [
        ['a', true, null, 'always', []],
        ['b', false, null, 'versions', [1, 2]],
        ['c', false, [[BODY, 'text/plain', 5, 99], null], 'absent', [3]],
        ['d', false, [null, SENT_TOUCH], 'present', []],
        ['e', false, [null, null], 'absent', []],
      ],
      SENT_SEEN,
      ['f', 'id'],
      false,
      true,
      ['a'],
    ],
    [
      [7, ['id']],
      [52, ['b']],
    ],
  ],
  'a call without the marker of another': [{ kind: 'absent', keys: [KEY] }, [10, [KEY]], []],
  'a call with a marker': [{ kind: 'keepOldRows' }, [10, []], [[150, true]]],
  'a call with another value in that marker': [{ kind: 'dropOldRows' }, [10, []], [[150, false]]],
  'a call whose marker is a field': [{ kind: 'previewDrop', from: KEY }, [10, []], [[152, KEY]]],
};

const REQUEST = { kind: 'request', id: 1, requestId: 'r', timeoutMs: 500 };
const requestOf = (call: object) => ({ ...REQUEST, call }) as Message;
const sent = (fixed: unknown, extras: unknown[] = []) =>
  checkWireMessage([6, 1, 'r', 500, fixed, ...(extras.length > 0 ? [extras] : [])]);

/** Each copy of `value` in which `replacement` stands for one part, with the path of that part. */
function* withOnePartReplaced(value: unknown, replacement: unknown, path = ''): Generator<[string, unknown]> {
  yield [path, replacement];
  if (!Array.isArray(value)) return;
  for (const [at, item] of value.entries())
    for (const [inner, changed] of withOnePartReplaced(item, replacement, `${path}/${at}`))
      yield [inner, value.with(at, changed)];
}

describe.each(Object.entries(EXAMPLES))('%s', (_name, [call, fixed, extras]) => {
  it('has the wire form of protocol 19', () => {
    expect(encodeMessage(requestOf(call))).toEqual(sent(fixed, extras));
    expect(decodeMessage(sent(fixed, extras))).toEqual(requestOf(call));
  });

  it('keeps its meaning beside an unknown extra field', () => {
    expect(decodeMessage(sent(fixed, [[9_999, 'later'], ...extras]))).toEqual(requestOf(call));
  });

  it('never gets another meaning from a malformed part', () => {
    let rejected = 0;
    for (const wrong of [-1, 0.5, {}, undefined, 'x'.repeat(2_000)])
      for (const [path, wire] of withOnePartReplaced(sent(fixed, extras), wrong)) {
        let message: Message | undefined;
        try {
          message = decodeMessage(checkWireMessage(wire));
        } catch (error) {
          expect(error, path).toBeInstanceOf(MalformedBytes);
          rejected += 1;
          continue;
        }
        // Only a position that no node reads may have any value.
        expect(message, path).toEqual(requestOf(call));
      }
    expect(rejected).toBeGreaterThan(30);
  });
});

describe('a write without a body', () => {
  it.each([
    ['a content type', SENT_DELETE.with(3, 'text/plain'), []],
    ['a TTL', SENT_DELETE.with(4, 5), []],
    ['the flag of a create', SENT_DELETE.with(8, 1), []],
    ['an expiry time', SENT_DELETE, [[22, [99, [], null, false]]]],
    ['the flag of an edit, but no edit', SENT_DELETE, [[22, [null, [], null, true]]]],
    ['an edit, but not its flag', SENT_DELETE, [[22, [null, [SENT_TOUCH], null, false]]]],
  ])('is no delete if it has %s', (_name, fixed, extras) => {
    expect(() => decodeMessage(sent(fixed, extras))).toThrow(MalformedBytes);
  });

  it.each([
    { kind: 'put', value: { ...VALUE, body: null } },
    { kind: 'put' },
    { kind: 'edit' },
    { kind: 'edit', edit: { ...INCREMENT, by: '1'.repeat(65) } },
    { kind: 'later' },
  ])('is not sent for %j', (mutation) => {
    const write = { ...DELETE.write, mutation };
    expect(() => encodeMessage(requestOf({ kind: 'write', ...DELETE, write }))).toThrow(MalformedBytes);
    const steps = [{ key: 'a', action: mutation, condition: { kind: 'always' } }];
    const transaction = { steps, session: SEEN, isForUpdate: false, isOnlyRepeat: false };
    expect(() => encodeMessage(requestOf({ kind: 'transact', namespace: 'shop.1', hotKeys: [], transaction }))).toThrow(
      MalformedBytes,
    );
  });
});

it('decodes the other writes of a batch with a malformed one', () => {
  const writes = [
    [SENT_DELETE, [[27, 'yes']]],
    [SENT_DELETE, []],
  ];
  expect(decodeMessage(sent([19, writes]))).toEqual(requestOf({ kind: 'writeMany', writes: [null, DELETE] }));
});

it("joins a request's extra fields with those of its call", () => {
  const call = { kind: 'fetch', keys: [], isDeciding: true };
  const request = { ...REQUEST, epoch: 2, permit: { sentAtMs: null, validMs: 5 }, call } as Message;
  const extras = [
    [36, true],
    [9, 2],
    [45, [null, 5]],
  ];
  expect(encodeMessage(request)).toEqual(sent([5, []], extras));
  expect(decodeMessage(sent([5, []], extras))).toEqual(request);
});

it('sends the result of a write with only as many fields as it needs', () => {
  const result = {
    store: 'a',
    sequence: 1,
    seenWrites: { vector: SEEN },
    timeMs: 2,
    expiresAtMs: null,
    existed: true,
    asked: 3,
    answered: 2,
    rounds: 1,
    seen: SEEN,
  };
  const wire = ['a', 1, [SENT_SEEN, null], 2, null, true, 3, 2, 1, SENT_SEEN];
  const incarnation = { firstMs: 1, endMs: Number.POSITIVE_INFINITY };
  expect(encodeResult('write', result as never)).toEqual(wire);
  expect(encodeResult('write', { ...result, incarnation } as never)).toEqual([...wire, [null, null], [1, 0]]);
  expect(decodeResult('write', [...wire, ['7', SENT_TOTALS], [1, 0]])).toEqual({
    ...result,
    counters: { counter: '7', totals: TOTALS },
    incarnation,
  });
});

describe('a ping', () => {
  const PING = {
    kind: 'ping',
    wallMs: 1,
    storeId: 'a',
    sequence: 2,
    isBootstrapped: true,
    claims: [],
    catalogHash: 3,
    isServing: true,
  };
  const SENT_PING = [4, 1, 'a', 2, true, [], 3, true];

  it('leaves out the fields that say nothing', () => {
    const ping = { ...PING, isClean: false, notices: 0, problems: [], state: 'serving' };
    expect(encodeMessage(ping as Message)).toEqual(SENT_PING);
  });

  it('skips and reports a malformed extra field, at either end', () => {
    const skipped: string[] = [];
    const onSkipped = ({ detail }: MalformedBytes) => void skipped.push(detail.split(':')[0]!);
    const extras = [
      [44, -1],
      [160, true],
    ];
    expect(decodeMessage(checkWireMessage([...SENT_PING, extras]), onSkipped)).toEqual({ ...PING, isClean: true });
    const ping = { ...PING, expiryPromiseMs: 0.5, isClean: true } as Message;
    expect(encodeMessage(ping, onSkipped)).toEqual([...SENT_PING, [[160, true]]]);
    expect(skipped).toEqual(['monotonicMs', 'expiryPromiseMs']);
  });

  it('is the only message that does so', () => {
    expect(() => decodeMessage([5, 1, [[12, -1]]], () => undefined)).toThrow(MalformedBytes);
    expect(() => decodeMessage(sent(SENT_DELETE, [[27, 'yes']]), () => undefined)).toThrow(MalformedBytes);
  });
});

describe('what a later release may send', () => {
  it('is ignored if it is a message', () => expect(decodeMessage([40, 'new'])).toBeUndefined());
  it('fails if it is a call', () => expect(() => decodeMessage(sent([40, 'new']))).toThrow(UnknownCall));
});

it('rejects any other input as malformed', async () => {
  const anything = fc.anything({ withTypedArray: true, withSparseArray: true, maxDepth: 3 });
  const numbered = fc
    .tuple(fc.nat(30), fc.array(anything, { maxLength: 9 }))
    .map(([number, rest]) => [number, ...rest]);
  const requests = fc.tuple(numbered, fc.array(fc.tuple(fc.nat(180), anything))).map((parts) => sent(...parts));
  await fc.assert(
    fc.property(fc.oneof(anything, numbered, requests), (value) => {
      try {
        decodeMessage(checkWireMessage(value));
      } catch (error) {
        expect(error).toBeInstanceOf(MalformedBytes);
      }
    }),
    { numRuns: 500 },
  );
});
