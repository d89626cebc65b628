import { expect, it } from 'vitest';
import { applied, value } from '../paxos/register.testing.ts';
import type { RegisterValue } from '../paxos/register.ts';
import { NO_MARKERS } from '../transactions/markers.ts';
import { decodeRestoredMetadata, VERSION_BASE_MAX } from './past-codec.ts';
import { encodeRegisterValue } from './register-codec.ts';
import { encodeResults } from './transaction-codec.ts';

const pastWith = (changes: Partial<RegisterValue>) =>
  encodeRegisterValue(value(2, { body: null, contentType: '', ...changes }));
const answering = (...reply: number[]) => ({
  requests: [applied('id', 1, { answer: Uint8Array.from(reply) })],
  markers: NO_MARKERS,
});
const [, FLAGS = 0, ...REST] = encodeResults([{ value: null, existed: true, counter: undefined }]);

it('reads the past of a restored key, up to the highest version', () => {
  expect(decodeRestoredMetadata(pastWith({ version: VERSION_BASE_MAX, ...answering(1, FLAGS, ...REST) })).version).toBe(
    VERSION_BASE_MAX,
  );
});

it.each([
  ['a body', { body: Uint8Array.of(1) }, 'the metadata of a restored key'],
  ['a version that leaves no room', { version: VERSION_BASE_MAX + 1 }, 'the metadata of a restored key'],
  ['a reply of an unknown kind', answering(1, 4, ...REST), 'unknown kind'],
  ['bytes after a reply', answering(1, FLAGS, ...REST, 0), 'bytes after'],
])('rejects a past with %s', (_what, changes, reason) => {
  expect(() => decodeRestoredMetadata(pastWith(changes))).toThrow(reason);
});
