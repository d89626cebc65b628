import type { RecordKey } from '@meridian/core/base/ids';
import { type Dot, dotText } from '@meridian/core/record/causality/dot';
import { covers } from '@meridian/core/record/causality/version-vector';
import { decodeRecord } from '@meridian/core/record/codec/record-codec';
import { neverToNull } from '@meridian/core/record/entries/crdt-entry';
import type { Sibling, VersionedRecord } from '@meridian/core/record/entries/record';
import { lifetimeBody } from '@meridian/core/record/legacy/counter.testing';
import { decodeLifetimeTargets, LIFETIME } from '@meridian/core/record/legacy/sibling-kinds';
import { InvariantBroken } from '../../cluster/invariant-broken.ts';
import type { Member } from '../../cluster/member.ts';

/**
 * Judges touches, which give a new TTL to values that exist. A value must never be both removed as expired by one store and
 * prolonged by a touch that this store had not seen, in whichever order the two happen. The replicas would disagree about it for ever.
 */
export class TouchOracle {
  /** Asked when a value is both removed and prolonged. Nobody waits for a retired store, so what it prolongs may be gone. */
  mayRemoveProlonged: () => boolean = () => false;
  readonly #holdersOf: (key: RecordKey) => readonly Member[];
  /** By the name of a value: the ends that touches have given it. */
  readonly #ends = new Map<string, (number | null)[]>();
  /** By the name of a value: the node that has removed it as expired. */
  readonly #removedBy = new Map<string, string>();

  constructor(holdersOf: (key: RecordKey) => readonly Member[]) {
    this.#holdersOf = holdersOf;
  }

  /** All ends that touches have given to a value. */
  endsOf(name: string): readonly (number | null)[] {
    return this.#ends.get(name) ?? [];
  }

  /** `touch` is a new write of this member. */
  onTouch(member: Member, key: RecordKey, touch: Sibling): void {
    for (const name of decodeLifetimeTargets(touch).map(dotText)) {
      this.#ends.set(name, [...this.endsOf(name), touch.expiresAtMs]);
      const remover = this.#removedBy.get(name);
      if (remover && !this.mayRemoveProlonged())
        throw new InvariantBroken(1, `${member.name} prolongs ${name} of ${key}, which ${remover} has removed`);
    }
  }

  /** A store removes a record with a value that has expired, and that no write has replaced. */
  onExpiry(member: Member, key: RecordKey, value: Dot, { vector }: VersionedRecord): void {
    const name = dotText(value);
    this.#removedBy.set(name, member.name);
    for (const holder of this.#holdersOf(key)) {
      const bytes = holder.disk.durableRecord(key);
      const touches = (bytes ? withTouches(decodeRecord(bytes)).siblings : []).filter(isTouch);
      const unseen = touches.find(
        (touch) => !covers(vector, touch.dot) && decodeLifetimeTargets(touch).map(dotText).includes(name),
      );
      if (unseen && !this.mayRemoveProlonged())
        throw new InvariantBroken(1, `${member.name} removes ${name} of ${key}, which is prolonged at ${holder.name}`);
    }
  }
}

export function isTouch({ contentType }: Sibling): boolean {
  return contentType === LIFETIME;
}

/** The record with its TTLs among the siblings, as release 0.3.0 stores them. So the oracle judges touches alike in both forms. */
export function withTouches(record: VersionedRecord): VersionedRecord {
  const touches = (record.changes?.keyLevelChanges ?? []).flatMap((change) => {
    if (change.kind !== 'ttl') return [];
    const { dot, timeMs, seenValueDots, endMs, session } = change;
    return {
      dot,
      timeMs,
      body: lifetimeBody(seenValueDots),
      contentType: LIFETIME,
      expiresAtMs: neverToNull(endMs),
      session,
    };
  });
  return touches.length === 0 ? record : { ...record, siblings: [...touches, ...record.siblings] };
}
