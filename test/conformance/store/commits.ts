import type { StoreCommit } from '@meridian/server/ports/store';
import { describe, expect, it } from 'vitest';
import { key, put, remove, text } from './moves.ts';
import type { StoreUnderTest } from './subject.ts';

/** When commits become visible, and how listeners are notified. */
export function describeCommits(subject: StoreUnderTest): void {
  describe('commits', () => {
    it('wait in their order during a pause, except for an update that goes first', async () => {
      const { store } = subject;
      store.queue.setPaused(true);
      const waiting = [put(store, 'a', 'earlier'), put(store, 'a', 'later')];
      for (const note of ['one', 'two'])
        await store.queue.updateFirst(() => ({
          writes: [],
          metadataEntries: new Map([['note', note]]),
          result: undefined,
        }));
      expect([store.metadataEntry('note'), store.sequence]).toEqual(['two', 0]);
      store.queue.setPaused(false);
      await Promise.all(waiting);
      expect(text(await store.get(key('a')))).toBe('later');
    });

    it('are finished by a store that is closed during a pause', async () => {
      const { store } = subject;
      store.queue.setPaused(true);
      await Promise.all([put(store, 'a', 'value'), store.close()]);
      expect(store.sequence).toBe(1);
    });

    it('notify once each, after they can be read, and cover every sequence exactly once', async () => {
      const commits: StoreCommit[] = [];
      const reads: Promise<Uint8Array | undefined>[] = [];
      subject.store.onCommit((commit) => {
        commits.push(commit);
        expect(subject.store.sequence).toBe(commit.upTo);
        for (const row of commit.rows) reads.push(Promise.resolve(subject.store.get(row.key)));
      });
      const names = Array.from({ length: 500 }, (_, at) => `k${(at * 7) % 23}`);
      const updates: Promise<unknown>[] = [];
      for (const [at, name] of names.entries()) {
        updates.push(put(subject.store, name, `${at}`));
        if (at % 40 === 39) await updates[at - 20];
      }
      await Promise.all(updates);
      // A read may show a later commit than the notification, but never an earlier one.
      const seen = (await Promise.all(reads)).map((record) => Number(text(record)));
      const notifiedFirst = commits.flatMap((commit) => commit.rows).slice(0, seen.length);
      for (const [at, row] of notifiedFirst.entries())
        expect(seen[at]).toBeGreaterThanOrEqual(Number(text(row.record)));
      await remove(subject.store, 'k0');
      await subject.store.setMetadataEntry('note', 'is no record');
      expect(commits.length).toBeGreaterThan(1);
      let from = 0;
      for (const commit of commits) {
        expect(commit.from).toBe(from);
        expect(commit.upTo).toBeGreaterThan(from);
        const sequences = commit.rows.map((row) => row.sequence as number);
        expect(sequences).toEqual([...sequences].sort((left, right) => left - right));
        expect(new Set(commit.rows.map((row) => row.key)).size).toBe(commit.rows.length);
        expect(sequences[0]).toBeGreaterThan(from);
        expect(sequences.at(-1)).toBe(commit.upTo);
        from = commit.upTo;
      }
      expect(from).toBe(500);
      expect(seen.length).toBe(commits.flatMap((commit) => commit.rows).length);
    });

    it('reach other listeners if one throws', async () => {
      const notified: number[] = [];
      subject.store.onCommit(() => {
        throw new Error('a listener of the test');
      });
      subject.store.onCommit((commit) => notified.push(commit.upTo));
      await put(subject.store, 'a', '1');
      await put(subject.store, 'a', '2');
      expect(notified).toEqual([1, 2]);
    });

    it('are not visible in the same tick', async () => {
      const update = put(subject.store, 'a', '1');
      expect(subject.store.sequence).toBe(0);
      const read = await subject.store.get(key('a'));
      // In a shared store, reading takes longer, so the commit may be visible.
      if (read === undefined || !subject.store.shared) expect(read).toBeUndefined();
      else expect(text(read)).toBe('1');
      await update;
      expect(text(await subject.store.get(key('a')))).toBe('1');
    });
  });
}
