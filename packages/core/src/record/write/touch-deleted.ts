// Handles a touch (TTL change) of a deleted key. A client sends `INCR` and then `EXPIRE`, and somebody deletes the key
// in between. Concurrent increments at other stores survive that delete. If the `EXPIRE` were simply ignored, they
// would never expire (law 7 of docs/internals/changes.md).

import type { Edit } from '../edits/edit.ts';
import { explicitExpiryOf } from '../edits/edit-value.ts';
import type { Sibling } from '../entries/record.ts';
import type { WriteStamp } from '../merge/update.ts';
import { KEY_PATH } from '../values/paths.ts';
import type { KeyView } from '../view/key-view.ts';
import { Draft, type WriteRules } from './draft.ts';
import type { EditedRecord } from './edit-record.ts';

/**
 * Stores the TTL of a touch alongside the tombstones of a key that had CRDT entries and no expiry. Returns
 * `undefined` for any other edit or key, so a delete is followed by at most one such write. The TTL is flagged as
 * *implied*, a mere fallback: it extends no value's life, and any other TTL overrides it.
 */
export function touchDeleted(
  key: KeyView,
  edit: Edit,
  writing: WriteStamp,
  rules: WriteRules,
): EditedRecord | undefined {
  const endMs = edit.kind === 'touch' ? explicitExpiryOf(edit, false, writing.wallMs) : undefined;
  if (!endMs || !isDeletedWithoutExpiry(key)) return undefined;
  const draft = new Draft(key, writing, rules);
  draft.add({
    kind: 'ttl',
    ...draft.newChangeProperties(KEY_PATH),
    endMs,
    isDefaultTtl: true,
    // The dots of the values that this TTL applies to. The deleted key has none.
    seenValueDots: [],
    session: writing.session,
  });
  return { record: draft.buildRecord(), dot: draft.writeStamp.dot, expiresAtMs: endMs };
}

/**
 * Whether the key once had CRDT entries (only then does a tombstone record what it has `seen`), and now has only
 * tombstones without an expiry time. Marks and stamps may remain: they are bookkeeping of earlier edits, and show no
 * value.
 */
function isDeletedWithoutExpiry({ record, parts }: KeyView): boolean {
  const isTombstoneWithoutExpiry = ({ body, expiresAtMs }: Sibling): boolean => body === null && expiresAtMs === null;
  return (
    record.siblings.some(({ causal }) => causal?.seen.size) &&
    record.siblings.every(isTombstoneWithoutExpiry) &&
    parts.changes.every(({ kind }) => kind === 'mark' || kind === 'stamp')
  );
}
