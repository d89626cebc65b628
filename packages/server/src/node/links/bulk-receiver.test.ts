import { expect, it } from 'vitest';
import { BulkReceiver } from './bulk-receiver.ts';
import { FLOW } from './traffic.ts';

/** Passes on a fragment of a message of four bytes, and returns the message if it is complete. */
function take(receiver: BulkReceiver, from: number, text: string, length = 4): string | undefined {
  const bytes = receiver.onFragment({
    kind: 'fragment',
    flow: FLOW.stream,
    number: 1,
    length,
    from,
    part: Buffer.from(text),
  });
  return bytes && Buffer.from(bytes).toString();
}

it.each([
  ['survives a repeated fragment', 0, 'ab', 4, 'abcd'],
  ['is lost after a gap', 3, 'd', 4, undefined],
  ['is lost if it runs over its length', 2, 'cde', 4, undefined],
  ['can be cancelled', 0, '', 0, undefined],
])('a message in fragments %s', (_name, from, text, length, expected) => {
  const receiver = new BulkReceiver();
  expect([
    take(receiver, 0, 'ab'),
    take(receiver, from, text, length),
    take(receiver, 2, 'cd'),
    take(receiver, 3, 'd'),
  ]).toEqual([undefined, undefined, expected, undefined]);
});

it('takes no memory for a message beyond the limit', () => {
  expect(take(new BulkReceiver(), 0, 'ab', Number.MAX_SAFE_INTEGER)).toBeUndefined();
});

it.each([
  [2, true, 'abcd'],
  [3, false, 'abcd'],
  [19, false, 'abcd'],
  [20, false, undefined],
])('after %i quiet ticks, a flow is arriving: %s, and its message ends as %s', (ticks, isArriving, expected) => {
  const receiver = new BulkReceiver();
  take(receiver, 0, 'ab');
  for (let tick = 0; tick < ticks; tick++) receiver.onTick();
  expect([receiver.isArriving(FLOW.stream), take(receiver, 2, 'cd')]).toEqual([isArriving, expected]);
});
