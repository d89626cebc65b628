import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { sendChunks } from './send-chunks.ts';

/** Sends each letter as a chunk, two at a time, and `!` fails. Returns what was in flight at each start. */
async function sending(letters: string) {
  async function* all() {
    yield* letters;
  }
  const [chunks, inFlight, seen] = [all(), [] as string[], [] as string[]];
  const send = async (chunk: string) => {
    inFlight.push(chunk);
    seen.push(inFlight.join(''));
    await nextTurn();
    if (inFlight.shift() === '!') throw new Error('refused');
  };
  const stop = await sendChunks(chunks, {
    send,
    inFlightMax: () => 2,
    mustFollow: (chunk, others) => others.includes(chunk),
  });
  return { seen, inFlight, stop, next: (await chunks.next()).value };
}

it('keeps as many chunks in flight as it may, and holds back one that must follow another', async () => {
  expect(await sending('abcc')).toEqual({ seen: ['a', 'ab', 'bc', 'c'], inFlight: [] });
});

it('starts nothing after a failure, and loses no chunk', async () => {
  const stop = { error: new Error('refused'), unwritten: ['!', 'b'] };
  expect(await sending('!abc')).toEqual({ seen: ['!', '!a'], inFlight: [], stop, next: 'c' });
});
