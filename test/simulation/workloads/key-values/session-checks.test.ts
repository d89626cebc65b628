import { type RecordKey, recordKey, type Sequence, type StoreId } from '@meridian/core/base/ids';
import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import type { VersionedRecord } from '@meridian/core/record/entries/record';
import { beforeEach, describe, expect, it } from 'vitest';
import type { Member } from '../../cluster/member.ts';
import { Oracle } from './oracle.ts';
import { SessionChecks } from './session-checks.ts';

const KEY: RecordKey = recordKey(namespaceIdFor('default', 1), 'key');
const encoder = new TextEncoder();

type Seen = Readonly<Record<string, number>>;

const vectorOf = (seen: Seen) => new Map(Object.entries(seen) as [StoreId, Sequence][]);

/** A record with one value, or with a tombstone. */
function record(store: string, body: string | null, seen: Seen): VersionedRecord {
  const dot = { store: store as StoreId, sequence: seen[store] as Sequence };
  const bytes = body === null ? null : encoder.encode(body);
  const sibling = { dot, timeMs: 0, body: bytes, contentType: '', expiresAtMs: null, session: EMPTY_VECTOR };
  return { vector: vectorOf(seen), siblings: [sibling], ledger: [] };
}

const memberWith = (id: string) => ({ name: id, disk: {}, process: { store: { id } } }) as unknown as Member;

describe('a session that has seen a value', () => {
  const first = record('eu', 'first', { eu: 1 });
  const second = record('eu', 'second', { eu: 2 });
  const deleted = record('eu', null, { eu: 3 });
  const beside = record('ap', 'beside', { ap: 1 });
  let oracle: Oracle;
  let session: SessionChecks;

  beforeEach(() => {
    oracle = new Oracle();
    session = new SessionChecks('s', oracle);
    const eu = memberWith('eu');
    oracle.onDecision(eu, KEY, undefined, first);
    oracle.onDecision(eu, KEY, first, second);
    oracle.onDecision(eu, KEY, second, deleted);
    oracle.onDecision(memberWith('ap'), KEY, undefined, beside);
    session.read(KEY, { vector: second.vector, bodies: ['second'], writers: [] }, 'eu');
  });

  const readBeside = () => session.read(KEY, { vector: beside.vector, bodies: ['beside'], writers: [] }, 'ap');

  it('must not read a record without it', () => {
    expect(readBeside).toThrow('invariant 5');
  });

  it('may read one that began after the value was deleted and removed', () => {
    oracle.onRemoved(KEY, deleted);
    readBeside();
  });

  it('must not read what the value had replaced, although both were removed', () => {
    oracle.onRemoved(KEY, deleted);
    const read = () => session.read(KEY, { vector: first.vector, bodies: ['first'], writers: [] }, 'eu');
    expect(read).toThrow('invariant 5');
  });

  it('must not read a record that was written after the removal, and does not name the value', () => {
    const eu = memberWith('eu');
    oracle.onRemoval(eu, KEY, deleted);
    oracle.onRemoved(KEY, deleted);
    const later = record('us', 'later', { us: 1 });
    oracle.onDecision({ ...memberWith('us'), disk: eu.disk }, KEY, undefined, later);
    const read = () => session.read(KEY, { vector: later.vector, bodies: ['later'], writers: [] }, 'us');
    expect(read).toThrow('invariant 5');
  });
});
