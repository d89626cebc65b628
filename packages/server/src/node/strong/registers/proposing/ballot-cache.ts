import type { RecordKey } from '@meridian/core/base/ids';
import { type Ballot, compareBallots } from '@meridian/core/consensus/paxos/ballot';
import type { BallotCacheEntry } from '@meridian/core/consensus/paxos/cache-entry';
import { AgedMap } from '../../../runtime/aged-map.ts';
import { CACHE_LIMITS } from '../../../runtime/limits.ts';

const BYTES_MAX = 32 * 1024 * 1024;
/** The estimated memory of a cache entry without its value: the key, the ballot and the list of replicas. */
const ENTRY_BYTES = 400;
/** The estimated memory of one entry in a value's list of applied requests, which detects retries. The list can have a thousand entries. */
const REQUEST_BYTES = 160;

interface SizedEntry {
  readonly entry: BallotCacheEntry;
  readonly bytes: number;
}

/**
 * Caches the ballot that the replicas have already promised for this node's next change of a register, so that the change can skip the
 * prepare round. The oldest entry is evicted first.
 *
 * Invariant: a ballot leaves the cache before it is used, so that it is never proposed with two values.
 */
export class BallotCache {
  readonly #entries = new AgedMap<RecordKey, SizedEntry>();
  #bytes = 0;
  readonly #entriesMax: number;

  constructor(entriesMax = CACHE_LIMITS.ballotsMax) {
    this.#entriesMax = entriesMax;
  }

  /** Removes and returns the key's cached ballot. It may be used for one accept only, whatever the outcome of that accept. */
  take(key: RecordKey): BallotCacheEntry | undefined {
    const sizedEntry = this.#entries.take(key);
    this.#bytes -= sizedEntry?.bytes ?? 0;
    return sizedEntry?.entry;
  }

  /** Drops the key's cached ballot if it is below `ballot`, because the replicas would reject it. */
  dropBelow(key: RecordKey, ballot: Ballot): void {
    const sizedEntry = this.#entries.get(key);
    if (sizedEntry && compareBallots(sizedEntry.entry.ballot, ballot) < 0) this.take(key);
  }

  put(key: RecordKey, entry: BallotCacheEntry): void {
    const bytes = bytesOf(entry);
    this.#bytes += bytes - (this.#entries.get(key)?.bytes ?? 0);
    this.#entries.put(key, { entry, bytes });
    while (this.#entries.size > this.#entriesMax || this.#bytes > BYTES_MAX)
      this.take(this.#entries.oldestKey as RecordKey);
  }

  /** The chosen proposal that was cached with the key's ballot. The next change builds on its value. */
  proposalOf(key: RecordKey): BallotCacheEntry['proposal'] {
    return this.#entries.get(key)?.entry.proposal;
  }

  /** The approximate size of the key's last value, if that is cached. */
  estimateValueBytes(key: RecordKey): number {
    return this.#entries.get(key)?.bytes ?? ENTRY_BYTES;
  }

  clear(): void {
    this.#entries.clear();
    this.#bytes = 0;
  }
}

function bytesOf({ proposal }: BallotCacheEntry): number {
  const value = proposal?.value;
  if (!value) return ENTRY_BYTES;
  const { body, clientWrites, requests } = value;
  return ENTRY_BYTES + (body?.length ?? 0) + (clientWrites?.length ?? 0) + requests.length * REQUEST_BYTES;
}
