import { setImmediate as turn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import { describe, expect, it } from 'vitest';
import { COMMIT_BYTES_MAX } from './commit-batch.ts';
import { type CommitTarget, GroupCommit } from './group-commit.ts';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

/** A store whose keys all have a record of this size. Each commit waits until the test ends it. */
function open(recordBytes: number, prefetch?: CommitTarget['prefetch']) {
  const commits: { readonly rows: number; readonly end: () => void }[] = [];
  const row = { sequence: 1 as Sequence, record: new Uint8Array(recordBytes) };
  const group = new GroupCommit({
    target: {
      read: () => row,
      ...(prefetch && { prefetch }),
      commit: ({ rows }) => new Promise((end) => commits.push({ rows: rows.length, end })),
    },
    state: { id: 'us-1.abc' as StoreId, sequence: 1 as Sequence, positions: new Map(), notes: new Map() },
    soon: queueMicrotask,
    onError: (error) => expect.unreachable(String(error)),
  });
  const write = (name: number, workBytes = 0): WeakRef<object> => {
    const [key, result] = [String(name) as RecordKey, {}];
    void group.update([key], () => ({ writes: [{ key, record: Uint8Array.of(1) }], workBytes, result }));
    return new WeakRef(result);
  };
  return { commits, write, group };
}

describe('a group commit', () => {
  it.each([
    ['read large records', COMMIT_BYTES_MAX / 2, 0],
    ['say that they were costly', 1, COMMIT_BYTES_MAX / 2],
  ])('takes few updates that %s, however little they write', async (_what, recordBytes, workBytes) => {
    const { commits, write } = open(recordBytes);
    for (let name = 0; name < 10; name++) write(name, workBytes);
    await turn();
    expect(commits.map(({ rows }) => rows)).toEqual([2]);
  });

  it('keeps the order of updates while the rows of one are read in the background, and closes after them', async () => {
    const cold = Promise.withResolvers<void>();
    const { commits, write, group } = open(1, ([key]) => (key === '1' ? cold.promise : undefined));
    for (let name = 0; name < 3; name++) write(name);
    let isClosed = false;
    void group.close().then(() => (isClosed = true));
    await turn();
    commits[0]?.end();
    await turn();
    expect([commits.map(({ rows }) => rows), isClosed]).toEqual([[1], false]);
    cold.resolve();
    await turn();
    commits[1]?.end();
    await turn();
    expect([commits.map(({ rows }) => rows), isClosed]).toEqual([[1, 2], true]);
  });

  it('forgets finished updates while others still wait', { tags: 'ci' }, async () => {
    const { commits, write } = open(COMMIT_BYTES_MAX);
    const [first] = Array.from({ length: 10 }, (_none, name) => write(name));
    for (let count = 0; count < 3; count++) {
      await turn();
      commits.shift()?.end();
    }
    await turn();
    collectGarbage();
    expect([first?.deref(), commits.length]).toEqual([undefined, 1]);
  });
});
