import { expect, it } from 'vitest';
import { CALLS } from './calls.ts';
import { MESSAGES } from './messages.ts';

// The previous release must read whatever this one sends. So if this test fails, check each difference: a new extra field
// or a new name is safe, and anything else may be sent only once the upgrade is finished.
it('keeps the wire format', async () => {
  const messages = Object.entries(MESSAGES).map(([kind, { layout }]) => `message ${kind} ${layout}\n`);
  const calls = Object.entries(CALLS).map(
    ([kind, one]) => `call ${kind} ${one.call.layout}\n  -> ${one.result.layout}\n`,
  );
  await expect([...messages, ...calls].join('')).toMatchFileSnapshot('wire-format.txt');
});

it('gives each message a number of its own', () => {
  const numbers = Object.values(MESSAGES).map(({ number }) => number);
  expect(new Set(numbers).size).toBe(numbers.length);
});

it('lets calls share a number only if their markers differ', () => {
  const names = Object.values(CALLS).map(({ call }) => `${call.number} ${call.marker?.tag} ${call.marker?.layout}`);
  expect(new Set(names).size).toBe(names.length);
});

it('gives no call a tag that its request uses', () => {
  const tagsIn = (layout: string): string[] => layout.match(/^ {2}#\d+/gm) ?? [];
  const taken = tagsIn(MESSAGES.request.layout);
  expect(taken).not.toEqual([]);
  expect(Object.values(CALLS).flatMap(({ call }) => tagsIn(call.layout).filter((tag) => taken.includes(tag)))).toEqual(
    [],
  );
});
