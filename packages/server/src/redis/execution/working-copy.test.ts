import { runToCompletion } from '@meridian/core/base/coroutine';
import { expect, it } from 'vitest';
import type { ReturnedValue } from '../../node/service/key-values.ts';
import { WorkingCopy } from './working-copy.ts';

const NOW_MS = 1_000_000;

function copyOf(read?: ReturnedValue): WorkingCopy {
  return new WorkingCopy(read, NOW_MS, null, { valueBytesMax: 100, fieldsMax: 100 });
}

function writtenBy(copy: WorkingCopy): unknown {
  const { mutation } = runToCompletion(copy.computeWrites());
  return mutation?.kind === 'put' && mutation.value;
}

// Symfony's lock begins with a script that sets a TTL of 1 ms.
it.each([
  [1, { ttlSeconds: 0.001 }],
  [60_000, { expiresAtMs: NOW_MS + 60_000 }],
])('writes a new TTL of %i ms as %j', (ttlMs, ttl) => {
  const copy = copyOf();
  copy.setText('new');
  copy.expire(NOW_MS + ttlMs);
  expect(writtenBy(copy)).toMatchObject(ttl);
});

it('does not prolong a short TTL that a value keeps, or takes to another key', () => {
  const read = { body: Uint8Array.of(65), contentType: 'text/plain', expiresAtMs: NOW_MS + 1 } as ReturnedValue;
  const [kept, copied] = [copyOf(read), copyOf()];
  copied.copyFrom(kept);
  kept.setText('new');
  for (const copy of [kept, copied]) expect(writtenBy(copy)).toMatchObject({ expiresAtMs: NOW_MS + 1 });
});

it('a TTL that has ended while a script ran is written as the shortest one, which the node accepts', () => {
  const limits = { valueBytesMax: 100, fieldsMax: 100 };
  const [text, hash] = [
    new WorkingCopy(undefined, 1_000, null, limits),
    new WorkingCopy(undefined, 1_000, null, limits),
  ];
  text.setText('a');
  hash.fields('hash').set('a', '1');
  for (const copy of [text, hash]) copy.expire(3_000);
  expect(runToCompletion(text.computeWrites(4_000)).mutation).toMatchObject({ value: { ttlSeconds: 0.001 } });
  expect(runToCompletion(hash.computeWrites(4_000)).edits?.at(-1)).toEqual({ kind: 'touch', ttlMs: 1 });
});
