import { NO_SEQUENCE, type NodeName, type RecordKey, type Sequence } from '@meridian/core/base/ids';
import { isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import type { Call } from '@meridian/core/protocol/calls';
import { CHANGED_KEYS_MAX } from '@meridian/core/protocol/calls/rows';
import { bytesOfRows, type WireRows } from '@meridian/core/protocol/fields';
import type { StoreCommit, StoredRow } from '../../ports/store.ts';
import { LARGE_BYTES, STREAM_STALL_MS } from '../runtime/limits.ts';
import { sleep } from '../runtime/timing.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<NodeContext, 'calls' | 'clock' | 'store'>;

/** The limits of one read from the store. `LARGE_BYTES` is the size from which a row counts as large. */
const PAGE_MAX = { rowsMax: 256, bytesMax: LARGE_BYTES };
/**
 * A *round* reads pages until it reaches one of these limits, and then sends what it has found. `smallBytes` limits the
 * total size of the small rows. There is at most one round per tick.
 */
const ROUND_MAX = { pages: 64, readBytes: 16 * 1024 * 1024, smallBytes: 4 * LARGE_BYTES };

/**
 * Avoids head-of-line blocking: sends a follower (a node that replicates from this store) the small writes that are
 * queued behind a large row of its stream. Another class, `SendAhead`, sends new commits ahead as they are made, but
 * skips those that exceed its budget. This class also finds the skipped ones, because it reads the store's *index of
 * changes* (its rows in write order) separately from the stream.
 * For a large record it sends only the key. The follower then fetches a delta against its own record, if that delta is
 * small. Paxos registers are left to the stream.
 * The stream still delivers all these writes, so failures here are not retried.
 */
export class Overtaker {
  readonly #context: Dependencies;
  readonly #node: NodeName;
  readonly #isWanted: (row: StoredRow) => boolean;
  #blockedCursorAtLastTick: Sequence | undefined;
  /** The sequence up to which this class has read the index of changes. */
  #readTo = NO_SEQUENCE;
  #isBusy = false;

  constructor(context: Dependencies, node: NodeName, isWanted: (row: StoredRow) => boolean) {
    this.#context = context;
    this.#node = node;
    this.#isWanted = isWanted;
  }

  /** Skips a commit that `SendAhead` has already sent, if it is the next one to read. */
  onSentAhead({ from, upTo }: StoreCommit): void {
    if (this.#readTo === from) this.#readTo = upTo;
  }

  /**
   * Sends a round of writes if the follower has been stuck at the same cursor since the last tick. `blockedCursor` is
   * that cursor while a large row is in flight, and otherwise `undefined`.
   */
  onTick(blockedCursor: Sequence | undefined): void {
    const isStuck = blockedCursor !== undefined && blockedCursor === this.#blockedCursorAtLastTick;
    this.#blockedCursorAtLastTick = blockedCursor;
    if (!isStuck || this.#isBusy) return;
    this.#readTo = Math.max(this.#readTo, blockedCursor) as Sequence;
    this.#isBusy = true;
    const onEnd = (): void => {
      this.#isBusy = false;
    };
    this.#sendRound().then(onEnd, onEnd);
  }

  async #sendRound(): Promise<void> {
    const { calls } = this.#context;
    const { small, large } = await this.#readRound();
    // A `merge` call makes the follower merge the rows. 'ahead' labels it in the logs. Its timeout is the time after
    // which a silent stream counts as stalled.
    const send = (call: Call<'merge'>) => calls.call(this.#node, 'ahead', { timeoutMs: STREAM_STALL_MS }, call);
    await Promise.allSettled([
      small.length > 0 && send({ kind: 'merge', rows: small }),
      large.length > 0 && send({ kind: 'merge', rows: [], changedKeys: large }),
    ]);
  }

  async #readRound(): Promise<{ readonly small: WireRows; readonly large: readonly RecordKey[] }> {
    const { store, clock } = this.#context;
    const small: WireRows[number][] = [];
    const large: RecordKey[] = [];
    for (let [pages, readBytes] = [0, 0]; pages < ROUND_MAX.pages && this.#readTo < store.sequence; pages++) {
      // Client requests run between the pages.
      if (pages > 0) await sleep(clock, 1);
      const { rows, upTo } = await store.changes(this.#readTo, PAGE_MAX);
      this.#readTo = upTo;
      for (const row of rows) {
        readBytes += row.record.length;
        if (isRegisterBytes(row.record) || !this.#isWanted(row)) continue;
        if (row.record.length < LARGE_BYTES) small.push([row.key, row.record]);
        else large.push(row.key);
      }
      const isFull = large.length >= CHANGED_KEYS_MAX || bytesOfRows(small) >= ROUND_MAX.smallBytes;
      if (isFull || readBytes >= ROUND_MAX.readBytes) break;
    }
    return { small, large };
  }
}
