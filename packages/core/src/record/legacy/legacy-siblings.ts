// Release 0.3.0 stored counters and TTL changes as internal siblings (sibling-kinds.ts). A `SUBTOTAL` is one store's
// share of a counter, an `OVERWRITE` wraps a value that was written over a counter, and a `LIFETIME` gives other
// siblings a new expiry time. This file decodes them into the values that a record holds.

import { type Dot, sameDot } from '../causality/dot.ts';
import type { Total, Totals } from '../causality/totals.ts';
import type { Sibling, VersionedRecord } from '../entries/record.ts';
import {
  decodeLifetimeTargets,
  decodeOverwrite,
  decodeSubtotal,
  LIFETIME,
  OVERWRITE,
  SUBTOTAL,
  type Subtotal,
  unwrapOverwrite,
} from './sibling-kinds.ts';

/** A decoded sibling: a value, a tombstone, or one store's subtotal of a counter. */
export interface DecodedSibling {
  /** The sibling, with the expiry time that applies to it now. An `OVERWRITE` is replaced by the value that it wraps. */
  readonly sibling: Sibling;
  readonly subtotal: Subtotal | undefined;
  /**
   * The dot by which a `LIFETIME` sibling refers to this one, to give it a new expiry time. Normally it is this sibling's own dot. A
   * counter's subtotal gets a new dot with each increment, so the dot of its first increment is used
   * (`Subtotal.start`).
   */
  readonly ttlTargetDot: Dot;
}

/**
 * Decodes a record's siblings, keeping their order. Each gets the expiry time that a `LIFETIME` sibling has set for it, if any.
 *
 * A subtotal can arrive after the `OVERWRITE` that replaced it. That `OVERWRITE` has a *mark* for the subtotal's store:
 * the sequence number and the total up to which it replaced the increments. A fully replaced subtotal is left out.
 */
export function decodeLegacySiblings(record: VersionedRecord): readonly DecodedSibling[] {
  const { siblings } = record;
  const marks = collectLegacyMarks(record);
  const ttls = siblings.filter(({ contentType }) => contentType === LIFETIME);
  const renewals = ttls.map((sibling) => ({
    expiresAtMs: sibling.expiresAtMs,
    renewed: decodeLifetimeTargets(sibling),
  }));
  const values: DecodedSibling[] = [];
  for (const sibling of siblings) {
    if (sibling.contentType === LIFETIME) continue;
    const subtotal = sibling.contentType === SUBTOTAL ? decodeSubtotal(sibling) : undefined;
    if (subtotal && (marks.get(sibling.dot.store)?.sequence ?? 0) >= sibling.dot.sequence) continue;
    const ttlTargetDot = subtotal ? { store: sibling.dot.store, sequence: subtotal.start } : sibling.dot;
    // `renewed` lists the siblings to which a `LIFETIME` applies.
    const renewal = renewals.find(({ renewed }) => renewed.some((dot) => sameDot(dot, ttlTargetDot)));
    const unwrapped = unwrapOverwrite(sibling);
    values.push({
      sibling: renewal ? { ...unwrapped, expiresAtMs: renewal.expiresAtMs } : unwrapped,
      subtotal,
      ttlTargetDot,
    });
  }
  return values;
}

/** For each store, how much of its share of the counter has been overwritten. Readers subtract these amounts, called marks. */
export function collectLegacyMarks({ siblings }: VersionedRecord): Totals {
  const marks = new Map<Dot['store'], Total>();
  for (const sibling of siblings) {
    if (sibling.contentType !== OVERWRITE) continue;
    for (const [store, mark] of decodeOverwrite(sibling).marks)
      if (mark.sequence > (marks.get(store)?.sequence ?? 0)) marks.set(store, mark);
  }
  return marks;
}
