import { NO_SEQUENCE } from '@meridian/core/base/ids';
import { StoreFailedError } from '@meridian/server/ports/store';
import { describe, expect, it } from 'vitest';
import { ALL, append, FIRST, failureOf, key, LAST, put, text } from './moves.ts';
import type { StoreUnderTest } from './subject.ts';

/** Closing a store. */
export function describeClosing(subject: StoreUnderTest): void {
  describe('closing', () => {
    it('finishes earlier calls, and rejects later ones', async () => {
      const updates = Array.from({ length: 200 }, (_, at) => append(subject.store, 'k', `${at % 10}`));
      await subject.store.close();
      expect((await Promise.all(updates)).at(-1)).toHaveLength(200);
      const rejected = [
        put(subject.store, 'a', '1'),
        subject.store.get(key('a')),
        subject.store.scan(FIRST, LAST, ALL),
        subject.store.changes(NO_SEQUENCE, ALL),
        subject.store.setMetadataEntry('a', '1'),
        subject.store.renewId(),
        subject.store.forgetPositions(),
        subject.store.metrics(),
      ];
      for (const call of rejected)
        expect(await failureOf(Promise.resolve<unknown>(call))).toBeInstanceOf(StoreFailedError);
      await subject.reopen();
      expect(text(await subject.store.get(key('k')))).toHaveLength(200);
      expect(await subject.store.get(key('a'))).toBeUndefined();
    });
  });
}
