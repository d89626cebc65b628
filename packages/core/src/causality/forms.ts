import { isPacked, plainOf } from '../released/sibling-kinds.ts';
import { compareBytes } from '../wire/bytes.ts';
import { plainBytesOf } from '../wire/packed-value.ts';
import type { Sibling } from './record.ts';

const NO_BYTES = new Uint8Array(0);

/**
 * Orders the forms of one write, the better first, so that all replicas keep the same one. It returns 0 only for equal forms. Forms differ
 * for three reasons:
 * - An edit blanks the fields of a value that it removes. The shorter form is better.
 * - An import brings a value uncompressed that others hold compressed. The compressed form is better.
 * - Two stores move a value to the ledger, each with the changes and the lifetime that it knows. Either will do.
 */
export function compareForms(one: Sibling, other: Sibling): number {
  if (one === other) return 0;
  return (
    plainBytesOf(plainOf(one)) - plainBytesOf(plainOf(other)) ||
    Number(isPacked(other)) - Number(isPacked(one)) ||
    compareBytes(one.body ?? NO_BYTES, other.body ?? NO_BYTES) ||
    other.timeMs - one.timeMs ||
    (other.expiresAtMs ?? Number.MAX_VALUE) - (one.expiresAtMs ?? Number.MAX_VALUE) ||
    Number(other.contentType < one.contentType) - Number(one.contentType < other.contentType)
  );
}
