import type { Sequence, StoreId } from '@meridian/core/base/ids';
import { DEFAULT_DEFINITION, namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { IDEMPOTENCY_KEY_LENGTH } from '@meridian/core/consensus/paxos/applied-requests';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import type { Edit } from '@meridian/core/record/edits/edit';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { xxh3Hashes } from '../../adapters/system/xxh3-hashes.ts';
import { codeOf } from '../cluster.testing.ts';
import type { PutValue } from '../service/key-values.ts';
import { buildCondition, computeRequestId, formatRegisterEtag, type WriteContent } from './register-conditions.ts';

const { isDropped: _isDropped, ...settings } = DEFAULT_DEFINITION;
const namespaceOf = (generation: number, name = 'shop'): Namespace => ({
  ...settings,
  id: namespaceIdFor(name, generation),
  name,
});
const SHOP = namespaceOf(1);
const seenUpTo = (version: number) => new Map([['us-1.a' as StoreId, version as Sequence]]);
const condition = (ifMatch?: string, ifNoneMatch?: string, seen?: ReturnType<typeof seenUpTo>, onlyIfAbsent = false) =>
  buildCondition(SHOP, { ifMatch, ifNoneMatch }, seen, onlyIfAbsent);
const codeOfCondition = (...sent: Parameters<typeof condition>) =>
  codeOf(Promise.resolve().then(() => condition(...sent)));
const matching = (header: string) => condition(header);
const versions = (...named: number[]) => ({ kind: 'versions', versions: named });

describe('the condition of a change', () => {
  it('is none where nothing is named', () => {
    expect(buildCondition(SHOP, undefined, undefined, false)).toEqual({ kind: 'always' });
    expect(condition()).toEqual({ kind: 'always' });
  });

  it('is that there is no live value, for a create and for If-None-Match: *', () => {
    expect(condition(undefined, undefined, undefined, true)).toEqual({ kind: 'absent' });
    expect(condition(undefined, ' * ')).toEqual({ kind: 'absent' });
  });

  it('is also that nothing was changed since, for If-None-Match: * with a context', () => {
    expect(condition(undefined, '*', seenUpTo(3))).toEqual({ kind: 'absent', seen: 3 });
    expect(condition(undefined, '*', new Map(EMPTY_VECTOR))).toEqual({ kind: 'absent', seen: 0 });
  });

  it('is any live value for If-Match: *, and else one of the tags that it names', () => {
    expect(matching(' * ')).toEqual({ kind: 'present' });
    expect(matching('"v3.1"')).toEqual(versions(3));
    expect(matching('"v3.1", "v12.1","v1.1"')).toEqual(versions(3, 12, 1));
  });

  it.each([
    ['a tag of another kind', '"v3"'],
    ['no version', '"v0.1"'],
    ['a version written otherwise', '"v03.1"'],
    ['a negative version', '"v-3.1"'],
    ['a version beyond all numbers', `"v${'9'.repeat(17)}.1"`],
    ['no quotes', 'v3.1'],
    ['nothing', ''],
  ])('is rejected for %s, which could never match', (_what, header) => {
    expect(() => matching(header)).toThrow('could never match');
  });

  it('matches nothing for a tag of another generation of the namespace', () => {
    expect(matching('"v3.2"')).toEqual(versions());
  });

  it('takes of several tags those that can match', () => {
    expect(matching('"v3.2", "v4.1", "other", "v5.2"')).toEqual(versions(4));
  });

  it.each(['W/"v3.1"', '"v3.1-raw"', '"v3.1-gzip"', '"v3.1--gzip"', 'W/"v3.1-raw-br"'])(
    'matches the version for its tag of another form, or as a proxy has changed it: %s',
    (header) => {
      expect(matching(header)).toEqual(versions(3));
    },
  );

  it('is the version that the context has seen, a tombstone or nothing included', () => {
    expect(condition(undefined, undefined, seenUpTo(7))).toEqual({ kind: 'seen', version: 7 });
    expect(condition(undefined, undefined, new Map(EMPTY_VECTOR))).toEqual({ kind: 'seen', version: 0 });
  });

  it('is of several tags the one that the context has seen', () => {
    expect(condition('"v3.1", "v7.1"', undefined, seenUpTo(7))).toEqual(versions(7));
    expect(condition('"v3.1"', undefined, seenUpTo(7))).toEqual(versions());
  });

  it('is the live value of the version that the context has seen, for If-Match: * with a context', () => {
    expect(condition('*', undefined, seenUpTo(7))).toEqual(versions(7));
    expect(condition('*', undefined, new Map(EMPTY_VECTOR))).toEqual(versions());
  });

  it('is rejected where it contradicts itself, or is none that a change can have', async () => {
    expect(await codeOfCondition('"v3.1"', '*')).toBe('INVALID_PARAMETER');
    expect(await codeOfCondition('"v3.1"', undefined, undefined, true)).toBe('INVALID_PARAMETER');
    for (const header of ['"v3.1"', '', '"*"', '*, "v1.1"'])
      expect(await codeOfCondition(undefined, header)).toBe('INVALID_PARAMETER');
  });

  it('names no more than 64 tags', async () => {
    const tags = (count: number) => new Array(count).fill('"v3.1"').join(',');
    expect(matching(tags(64))).toEqual(versions(...new Array(64).fill(3)));
    expect(await codeOfCondition(tags(65))).toBe('INVALID_PARAMETER');
  });

  it('leaves out a version that is too high to be forwarded', () => {
    expect(matching(`"v${2 ** 53 - 1}.1", "v${2 ** 53}.1"`)).toEqual(versions(2 ** 53 - 1));
  });

  it('is made of whatever a client sends, or rejected', async () => {
    await fc.assert(
      fc.property(fc.string(), (header) => {
        try {
          expect(['versions', 'present']).toContain(condition(header).kind);
        } catch (error) {
          expect(error).toMatchObject({ code: 'INVALID_PARAMETER' });
        }
      }),
    );
  });
});

describe('the tag of a version', () => {
  it('is another in each generation of a namespace, and matches in its own', () => {
    const tags = new Set<string>();
    for (const generation of [1, 2, 40])
      for (const version of [1, 2, 11]) {
        const namespace = namespaceOf(generation);
        const tag = formatRegisterEtag(namespace, version);
        tags.add(tag);
        expect(buildCondition(namespace, { ifMatch: `"${tag}"` }, undefined, false)).toEqual(versions(version));
        expect(buildCondition(namespaceOf(generation + 1), { ifMatch: `"${tag}"` }, undefined, false)).toEqual(
          versions(),
        );
      }
    expect(tags.size).toBe(9);
  });

  it('is that of the namespace also where its name has a point or a number in it', () => {
    const namespace = namespaceOf(2, 'shop-1_2');
    expect(buildCondition(namespace, { ifMatch: `"${formatRegisterEtag(namespace, 5)}"` }, undefined, false)).toEqual(
      versions(5),
    );
  });
});

describe('the id of a request', () => {
  const encoder = new TextEncoder();
  const putOf = (text: string, more: Partial<PutValue> = {}): PutValue => ({
    body: encoder.encode(text),
    contentType: 'text/plain',
    ...more,
  });
  const asking = (more: Partial<WriteContent> = {}): WriteContent => ({
    mutation: { kind: 'put', value: putOf('value') },
    condition: { kind: 'always' },
    ...more,
  });
  const idOf = (text: string, asked = asking()) => computeRequestId(xxh3Hashes, text, asked);

  it('tells idempotency keys apart, and fits the wire', () => {
    const ids = ['order-7', 'order-8', 'Order-7', 'é', 'x'.repeat(256)].map((text) => idOf(text));
    expect(new Set(ids).size).toBe(ids.length);
    expect(new Set(ids.map((id) => id.slice(0, IDEMPOTENCY_KEY_LENGTH))).size).toBe(ids.length);
    for (const id of ids) expect(id).toMatch(/^[\w-]{32}$/);
  });

  const edits: readonly Edit[] = [
    { kind: 'increment', by: 1 },
    { kind: 'increment', by: -1 },
    { kind: 'increment', by: 1, min: 1 },
    { kind: 'increment', by: 1, max: 1 },
    { kind: 'increment', by: 1, ttlMs: 1 },
    { kind: 'increment', by: 1, ttlMs: null },
    { kind: 'touch', ttlMs: 1 },
    { kind: 'touch', ttlMs: null },
    { kind: 'merge', patch: encoder.encode('{"a":1}') },
    { kind: 'merge', patch: encoder.encode('{"a":2}') },
  ];

  it('ends in the same way for the same request alone', () => {
    const requests: readonly WriteContent[] = [
      asking(),
      asking({ mutation: { kind: 'create', value: putOf('value') }, condition: { kind: 'absent' } }),
      asking({ condition: { kind: 'absent' } }),
      asking({ condition: { kind: 'absent', seen: 12 } }),
      asking({ condition: { kind: 'present' } }),
      asking({ condition: { kind: 'versions', versions: [] } }),
      asking({ condition: { kind: 'versions', versions: [1, 2] } }),
      asking({ condition: { kind: 'versions', versions: [12] } }),
      asking({ condition: { kind: 'seen', version: 12 } }),
      asking({ mutation: { kind: 'put', value: putOf('other') } }),
      asking({ mutation: { kind: 'put', value: putOf('') } }),
      asking({ mutation: { kind: 'put', value: putOf('value', { contentType: 'text/html' }) } }),
      asking({ mutation: { kind: 'put', value: putOf('value', { ttlSeconds: 0 }) } }),
      asking({ mutation: { kind: 'put', value: putOf('value', { ttlSeconds: 60 }) } }),
      asking({ mutation: { kind: 'put', value: putOf('value', { ttlSeconds: null }) } }),
      asking({ mutation: { kind: 'put', value: putOf('value', { expiresAtMs: 60_000 }) } }),
      asking({ mutation: { kind: 'put', value: putOf('value', { expiresAtMs: 60_001 }) } }),
      asking({ mutation: { kind: 'delete' } }),
      asking({ mutation: { kind: 'delete' }, condition: { kind: 'present' } }),
      ...edits.map((edit) => asking({ mutation: { kind: 'edit', edit } })),
      asking({ mutation: { kind: 'edit', edit: { kind: 'touch', ttlMs: 1 } }, condition: { kind: 'present' } }),
    ];
    const idsOf = (idempotencyKey: string) => requests.map((asked) => idOf(idempotencyKey, asked));
    const ids = idsOf('order-7');
    expect(new Set(ids.map((id) => id.slice(IDEMPOTENCY_KEY_LENGTH))).size).toBe(requests.length);
    expect(new Set(ids.map((id) => id.slice(0, IDEMPOTENCY_KEY_LENGTH))).size).toBe(1);
    expect(idsOf('order-7')).toEqual(ids);
  });

  const patch = encoder.encode('{"a":1}');

  it.each<[string, WriteContent['mutation']]>([
    ['thujb5f6imoqpgazra3b7i1swvnm6j15', { kind: 'put', value: putOf('value') }],
    ['thujb5f6imoqpgazra3bdh9fy9y4lm10', { kind: 'delete' }],
    ['thujb5f6imoqpgazra3bv47m87iyj49e', { kind: 'edit', edit: { kind: 'increment', by: '2' } }],
    ['thujb5f6imoqpgazra3bsg5pcnjixzom', { kind: 'edit', edit: { kind: 'increment', by: 0.5 } }],
    ['thujb5f6imoqpgazra3bi6i9gojadsyd', { kind: 'edit', edit: { kind: 'touch', ttlMs: 1 } }],
    ['thujb5f6imoqpgazra3bbx8lg4pgst0u', { kind: 'edit', edit: { kind: 'merge', patch } }],
    ['thujb5f6imoqpgazra3b9kl2w88aomlu', { kind: 'edit', edit: { kind: 'merge', patch, create: true } }],
    ['thujb5f6imoqpgazra3be68s7x5h6bns', { kind: 'edit', edit: { kind: 'increment-fields', steps: patch } }],
  ])('is %s, as registers have stored it', (id, mutation) => {
    expect(idOf('order-7', asking({ mutation }))).toBe(id);
  });

  it('is rejected for an idempotency key of no bytes, or of too many', async () => {
    for (const text of ['', 'x'.repeat(257), 'é'.repeat(129)])
      expect(await codeOf(Promise.resolve().then(() => idOf(text)))).toBe('INVALID_PARAMETER');
  });
});
