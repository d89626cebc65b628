import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { formatFrameHead } from '../../../core/src/base/shared-requests.ts';
import { FrameReader } from './frame-reader.ts';

const NAMES = ['etag', 'meridian-session', 'meridian-session-added', 'tag'];
const FRAME = fc.record({
  index: fc.nat(63),
  status: fc.integer({ min: 200, max: 599 }),
  elapsedMs: fc.nat(),
  // A value may look like the start of another header.
  headers: fc.dictionary(fc.constantFrom(...NAMES), fc.oneof(fc.string(), fc.constant('a etag: b'))),
  body: fc.uint8Array({ maxLength: 40 }),
});

function read(bytes: Uint8Array, cuts: readonly number[]): readonly object[] {
  const frames: object[] = [];
  const reader = new FrameReader({
    onHead: () => {},
    onFrame: ({ index, status, elapsedMs }, headers, body) => {
      const found = NAMES.filter((name) => headers.has(name)).map((name) => [name, headers.get(name)]);
      frames.push({ index, status, elapsedMs, headers: Object.fromEntries(found), body: new Uint8Array(body) });
    },
  });
  const ends = [...cuts.map((cut) => cut % (bytes.length + 1)).sort((one, other) => one - other), bytes.length];
  for (const [at, end] of ends.entries()) reader.push(bytes.subarray(ends[at - 1] ?? 0, end));
  return frames;
}

it('reads the frames that were written, however their bytes are divided', async () => {
  await fc.assert(
    fc.property(fc.array(FRAME, { maxLength: 5 }), fc.array(fc.nat()), (frames, cuts) => {
      const parts = frames.flatMap(({ headers, body, ...head }) => {
        const lines = Object.entries(headers).map(([name, value]) => `${name.toUpperCase()}: ${value}\r\n`);
        const text = lines.join('');
        return [
          Buffer.from(formatFrameHead({ ...head, headerBytes: text.length, bodyBytes: body.length }) + text),
          body,
        ];
      });
      expect(read(Buffer.concat(parts), cuts)).toEqual(frames);
    }),
  );
});

it.each(['0 200 0 0\n', '0 200 0 0 0 0\n', '0  200 0 0 0\n', '0 200 0 0 -1\n', '\n', '<html>\n', '1'.repeat(65)])(
  'rejects %j',
  (text) => expect(() => read(Buffer.from(text), [])).toThrow('malformed'),
);
