import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, type TestCluster } from '../../cluster.testing.ts';
import type { KeyRange } from '../../service/key-values.ts';
import type { Level } from '../../service/request.ts';

const decoder = new TextDecoder();

interface Listed {
  readonly namespace?: string;
  readonly level?: Level;
}

/** `key=value` of each item, page by page. */
async function listed(
  cluster: TestCluster,
  node: string,
  range: Partial<KeyRange>,
  { namespace = 'default', level = 'eventual' }: Listed = {},
): Promise<readonly string[]> {
  const items: string[] = [];
  let cursor: string | undefined;
  do {
    const page = await cluster
      .node(node)
      .service.listing.list(namespace, { prefix: '', limit: 100, ...range, cursor }, optionsOf({ level }));
    for (const { key, values } of page.items)
      items.push(`${key}=${values.map(({ body }) => decoder.decode(body)).join('|')}`);
    cursor = page.cursor;
  } while (cursor !== undefined);
  return items;
}

/** Few characters, so that prefixes meet; those above U+FFFF stand before U+E000 in UTF-16, after it in UTF-8. */
const text = fc.string({ unit: fc.constantFrom('a', 'b', '\u{e000}', '\u{1f600}', '\0'), minLength: 1, maxLength: 3 });
const step = fc.record({
  key: text,
  kind: fc.constantFrom('put', 'put', 'brief', 'delete'),
  by: fc.constantFrom('us-1', 'us-2', 'eu-1'),
});
const range = fc.record({
  prefix: fc.oneof(fc.constant(''), text),
  start: fc.option(text, { nil: undefined }),
  end: fc.option(text, { nil: undefined }),
  limit: fc.integer({ min: 1, max: 7 }),
});

describe('a listing in reverse', () => {
  it.each(['eventual', 'strong'] as const)(
    'has the items of one in order, with deleted and expired keys in several stores, in a namespace of mode %s',
    { tags: 'ci' },
    (mode) =>
      onCluster({ us: 2, eu: 1 }, async (cluster) => {
        await cluster.node('us-1').service.namespaces.put('random', { mode }, optionsOf({ timeoutMs: 5_000 }));
        let most = 0;
        await fc.assert(
          fc.property(
            fc.array(step, { minLength: 5, maxLength: 30 }),
            fc.array(range, { minLength: 1, maxLength: 3 }),
            async (steps, ranges) => {
              for (const [at, { key, kind, by }] of steps.entries()) {
                const { keyValues } = cluster.node(by).service;
                const body = new TextEncoder().encode(`${at}`);
                const value = { body, contentType: 'text/plain', ttlSeconds: kind === 'brief' ? 1 : null };
                if (kind === 'delete') await keyValues.delete('random', key, undefined, optionsOf());
                else await keyValues.put('random', key, value, undefined, optionsOf());
              }
              await cluster.time.sleep(1_500);
              for (const wanted of ranges) {
                for (const node of ['us-1', 'us-2', 'eu-1']) {
                  for (const level of ['eventual', 'quorum', 'strong'] as const) {
                    const inOrder = await listed(cluster, node, wanted, { namespace: 'random', level });
                    const inReverse = { ...wanted, isReverse: true };
                    const back = await listed(cluster, node, inReverse, { namespace: 'random', level });
                    expect(back).toEqual(inOrder.toReversed());
                    most = Math.max(most, back.length);
                  }
                }
              }
            },
          ),
          { numRuns: 15 },
        );
        expect(most).toBeGreaterThan(7);
      }),
  );

  it('takes only the cursors of listings in reverse', () =>
    onCluster({ us: 1 }, async (cluster) => {
      for (const name of ['a', 'b', 'c']) await cluster.put('us-1', name, name);
      const page = (more: Partial<KeyRange>) =>
        cluster.node('us-1').service.listing.list('default', { prefix: '', limit: 1, ...more }, optionsOf());
      const { cursor } = await page({ isReverse: true });
      expect((await page({ isReverse: true, cursor })).items.map(({ key }) => key)).toEqual(['b']);
      expect(await codeOf(page({ cursor }))).toBe('INVALID_CURSOR');
      expect(await codeOf(page({ isReverse: true, cursor: (await page({})).cursor }))).toBe('INVALID_CURSOR');
    }));
});
