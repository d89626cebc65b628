// Replicas can hold different bytes for the same write (the same dot): for example, one has the value compressed and
// another does not. This file orders these *variants*, or forms, so that a merge keeps the same one on every replica.

import { ByteWriter, compareBytes } from '../../base/bytes.ts';
import { writeCausalMetadata } from '../causality/causal-metadata-codec.ts';
import type { Sibling } from '../entries/record.ts';
import { isCompressed, unwrapOverwrite } from '../legacy/sibling-kinds.ts';
import { uncompressedSizeOf } from '../values/compressed-value.ts';

const NO_BYTES = new Uint8Array(0);

/**
 * Orders the variants of one write, preferred first. Returns 0 only if they are equal. They differ for these reasons:
 * - A later write has *folded* partial updates into the value: stored it with them applied, under its old dot. The
 *   variant folded later is preferred. `causal.foldedMs` is the time of the last fold, or 0 if there was none.
 * - An import has dropped `causal`, the metadata about what the writer had seen. The variant that has it is preferred.
 * - A partial update that removes fields also erases their content from the stored value. The shorter variant is
 *   preferred.
 * - An import supplies an uncompressed value that other replicas hold compressed. The compressed variant is preferred.
 * - Two stores move a value to the ledger, each with the partial updates and the TTL that it knows. Either variant is
 *   acceptable, so the remaining comparisons only make all replicas choose the same one.
 */
export function compareSiblingVariants(one: Sibling, other: Sibling): number {
  if (one === other) return 0;
  return (
    (other.causal?.foldedMs ?? -1) - (one.causal?.foldedMs ?? -1) ||
    uncompressedSizeOf(unwrapOverwrite(one)) - uncompressedSizeOf(unwrapOverwrite(other)) ||
    Number(isCompressed(other)) - Number(isCompressed(one)) ||
    compareBytes(one.body ?? NO_BYTES, other.body ?? NO_BYTES) ||
    other.timeMs - one.timeMs ||
    (other.expiresAtMs ?? Number.MAX_VALUE) - (one.expiresAtMs ?? Number.MAX_VALUE) ||
    Number(other.contentType < one.contentType) - Number(one.contentType < other.contentType) ||
    compareCausalMetadata(one, other)
  );
}

const writer = new ByteWriter();

/** The final tie-breaker, because two stores can fold a value in the same millisecond. */
function compareCausalMetadata(one: Sibling, other: Sibling): number {
  if (!one.causal?.foldedMs || !other.causal) return 0;
  writeCausalMetadata(writer, one.causal, one.timeMs);
  const bytes = writer.take();
  writeCausalMetadata(writer, other.causal, other.timeMs);
  return compareBytes(bytes, writer.take());
}
