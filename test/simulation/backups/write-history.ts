import { decodeRowAsRecord } from '@meridian/core/replication/stored-record';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import type { SimulatedNamespace } from '../cluster/targets.ts';

export const NEVER = Number.POSITIVE_INFINITY;
/** A copy is dated before its last page is read, and a TTL begins when the request has arrived. */
const SLACK_MS = 500;

/** A write that was acknowledged, or whose outcome is unknown. Times are those of the wall clock, and `NEVER` until it has happened. */
export interface Write {
  /** `null` is a delete. No value is written twice. */
  readonly value: string | null;
  readonly ttlMs: number;
  readonly askedAtMs: number;
  acknowledgedAtMs: number;
  /** The time of the first complete copy of a store that had this write. */
  copiedAtMs: number;
  /** When a store first removed the tombstone of this delete. */
  removedAtMs: number;
  /** The disks that had it are gone, so no later copy needs to have it. */
  isLost: boolean;
  /** From this time on, the operator has given it up, by pruning or with an older disk. */
  givenUpAtMs: number;
  /** When all disks were rolled back to a time before it, and when a replica was next copied. */
  undone?: { readonly atMs: number; copiedAtMs: number };
}

/** The writes of one key. Each is sent after the one before has returned, and has seen it. */
export class KeyHistory {
  readonly namespace: SimulatedNamespace;
  readonly key: string;
  readonly writes: Write[] = [];
  session: string | undefined;
  /** While a request is under way, and for good after one whose outcome is unknown. */
  isBusy = false;

  constructor(namespace: SimulatedNamespace, key: string) {
    this.namespace = namespace;
    this.key = key;
  }

  add(value: string | null, askedAtMs: number, ttlMs = NEVER): Write {
    const times = { acknowledgedAtMs: NEVER, copiedAtMs: NEVER, removedAtMs: NEVER, givenUpAtMs: NEVER };
    const write = { value, ttlMs, askedAtMs, isLost: false, ...times };
    this.writes.push(write);
    return write;
  }

  /** The write that a stored row shows. */
  writeIn(record: Uint8Array): Write | undefined {
    const [shown] = decodeRowAsRecord(record)?.siblings ?? [];
    if (!shown?.body) return shown && this.deleteAt(shown.timeMs);
    const text = Buffer.from(shown.body).toString();
    return this.writes.find(({ value }) => value === text);
  }

  /** The delete that has left a tombstone with this time. */
  deleteAt(timeMs: number): Write | undefined {
    const write = this.writes.findLast(({ askedAtMs }) => askedAtMs <= timeMs);
    return write?.value === null ? write : undefined;
  }

  /**
   * The law. A restore of `atMs` shows the newest write that `isCopied` by then, or a later one that had been sent. `judgedAtMs` is the
   * time by which it has left expired values out.
   */
  check(shown: readonly string[], atMs: number, judgedAtMs: number, isCopied: (write: Write) => boolean): void {
    const newest = this.writes.findLastIndex((write) => isCopied(write) && write.givenUpAtMs > atMs);
    const allowed = this.writes
      .slice(Math.max(0, newest))
      .filter(({ askedAtMs, undone }) => askedAtMs <= atMs + SLACK_MS && (undone?.copiedAtMs ?? NEVER) > atMs);
    const isShown = (text: string): boolean =>
      allowed.some(
        ({ value, acknowledgedAtMs, ttlMs }) => value === text && acknowledgedAtMs + ttlMs + SLACK_MS > judgedAtMs,
      );
    const mayBeAbsent =
      newest < 0 ||
      allowed.some(({ value, askedAtMs, ttlMs }) => value === null || askedAtMs + ttlMs <= atMs + SLACK_MS);
    if (shown.length === 0 ? mayBeAbsent : shown.every(isShown)) return;
    const story = this.writes
      .slice(-8)
      .map(
        ({ value, askedAtMs, undone, isLost }) =>
          `${value ?? 'delete'} at ${askedAtMs - atMs} ms${undone ? ' (undone)' : ''}${isLost ? ' (lost)' : ''}`,
      );
    const copied = newest < 0 ? 'nothing' : (this.writes[newest]?.value ?? 'a delete');
    throw new InvariantBroken(
      shown.length === 0 ? 1 : 6,
      `a restore has [${shown.join()}] in ${this.namespace.name}/${this.key}, and ${copied} was copied. Its writes: ${story.join(', ')}`,
    );
  }
}
