import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { formatUrlFragment, parseUrlFragment } from './console-location.ts';

it('the URL of a key is easy to read', () => {
  expect(formatUrlFragment({ view: 'Keys', namespace: 'shop', key: 'cart:7/a' })).toBe(
    '#Keys?namespace=shop&key=cart:7/a',
  );
  expect([parseUrlFragment('#Requests'), parseUrlFragment('#other'), parseUrlFragment('')]).toEqual([
    { view: 'Requests' },
    {},
    {},
  ]);
});

it('every key comes back from its URL', async () => {
  const texts = fc.oneof(fc.string({ minLength: 1 }), fc.string({ unit: 'binary', minLength: 1 }));
  await fc.assert(
    fc.property(texts, texts, (prefix, key) => {
      const place = { view: 'Keys', namespace: 'default', prefix, key } as const;
      expect(parseUrlFragment(new URL(formatUrlFragment(place), 'http://127.0.0.1/console/').hash)).toEqual(place);
    }),
    { examples: [['%3A', ' a&key=b#c+?%']] },
  );
});
