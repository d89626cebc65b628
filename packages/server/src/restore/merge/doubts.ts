import type { NamespaceId } from '@meridian/core/base/ids';
import type { DoubtReason, RestoreRisk } from '../contract/doubt.ts';
import type { StoreCopy } from './store-copy.ts';

const EXAMPLES_MAX = 3;
/** Several losses can concern the same key. A doubt remembers this many keys to count them once. Further ones may count again. */
const REMEMBERED_MAX = 10_000;

/** The doubts about each namespace of a backup. */
export class Doubts {
  readonly #byNamespace = new Map<NamespaceId, RestoreRisk[]>();
  readonly #counted = new Map<RestoreRisk, Set<string>>();

  about(id: NamespaceId): readonly RestoreRisk[] {
    return this.#byNamespace.get(id) ?? [];
  }

  add(id: NamespaceId, reason: DoubtReason, copies: readonly StoreCopy[] = [], key?: string): void {
    let doubt = this.about(id).find((one) => one.reason === reason);
    if (!doubt) {
      doubt = { reason, stores: new Set(), copiedAtMs: 0, keys: 0, examples: [] };
      this.#byNamespace.set(id, [...this.about(id), doubt]);
    }
    for (const { point } of copies) {
      doubt.stores.add(point.id);
      doubt.copiedAtMs = Math.max(doubt.copiedAtMs, point.atMs);
    }
    if (key !== undefined) this.#count(doubt, key);
  }

  #count(doubt: RestoreRisk, key: string): void {
    const counted = this.#counted.get(doubt) ?? new Set();
    if (counted.has(key)) return;
    if (counted.size < REMEMBERED_MAX) this.#counted.set(doubt, counted.add(key));
    if (++doubt.keys <= EXAMPLES_MAX) doubt.examples.push(key);
  }

  noteCut(id: NamespaceId, reason: DoubtReason, atMs: number): void {
    for (const doubt of this.about(id)) if (doubt.reason === reason) doubt.cutAtMs = atMs;
  }

  has(id: NamespaceId, reason: DoubtReason): boolean {
    return this.about(id).some((doubt) => doubt.reason === reason);
  }

  leavesOut(id: NamespaceId, reason: DoubtReason): boolean {
    return this.about(id).some((doubt) => doubt.reason === reason && doubt.isLeftOut);
  }

  noteLeftOut(id: NamespaceId, reason: DoubtReason): void {
    for (const doubt of this.about(id)) if (doubt.reason === reason) doubt.isLeftOut = true;
  }

  /** With a `reason`, it takes only those doubts. */
  takeOver(other: Doubts, id: NamespaceId, reason?: DoubtReason): void {
    const taken = other.about(id).filter((doubt) => !reason || doubt.reason === reason);
    this.#byNamespace.set(id, [...this.about(id), ...taken]);
    for (const doubt of taken) this.#counted.set(doubt, other.#counted.get(doubt) ?? new Set());
  }
}
