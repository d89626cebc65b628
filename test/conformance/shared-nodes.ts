import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import type { Store, StoreCommit } from '@meridian/server/ports/store';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { StoreMedium } from './store/subject.ts';

const NODES = 3;
const LIMITS = { rowsMax: 7, bytesMax: 1_000_000 };

/** Tests the contract of a store that several nodes share. `sleep` waits by the clock of the store. */
export function describeSharedNodes(
  name: string,
  makeMedium: () => Promise<StoreMedium>,
  sleep: (delayMs: number) => Promise<void>,
): void {
  describe(`${name} as a store of several nodes`, () => {
    let medium: StoreMedium;
    let stores: Store[] = [];
    beforeEach(async () => {
      medium = await makeMedium();
      stores = [];
      for (let at = 0; at < NODES; at++) stores.push(await medium.open());
    });
    afterEach(async () => {
      for (const store of stores) await store.close();
      await medium.dispose();
    });
    const store = (at: number): Store => stores[at] as Store;

    it('is created once, with one id', async () => {
      expect(stores.filter(({ isNew }) => isNew)).toHaveLength(1);
      expect(new Set(stores.map(({ id }) => id)).size).toBe(1);
    });

    it('loses no concurrent increment', async () => {
      const keys = ['a', 'b', 'c'].map(keyOf);
      await Promise.all(
        stores.flatMap((one) => keys.flatMap((key) => Array.from({ length: 20 }, () => add(one, key)))),
      );
      for (const key of keys) expect(await countOf(store(0), key)).toBe(20 * NODES);
    });

    it('reads several keys as they were at one moment', async () => {
      const keys = Array.from({ length: 300 }, (_none, at) => keyOf(`key-${at}`));
      const writeAll = (round: number) =>
        store(0).update(keys, () => ({
          writes: keys.map((key) => ({ key, record: Uint8Array.of(round) })),
          result: 0,
        }));
      for (let round = 1; round <= 10; round++) {
        const [, read] = await Promise.all([writeAll(round), store(1).getTogether?.(keys)]);
        const rounds = [...new Set(read?.map((record) => record?.[0] ?? 0))];
        expect([[round - 1], [round]]).toContainEqual(rounds);
      }
    });

    it('gives each sequence to one write only', async () => {
      const given = await Promise.all(
        stores.flatMap((one, node) => Array.from({ length: 40 }, (_, at) => put(one, keyOf(`${node}-${at}`), 'x'))),
      );
      expect(new Set(given).size).toBe(40 * NODES);
      await store(1).shared?.refresh();
      expect(store(1).sequence).toBe(Math.max(...given));
    });

    it('shows a change only when all changes before it are visible', async () => {
      let isOver = false;
      const writing = Promise.all(
        stores.map(async (one, node) => {
          for (let at = 0; at < 40; at++) await put(one, keyOf(`${node}-${at % 9}`), `${at}`);
        }),
      ).then(() => {
        isOver = true;
      });
      // A reader that only continues from its last position must find everything.
      const seen = new Map<RecordKey, string>();
      let after = 0 as Sequence;
      for (let isLast = false; !isLast;) {
        isLast = isOver;
        for (let isComplete = false; !isComplete;) {
          const page = await store(2).changes(after, LIMITS);
          for (const { key, record } of page.rows) seen.set(key, textOf(record));
          after = page.upTo;
          ({ isComplete } = page);
        }
        await sleep(1);
      }
      await writing;
      expect(Object.fromEntries(seen)).toEqual(await allOf(store(0)));
    });

    it('notifies every node of all commits, in order', async () => {
      const followers = stores.map((one) => follow(one));
      // The first two nodes send each other notices. The third gets none, and must poll.
      store(0).shared?.onChange((notice) => store(1).shared?.applyCommitNotice(notice));
      store(1).shared?.onChange((notice) => store(0).shared?.applyCommitNotice(notice));
      await Promise.all(
        stores.map(async (one, node) => {
          for (let at = 0; at < 30; at++) await put(one, keyOf(`${node}-${at % 7}`), `${at}`);
        }),
      );
      for (const one of stores) await one.shared?.refresh();
      const all = await allOf(store(0));
      for (const { records, commits } of followers) {
        expect(Object.fromEntries(records)).toEqual(all);
        expectUnbroken(commits);
        expect(commits.at(-1)?.listsAllRows).toBe(true);
      }
    });

    it('finds commits without a notice, after a short time', async () => {
      const { records } = follow(store(1));
      await put(store(0), keyOf('a'), 'one');
      for (let waited = 0; waited < 3_000 && !records.has(keyOf('a')); waited += 20) await sleep(20);
      expect(records.get(keyOf('a'))).toBe('one');
    });

    it('works with late, duplicate and missing notices', async () => {
      const { records, commits } = follow(store(1));
      const late: (() => void)[] = [];
      let count = 0;
      store(0).shared?.onChange((notice) => {
        const notify = (): void => store(1).shared?.applyCommitNotice(notice);
        if (count++ % 3 === 0) late.push(notify);
        else if (count % 3 === 1) notify();
        late.push(notify);
      });
      for (let at = 0; at < 30; at++) await put(store(0), keyOf(`${at % 4}`), `${at}`);
      for (const notify of late.reverse()) notify();
      await store(1).shared?.refresh();
      expect(Object.fromEntries(records)).toEqual(await allOf(store(0)));
      expect(store(1).sequence).toBe(30);
      expectUnbroken(commits);
    });

    it('shares positions, metadata and id between nodes', async () => {
      const origin = 'eu-1.origin' as StoreId;
      const position = { cursor: 5 as Sequence, applied: 4 as Sequence, isFilled: true };
      await store(0).update([], () => ({ writes: [], positions: new Map([[origin, position]]), result: undefined }));
      await store(0).setMetadataEntry('layout', 'one');
      await store(1).shared?.refresh();
      expect(store(1).positions.get(origin)).toEqual(position);
      expect(store(1).metadataEntry('layout')).toBe('one');
      const former = store(0).id;
      await store(1).renewId();
      await put(store(0), keyOf('a'), 'x');
      expect(store(0).id).toBe(store(1).id);
      expect(store(0).id).not.toBe(former);
      expect(store(0).positions.has(former)).toBe(true);
    });

    it('uses the latest positions of other nodes for a decision', async () => {
      const origin = 'eu-1.origin' as StoreId;
      const moveOn = (one: Store): Promise<number> =>
        one.update([], (view) => {
          const cursor = ((view.position(origin)?.cursor ?? 0) + 1) as Sequence;
          return {
            writes: [],
            positions: new Map([[origin, { cursor, applied: cursor, isFilled: true }]]),
            result: cursor,
          };
        });
      const moved = await Promise.all(stores.flatMap((one) => Array.from({ length: 10 }, () => moveOn(one))));
      expect(moved.toSorted((a, b) => a - b)).toEqual(Array.from({ length: 10 * NODES }, (_, at) => at + 1));
    });

    it('uses the latest records of other nodes, also after a long time with a single writer', async () => {
      const keys = ['a', 'b', 'c'].map(keyOf);
      const expected = new Map<RecordKey, string>();
      const writeAs = async (node: number, from: number, to: number): Promise<void> => {
        for (let at = from; at < to; at++) {
          const key = keys[at % keys.length] as RecordKey;
          // Deletes every fifth record, and only reads every fourth.
          const found = await store(node).update([key], (view) => {
            const before = view.record(0);
            const text = `${before ? textOf(before) : ''}${node}`.slice(-40);
            const record = at % 5 === 4 ? null : encoder.encode(text);
            return { writes: at % 4 === 3 ? [] : [{ key, record }], result: before && textOf(before) };
          });
          expect(found).toBe(expected.get(key));
          if (at % 4 === 3) continue;
          if (at % 5 === 4) expected.delete(key);
          else expected.set(key, `${found ?? ''}${node}`.slice(-40));
        }
      };
      await writeAs(0, 0, 30);
      await writeAs(1, 0, 1);
      await writeAs(0, 3, 30);
      await writeAs(2, 0, 30);
      await writeAs(1, 3, 30);
      await writeAs(2, 0, 4);
      expect(await allOf(store(0))).toEqual(Object.fromEntries(expected));
    });

    it('lets only one of several nodes replace a metadata entry', async () => {
      const replaced = await Promise.all(
        stores.map((one, at) => one.replaceMetadataEntry('lease', undefined, `${at}`)),
      );
      expect(replaced.filter(Boolean)).toHaveLength(1);
      await store(0).shared?.refresh();
      expect(store(0).metadataEntry('lease')).toBe(String(replaced.indexOf(true)));
      expect(await store(1).replaceMetadataEntry('lease', 'other', 'x')).toBe(false);
    });
  });
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const textOf = (record: Uint8Array): string => decoder.decode(record);
const keyOf = (name: string): RecordKey => `shop.1\0${name}` as RecordKey;

function put(store: Store, key: RecordKey, text: string): Promise<number> {
  return store.update([key], (view) => ({
    writes: [{ key, record: encoder.encode(text) }],
    result: view.nextSequence as number,
  }));
}

function add(store: Store, key: RecordKey): Promise<void> {
  return store.update([key], (view) => {
    const before = view.record(0);
    const count = before ? Number(textOf(before)) : 0;
    return { writes: [{ key, record: encoder.encode(String(count + 1)) }], result: undefined };
  });
}

async function countOf(store: Store, key: RecordKey): Promise<number> {
  return Number(textOf((await store.get(key)) as Uint8Array));
}

async function allOf(store: Store): Promise<Record<string, string>> {
  const { rows } = await store.scan(keyOf(''), 'shop.1\u0001' as RecordKey, { rowsMax: 10_000, bytesMax: 1e9 });
  return Object.fromEntries(rows.map(({ key, record }) => [key, textOf(record)]));
}

/** Collects the commits that a listener gets. */
function follow(store: Store): { readonly records: Map<RecordKey, string>; readonly commits: StoreCommit[] } {
  const records = new Map<RecordKey, string>();
  const commits: StoreCommit[] = [];
  store.onCommit((commit) => {
    commits.push(commit);
    for (const { key, record } of commit.rows) records.set(key, textOf(record));
  });
  return { records, commits };
}

function expectUnbroken(commits: readonly StoreCommit[]): void {
  let followersTo = 0;
  for (const { from, upTo, rows } of commits) {
    expect(from).toBe(followersTo);
    expect(rows.every(({ sequence }) => sequence > from && sequence <= upTo)).toBe(true);
    followersTo = upTo;
  }
}
