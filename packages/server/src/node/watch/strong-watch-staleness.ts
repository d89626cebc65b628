import { type NamespaceId, namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import { decodeRegister } from '@meridian/core/consensus/codec/register-codec';
import { compareBallots } from '@meridian/core/consensus/paxos/ballot';
import type { RegisterState } from '@meridian/core/consensus/paxos/register';
import type { Repair } from '../repair/repair.ts';
import { inBackground } from '../runtime/timing.ts';
import { stalenessMs } from '../store/freshness/staleness.ts';
import type { Strong } from '../strong/strong.ts';
import { MajorityChecks, type MajorityContext } from './majority-checks.ts';
import type { PageRequest } from './page.ts';
import { isWatchedKey } from './source-rows.ts';

/*
 * Computes the staleness that watchers of a strong namespace are told. Something is *fresh as of* a time (`freshAtMs`)
 * if it reflects all writes that were acknowledged by then.
 *
 * Replication says how fresh the store is, but watchers may see less than the store has. A row *shows* them only the
 * value that it has flagged as chosen. If the store has accepted version 8 of a key in Paxos but has not flagged it, or
 * version 8 is a transaction's provisional write (*intent*), the row still shows version 7. Such a key is *pending*.
 *
 * So a periodic *scan* notes the store's freshness, and lists the pending keys. A key that has become pending keeps the
 * freshness of the scan before. A watcher is as fresh as the least fresh of its keys.
 */

/**
 * The interval between scans. It is slightly shorter than the interval at which idle watchers request pages, so that
 * each such request gets a new scan.
 */
const SCAN_MS = 200;
/** A scan is discarded once its namespace has not been queried for this long. */
const KEPT_MS = 10_000;
/** The most concurrent reads of pending keys' rows. */
const READS_MAX = 256;
const UNKNOWN = Number.NEGATIVE_INFINITY;

export interface StrongStalenessDependencies {
  readonly strong: Pick<Strong, 'chosenFlags' | 'arePendingKeysComplete' | 'pendingKeys'>;
  readonly storeComparison: Repair['comparison'];
}

interface PendingKey {
  freshAtMs: number;
  /** A version that the row holds but does not show yet, and the `freshAtMs` that the key gets once it is shown. */
  awaited?: { readonly version: number; readonly freshAtMs: number } | undefined;
}

interface PendingScan {
  readonly atMs: number;
  /** The freshness of all keys that were not pending. */
  readonly freshAtMs: number;
  /** The keys that were pending. */
  readonly unconfirmedKeys: ReadonlyMap<RecordKey, PendingKey>;
}

/** Keeps the latest scan of each watched namespace. */
export class StrongWatchStaleness {
  readonly #context: MajorityContext;
  readonly #dependencies: StrongStalenessDependencies;
  readonly #scans = new Map<NamespaceId, PendingScan>();
  readonly #majority: MajorityChecks;
  #reads = 0;

  constructor(context: MajorityContext, dependencies: StrongStalenessDependencies) {
    this.#context = context;
    this.#dependencies = dependencies;
    this.#majority = new MajorityChecks(context, dependencies.storeComparison);
  }

  /** The rows of the requested keys reflect every write that was acknowledged this long ago. `null` if unknown. */
  stalenessMs(request: PageRequest): number | null {
    const nowMs = this.#context.sleeps.uptimeMs();
    const lastScan = this.#scans.get(request.namespace);
    const scan =
      lastScan && lastScan.atMs > nowMs - SCAN_MS ? lastScan : this.#scan(request.namespace, lastScan, nowMs);
    let { freshAtMs } = scan;
    for (const [key, pendingKey] of scan.unconfirmedKeys)
      if (pendingKey.freshAtMs < freshAtMs && isWatchedKey(request, key)) freshAtMs = pendingKey.freshAtMs;
    return freshAtMs === UNKNOWN ? null : Math.ceil(nowMs - freshAtMs);
  }

  #scan(id: NamespaceId, lastScan: PendingScan | undefined, nowMs: number): PendingScan {
    const { strong } = this.#dependencies;
    const behindMs = stalenessMs(this.#context, id);
    // The store's freshness follows from its replication lag. While another store is down, that lag keeps growing, and
    // the last anti-entropy run with a majority (`#majority`) may give a later time.
    const storeFreshAtMs = Math.max(behindMs === null ? UNKNOWN : nowMs - behindMs, this.#majority.freshAtMs(id));
    // Unless this node knows all pending keys, any row may lag.
    const freshAtMs = strong.arePendingKeysComplete() ? storeFreshAtMs : UNKNOWN;
    const unconfirmedKeys = new Map<RecordKey, PendingKey>();
    for (const key of strong.pendingKeys()) {
      if (namespaceIdOf(key) !== id || unconfirmedKeys.has(key)) continue;
      const keyAtLastScan = lastScan?.unconfirmedKeys.get(key);
      unconfirmedKeys.set(key, keyAtLastScan ?? { freshAtMs: lastScan?.freshAtMs ?? UNKNOWN });
      // Most keys are no longer pending by the next scan. A hot key is always pending, so read its row to see progress.
      if (keyAtLastScan && this.#reads < READS_MAX)
        inBackground(this.#context.log, 'reading a row for watchers', this.#update(key, keyAtLastScan, freshAtMs));
    }
    for (const [scannedNamespace, { atMs }] of this.#scans) {
      if (atMs >= nowMs - KEPT_MS) continue;
      this.#scans.delete(scannedNamespace);
      this.#majority.forget(scannedNamespace);
    }
    const scan = { atMs: nowMs, freshAtMs, unconfirmedKeys };
    this.#scans.set(id, scan);
    return scan;
  }

  /**
   * Reads a pending key's row, and advances the key's freshness. Say the store is fresh as of 12:00, and the row holds
   * version 8 but shows 7. Version 8 is then `awaited`. Once a later read finds it shown, the key is fresh as of 12:00,
   * even if version 9 is pending by then.
   */
  async #update(key: RecordKey, pendingKey: PendingKey, freshAtMs: number): Promise<void> {
    const flag = this.#dependencies.strong.chosenFlags.get(key);
    this.#reads += 1;
    const state = await this.#readRegister(key).finally(() => this.#reads--);
    if (!state) return;
    const { accepted, committed, missed } = state;
    // `committed` is the last proposal that the row has flagged as chosen. `accepted` may be newer.
    const shownVersion = committed?.value?.version ?? 0;
    // The row may lack a chosen value altogether: it is marked as having `missed` one, or this node knows of a chosen
    // ballot (`flag`) above the accepted one. The version to wait for is then unknown.
    const isMissing = missed || (flag && (!accepted || compareBallots(flag.ballot, accepted.ballot) > 0));
    // The values that the row may come to show. `intent.next` is a transaction's provisional write.
    const candidates = [
      accepted?.value,
      accepted?.value?.markers?.intent?.next,
      committed?.value?.markers?.intent?.next,
    ];
    const version = isMissing ? Number.POSITIVE_INFINITY : Math.max(...candidates.map((value) => value?.version ?? 0));
    const versionToConfirm = version <= shownVersion ? { version, freshAtMs } : pendingKey.awaited;
    if (versionToConfirm && versionToConfirm.version <= shownVersion) {
      pendingKey.freshAtMs = versionToConfirm.freshAtMs;
      pendingKey.awaited = undefined;
    }
    if (version > shownVersion && !isMissing) pendingKey.awaited ??= { version, freshAtMs };
  }

  /** `undefined` if the row is missing or unreadable. The key's freshness then does not advance. */
  async #readRegister(key: RecordKey): Promise<RegisterState | undefined> {
    try {
      const row = await this.#context.store.getRow(key);
      return row && decodeRegister(row.record);
    } catch {
      return undefined;
    }
  }
}
