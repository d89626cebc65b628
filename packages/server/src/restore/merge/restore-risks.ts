import type { NamespaceId } from '@meridian/core/base/ids';
import type { RestoreRisk, RiskReason } from '../contract/restore-risk.ts';
import type { StoreCopy } from './store-copy.ts';

const EXAMPLES_MAX = 3;
/**
 * Several disk losses can affect one key. A risk remembers this many keys in order to count each once. Further keys may
 * be counted twice.
 */
const REMEMBERED_MAX = 10_000;

/**
 * Collects, per namespace, the reasons why its restored data may be wrong, with the stores and keys that they affect.
 */
export class RestoreRisks {
  readonly #byNamespace = new Map<NamespaceId, RestoreRisk[]>();
  readonly #countedKeys = new Map<RestoreRisk, Set<string>>();

  forNamespace(id: NamespaceId): readonly RestoreRisk[] {
    return this.#byNamespace.get(id) ?? [];
  }

  add(id: NamespaceId, reason: RiskReason, copies: readonly StoreCopy[] = [], key?: string): void {
    let risk = this.forNamespace(id).find((one) => one.reason === reason);
    if (!risk) {
      risk = { reason, stores: new Set(), copiedAtMs: 0, keyCount: 0, exampleKeys: [] };
      this.#byNamespace.set(id, [...this.forNamespace(id), risk]);
    }
    for (const { point } of copies) {
      risk.stores.add(point.id);
      risk.copiedAtMs = Math.max(risk.copiedAtMs, point.atMs);
    }
    if (key !== undefined) this.#count(risk, key);
  }

  #count(risk: RestoreRisk, key: string): void {
    const countedKeys = this.#countedKeys.get(risk) ?? new Set();
    if (countedKeys.has(key)) return;
    if (countedKeys.size < REMEMBERED_MAX) this.#countedKeys.set(risk, countedKeys.add(key));
    if (++risk.keyCount <= EXAMPLES_MAX) risk.exampleKeys.push(key);
  }

  /** Records the time of an earlier transaction-consistent snapshot (*cut*) that does not have this risk. */
  recordCut(id: NamespaceId, reason: RiskReason, atMs: number): void {
    for (const risk of this.forNamespace(id)) if (risk.reason === reason) risk.cutAtMs = atMs;
  }

  has(id: NamespaceId, reason: RiskReason): boolean {
    return this.forNamespace(id).some((risk) => risk.reason === reason);
  }

  areWritesOmitted(id: NamespaceId, reason: RiskReason): boolean {
    return this.forNamespace(id).some((risk) => risk.reason === reason && risk.areWritesOmitted);
  }

  /** Records that the restore omits the writes that this risk concerns. It then only warns, and need not fail. */
  markWritesOmitted(id: NamespaceId, reason: RiskReason): void {
    for (const risk of this.forNamespace(id)) if (risk.reason === reason) risk.areWritesOmitted = true;
  }

  /** Adopts the risks that `other` has for this namespace, or only those with the given `reason`. */
  adoptFrom(other: RestoreRisks, id: NamespaceId, reason?: RiskReason): void {
    const adoptedRisks = other.forNamespace(id).filter((risk) => !reason || risk.reason === reason);
    this.#byNamespace.set(id, [...this.forNamespace(id), ...adoptedRisks]);
    for (const risk of adoptedRisks) this.#countedKeys.set(risk, other.#countedKeys.get(risk) ?? new Set());
  }
}
