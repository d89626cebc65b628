import { namespaceNameOf } from '@meridian/core/cluster/definitions/namespace-definition';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { describe, expect, it, vi } from 'vitest';
import type { RemovedKeys } from '../gc/removed-keys.ts';
import { defaultNotYetKnownError } from '../namespaces/namespace-errors.ts';
import { storedKey, stub } from '../store/context.testing.ts';
import type { NodeContext } from '../store/context.ts';
import { ChangeFeed } from './change-feed.ts';

const BYTES = encodeRecord(record([sibling(dot('us.a', 1))]));
const row = (sequence: number, namespace = 'default') => ({
  key: storedKey(`key-${sequence}`, namespace),
  sequence,
  record: BYTES,
});

/** The feed of a store whose changes go up to the sequence 9. */
function feedOf(rows: readonly object[], removed: readonly object[] = [], isDefaultWithheld = false) {
  const live = [{ name: 'default' }, { name: 'shop' }];
  const get = (name: string) => live.find((one) => one.name === name);
  const [onCorrupt, detectMissedRemovals, listAfter] = [vi.fn(), vi.fn(), vi.fn().mockReturnValue(removed)];
  let now = 0;
  const feed = new ChangeFeed(
    stub<NodeContext>({
      self: { store: 'us' },
      status: { mayRead: true },
      incompleteStores: { ids: () => [] },
      store: { changes: vi.fn().mockResolvedValue({ rows, upTo: 9, isComplete: true }) },
      catalog: {
        isDefaultWithheld,
        get,
        retainedNamespaces: () => live,
        byId: (id) => get(namespaceNameOf(id)) ?? { name: 'shop' },
      },
      localStore: { onCorrupt, removalSummaryOf: () => ({ upTo: 7 }) },
      valueCompressor: { synchronous: {} },
    }),
    stub<RemovedKeys>({ nextLogicalTime: () => ++now, detectMissedRemovals, listAfter }),
  );
  const read = async (since = 0, limit = 10, namespace?: string) => {
    const { changes, upTo, isComplete } = await feed.after(since, limit, namespace);
    return [changes.map(({ sequence }) => sequence), upTo, isComplete];
  };
  return { read, onCorrupt, noticed: detectMissedRemovals, after: listAfter };
}

describe('the change feed', () => {
  it('lists removed keys among the others, once each, and within the limit', async () => {
    const { read } = feedOf([row(1), row(3)], [row(2), row(3), row(9), row(10)]);
    expect(await read(0, 4)).toEqual([[1, 2, 3, 9], 9, true]);
    expect(await read(0, 3)).toEqual([[1, 2, 3], 3, false]);
  });

  it('shows only the wanted namespace, and no former one of its name', async () => {
    expect(await feedOf([row(1), row(2, 'shop'), row(3, 'former')]).read(0, 10, 'shop')).toEqual([[2], 9, true]);
  });

  it('owes a reader the removals since it began or caught up, and a stranger all', async () => {
    const { read, after } = feedOf([row(1), row(2), row(3)]);
    await read(0, 1);
    await read(1, 2);
    for (const since of [2, 9, 5]) await read(since);
    expect(after.mock.calls.map(([, sinceWhen]) => sinceWhen)).toEqual([1, 1, 1, 3, Number.NEGATIVE_INFINITY]);
  });

  it('says so if it has forgotten removals, such as those before a restart', async () => {
    const { read, after, noticed } = feedOf([]);
    after.mockReturnValue(undefined);
    await expect(read(1)).rejects.toMatchObject({ code: 'CHANGES_FORGOTTEN' });
    expect(noticed).toHaveBeenCalledWith(7);
  });

  it('fails at a corrupt record, and has it repaired', async () => {
    const { read, onCorrupt } = feedOf([{ ...row(1), record: BYTES.subarray(0, 3) }]);
    await expect(read()).rejects.toThrow('corrupt');
    expect(onCorrupt).toHaveBeenCalledWith(row(1).key);
  });

  it('is rejected until the node knows the default namespace', () =>
    expect(feedOf([], [], true).read()).rejects.toThrow(defaultNotYetKnownError().message));
});
