// A register stores the result of the last write in each lane of its recent clients, so that any node can recognize another copy of that
// write. docs/internals/retries.md has the numbered rules.

import {
  decodeClientWrites,
  encodeClientWrites,
  newestSentAtMs,
  type StoredWrite,
  type StoredWrites,
} from './client-writes-codec.ts';

/** An older write is not applied, because its result may be gone. */
export const WRITE_AGE_MS_MAX = 120_000;
/** Results are kept a minute longer than that, for clocks that differ. */
export const RESULT_KEEP_MS = WRITE_AGE_MS_MAX + 60_000;
/** One client takes at most half of them. A result takes about 35 bytes. */
export const RESULTS_MAX = 512;
/** A client's first write has no ticket. Fewer of those are kept, so that one-shot clients do not slow a key. */
export const RESULTS_WITHOUT_TICKET_MAX = 64;

/** A `WriteId` in the form in which registers compare it. */
export interface ClientWrite extends Pick<StoredWrite, 'lane' | 'sequence' | 'nonce' | 'sentAtMs' | 'hasTicket'> {
  readonly isRetry: boolean;
}

/** Until when a tombstone with these writes must stay; 0 without any. */
export function keptUntilMs(encoded: Uint8Array | undefined): number {
  return encoded ? newestSentAtMs(encoded) + RESULT_KEEP_MS : 0;
}

/** The writes of one register, while one proposal is built. */
export class ClientWrites {
  hasChanged = false;
  readonly #stored: StoredWrites;
  readonly #nowMs: number;

  constructor(encoded: Uint8Array | undefined, nowMs: number) {
    this.#stored = encoded ? decodeClientWrites(encoded) : { writes: [], droppedUpToMs: 0, droppedRetriesUpToMs: 0 };
    this.#nowMs = nowMs;
  }

  /** Returns the stored result, or why the write must not be applied, or `undefined` if it is new. */
  resultOf(write: ClientWrite): StoredWrite['result'] | 'superseded' | 'forgotten' | undefined {
    const { writes, droppedUpToMs, droppedRetriesUpToMs } = this.#stored;
    const last = writes.find(({ lane }) => lane === write.lane);
    if (last?.sequence === write.sequence && last.nonce === write.nonce) return last.result;
    // Rule 3.
    if (last && last.sequence >= write.sequence) return 'superseded';
    if (!write.hasTicket) return undefined;
    // Rule 4.
    if (write.sentAtMs < this.#nowMs - WRITE_AGE_MS_MAX) return 'forgotten';
    // Rule 5. The only other copies of a first attempt are retries, so it is not affected if other results were dropped.
    return write.sentAtMs <= (write.isRetry ? droppedUpToMs : droppedRetriesUpToMs) ? 'forgotten' : undefined;
  }

  add({ lane, sequence, nonce, sentAtMs, hasTicket, isRetry }: ClientWrite, result: StoredWrite['result']): void {
    const { writes } = this.#stored;
    const at = writes.findIndex((write) => write.lane === lane);
    // The new entry also keeps out the lane's earlier writes, so it must stay for as long as theirs would have.
    const last = at < 0 ? undefined : writes.splice(at, 1)[0];
    writes.push({
      lane,
      sequence,
      nonce,
      sentAtMs: Math.max(sentAtMs, last?.sentAtMs ?? 0),
      retriedAtMs: Math.max(isRetry ? sentAtMs : 0, last?.retriedAtMs ?? 0),
      hasTicket: hasTicket || last?.hasTicket === true,
      result: result.kind === 'changed' ? { ...result, kind: 'repeated' } : result,
    });
    this.hasChanged = true;
  }

  /** Leaves out expired results, and the oldest ones beyond the limits. Those of retries go last, because a copy may be on its way. */
  encode(): Uint8Array {
    const stored = this.#stored;
    const oldestMs = this.#nowMs - RESULT_KEEP_MS;
    this.#drop(stored.writes.length, ({ sentAtMs }) => sentAtMs < oldestMs);
    const withoutTicket = stored.writes.reduce((count, { hasTicket }) => count + (hasTicket ? 0 : 1), 0);
    this.#drop(withoutTicket - RESULTS_WITHOUT_TICKET_MAX, ({ hasTicket }) => !hasTicket);
    this.#drop(stored.writes.length - RESULTS_MAX, ({ retriedAtMs }) => retriedAtMs < oldestMs);
    this.#drop(stored.writes.length - RESULTS_MAX, () => true);
    return encodeClientWrites(stored);
  }

  #drop(countMax: number, mayDrop: (write: StoredWrite) => boolean): void {
    if (countMax <= 0) return;
    const stored = this.#stored;
    let left = countMax;
    stored.writes = stored.writes.filter((write) => {
      if (left === 0 || !mayDrop(write)) return true;
      left -= 1;
      if (write.hasTicket) stored.droppedUpToMs = Math.max(stored.droppedUpToMs, write.sentAtMs);
      stored.droppedRetriesUpToMs = Math.max(stored.droppedRetriesUpToMs, write.retriedAtMs);
      return false;
    });
  }
}
