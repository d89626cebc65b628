import type { WanStatus } from '@meridian/client/api/types';
import { expect, it } from 'vitest';
import { PLAIN } from '../fixtures.testing.ts';
import { wanLines } from './wan-lines.ts';

const OPEN = { region: 'us', regions: ['us', 'eu'], rtt: {}, split: [], oneWay: [], cut: [], mbit: {}, loss: 0 };

it.each<[Partial<WanStatus>, RegExp]>([
  [{ cut: [['eu', 'us']] }, /◐ us ↔ eu .*direct link cut\n\n0 of 1 links/],
  [{ mbit: { 'eu|us': 10 } }, /● us ↔ eu .*open, 10 Mbit\/s\n\nthe link is open/],
  [{ oneWay: [['us', 'eu']] }, /◐ us ← eu .*one way\n/],
])('shows a link with %j', (change, shown) => {
  expect(wanLines([{ node: 'us-1', links: { ...OPEN, ...change } }], 1, PLAIN).join('\n')).toMatch(shown);
});
