import type { NodeName, RecordKey, Sequence, StoreId, StoreName } from '@meridian/core/base/ids';
import { statusWith } from '@meridian/core/cluster/node-status.testing';
import type { Message } from '@meridian/core/protocol/messages';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { describe, expect, it, vi } from 'vitest';
import { ProcessClock, VirtualTime } from '../../../../../test/simulation/ports/virtual-time.ts';
import type { ChangesPage, StoredRow } from '../../ports/store.ts';
import { CACHE_LIMITS, LINK_LIMITS } from '../runtime/limits.ts';
import type { NodeContext } from '../store/context.ts';
import { StreamSender } from './sender.ts';

const ORIGIN = 'eu-1.here' as StoreId;
const FOLLOWER = 'us-1.there' as StoreId;
const US = 'us-1' as NodeName;
const LIMITS = { batchRowsMax: 2, batchBytesMax: 1_000_000, windowBytes: 1_000_000, windowBytesMax: 1_000_000 };
const silent = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };

function row(sequence: number): StoredRow {
  const key = `shop.1\0${sequence}` as RecordKey;
  const dot = { store: ORIGIN, sequence: sequence as Sequence };
  const sibling = { dot, timeMs: 1, body: new Uint8Array([1]), contentType: '', expiresAtMs: null, session: new Map() };
  const record = { vector: new Map([[ORIGIN, sequence as Sequence]]), siblings: [sibling], ledger: [] };
  return { key, sequence: sequence as Sequence, record: encodeRecord(record) };
}

/** A shared store of which this node has received everything up to `heard`, while the database holds these rows. */
function shipping(heard: number, rows: readonly StoredRow[]) {
  const time = new VirtualTime();
  const store = {
    id: ORIGIN,
    sequence: heard as Sequence,
    shared: {},
    changes: async (after: Sequence, { rowsMax }: { rowsMax: number }): Promise<ChangesPage> => {
      const above = rows.filter(({ sequence }) => sequence > after);
      const page = above.slice(0, rowsMax);
      const isComplete = page.length === above.length;
      const upTo = (isComplete ? rows.at(-1)?.sequence : page.at(-1)?.sequence) as Sequence;
      return { rows: page, isComplete, upTo };
    },
  };
  const batches: Message<'replicationBatch'>[] = [];
  const links = {
    limits: LINK_LIMITS,
    isUp: () => true,
    queuedBytes: () => 0,
    sendTracked: (_to: NodeName, message: Message): object | undefined => {
      if (message.kind === 'replicationBatch') batches.push(message);
      return { cancel: () => false };
    },
  };
  const catalog = { isHeldBy: () => true, layout: { isRetired: () => false, isChanging: false } };
  const peers = new Map();
  const sender = new StreamSender(
    {
      store,
      catalog,
      links,
      cacheLimits: CACHE_LIMITS,
      peers,
      placement: { regionOfStore: () => undefined },
      clock: new ProcessClock(time, 0),
      clusterClock: { wallMs: () => 1 },
      log: silent,
      status: statusWith(),
    } as unknown as NodeContext,
    {
      limits: LIMITS,
      onOwnWriteMissing: () => undefined,
      onClaim: () => undefined,
      saveStoreId: () => Promise.resolve(),
    },
  );
  const run = (ms: number): Promise<void> => {
    let isOver = false;
    time.at(ms, () => {
      isOver = true;
    });
    return time.run(() => isOver);
  };
  const follow = (): void =>
    sender.onFollow(US, 'us-1' as StoreName, {
      kind: 'follow',
      origin: ORIGIN,
      follower: FOLLOWER,
      cursor: 0 as Sequence,
      claim: 0 as Sequence,
      isBootstrap: false,
      stream: 1,
    });
  return { store, links, catalog, peers, sender, batches, run, follow };
}

describe('sending from a store that other nodes write to', () => {
  // The key of row 1 was written again as row 5: who has walked to 3 has neither.
  const MOVED = [row(2), row(3), row(4), row(5)];

  it('does not take a view for complete if the database may be further than this node knows', async () => {
    const { sender, batches, run, follow } = shipping(3, MOVED);
    follow();
    await run(1);
    sender.onTick();
    await run(1);
    const told = batches.map(({ from, upTo, isWhole }) => [from, upTo, isWhole]);
    expect(told.filter(([, upTo, isWhole]) => isWhole && (upTo as number) < 5)).toEqual([]);
    expect(told.at(-1)).toEqual([3, 5, true]);
  });

  it('sends a commit at once only to followers that have everything before it', async () => {
    const { store, sender, batches, run, follow } = shipping(3, MOVED);
    const { changes } = store;
    // Only the first page is to be had.
    let pages = 0;
    store.changes = (after, limits) => (pages++ === 0 ? changes(after, limits) : new Promise(() => undefined));
    follow();
    await run(1);
    store.sequence = 4 as Sequence;
    sender.onCommit({ from: 3 as Sequence, upTo: 4 as Sequence, rows: [row(4)], listsAllRows: true });
    expect(batches.filter(({ isWhole }) => isWhole)).toEqual([]);
  });

  it('sends it at once to those', async () => {
    const { store, sender, batches, run, follow } = shipping(5, MOVED);
    follow();
    await run(5);
    store.sequence = 6 as Sequence;
    sender.onCommit({ from: 5 as Sequence, upTo: 6 as Sequence, rows: [row(6)], listsAllRows: true });
    const { from, upTo, isWhole, rows } = batches.at(-1) as Message<'replicationBatch'>;
    expect([from, upTo, isWhole, rows.length]).toEqual([5, 6, true, 1]);
  });

  it('skips no row if the transport rejects a batch while the next page is being read', async () => {
    const rows = [row(1)];
    const { store, links, sender, batches, run, follow } = shipping(1, rows);
    follow();
    await run(1);
    // Row 2 is held back for the pace. Another node writes row 3, which must be read from the database.
    rows.push(row(2), row(3));
    store.sequence = 2 as Sequence;
    sender.onCommit({ from: 1 as Sequence, upTo: 2 as Sequence, rows: [row(2)], listsAllRows: true });
    store.sequence = 3 as Sequence;
    const [{ changes }, { sendTracked: transfer }] = [store, links];
    store.changes = (after, limits) => {
      links.sendTracked = () => undefined;
      sender.sendBatchNow({ node: US });
      links.sendTracked = transfer;
      store.changes = changes;
      return changes(after, limits);
    };
    for (let tick = 0; tick < 2; tick++) {
      sender.onTick();
      await run(1);
    }
    expect(batches.flatMap(({ rows: sent }) => sent.map(([key]) => key))).toEqual(rows.map(({ key }) => key));
  });
});

describe('sending over a full transport', () => {
  it('waits for the next tick before it reads on', async () => {
    const { store, links, sender, batches, run, follow } = shipping(5, [row(1), row(2), row(3), row(4), row(5)]);
    const { changes } = store;
    const { sendTracked: transfer } = links;
    let reads = 0;
    store.changes = (after, limits) => {
      reads += 1;
      return changes(after, limits);
    };
    links.sendTracked = () => undefined;
    follow();
    await run(100);
    expect(reads).toBe(1);
    for (let ticks = 0; ticks < 3; ticks++) {
      sender.onTick();
      await run(100);
    }
    expect(reads).toBe(4);
    links.sendTracked = transfer;
    sender.onTick();
    await run(100);
    expect(batches.map(({ from, upTo, isWhole }) => [from, upTo, isWhole])).toEqual([
      [0, 2, false],
      [2, 4, false],
      [4, 5, true],
    ]);
  });
});

describe('a follower that ends a stream', () => {
  it.each([
    ['gets no more commits', 1, 1],
    ['still gets them if that was an earlier stream', 0, 2],
  ])('%s', async (_title, stream, sentUpTo) => {
    const rows = [row(1)];
    const { store, sender, batches, run, follow } = shipping(1, rows);
    follow();
    await run(100);
    sender.onUnfollow(US, { kind: 'unfollow', origin: ORIGIN, follower: FOLLOWER, stream });
    rows.push(row(2));
    store.sequence = 2 as Sequence;
    sender.onCommit({ from: 1 as Sequence, upTo: 2 as Sequence, rows: [row(2)], listsAllRows: true });
    await run(1_000);
    expect(batches.map(({ upTo }) => upTo).at(-1)).toBe(sentUpTo);
  });
});

describe('a follower that has not acknowledged anything', () => {
  it('has received its claim once the batch has arrived, and is not waited for while it is down', async () => {
    const { sender, links, run, follow } = shipping(1, [row(1)]);
    const [transfer, requestConfirmation] = [{ isPending: true }, vi.fn()];
    Object.assign(links, { sendTracked: () => transfer, requestConfirmation });
    follow();
    await run(1);
    sender.onTick();
    await run(1);
    const hasReceived = (sequence: number) => sender.sendClaims(sequence as Sequence);
    expect([hasReceived(0), hasReceived(1)]).toEqual([true, false]);
    expect(requestConfirmation.mock.calls).toEqual([[US]]);
    transfer.isPending = false;
    expect([hasReceived(1), hasReceived(2)]).toEqual([true, false]);
    links.isUp = () => false;
    expect(hasReceived(2)).toBe(true);
  });

  it('holds back the delivered sequence, as does a layout change', async () => {
    const { sender, catalog, peers, run, follow } = shipping(1, [row(1)]);
    const otherStores: unknown[] = [];
    Object.assign(peers, { otherStores: () => otherStores });
    expect(sender.deliveredTo()).toBe(1);
    catalog.layout.isChanging = true;
    expect(sender.deliveredTo()).toBe(0);
    catalog.layout.isChanging = false;
    otherStores.push(['us-1', [{ node: US }]]);
    expect(sender.deliveredTo()).toBe(0);
    follow();
    await run(1);
    sender.onTick();
    await run(1);
    expect(sender.deliveredTo()).toBe(0);
  });
});
