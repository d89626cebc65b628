import { expect, it } from 'vitest';
import { keyHeaders } from './envelope.ts';

/** A token with an entry for each of 99 stores has about 1,700 characters. */
it.each([
  [50, true],
  [1_700, false],
])('a response that adds %i characters to the session of 99 stores repeats them: %s', (added, isRepeated) => {
  const head = { session: 's'.repeat(1_700), sessionDelta: () => 'a'.repeat(added), receipt: { hops: [] } };
  const headers = keyHeaders({ headers: {} } as never, head as never);
  expect(headers.includes('Meridian-Session-Added')).toBe(isRepeated);
  expect(headers.length).toBeLessThan(3_000);
});
