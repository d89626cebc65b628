// Warnings about effects of the client's `update` (read-modify-write) that its caller may not expect. In an eventual
// namespace, `update` normally writes only the changed fields (a *merge*). The first four warnings say why it wrote the
// whole value instead. The last two are about concurrent values (siblings) that the caller's function never saw.

import { warnOnce } from './given-options.ts';

const WRITES_WHOLE_VALUE =
  'so `update` writes the whole value, which can undo the change or delete of another region. If you mean that, pass `whole: true`.';
const REMEDY =
  'Pass the option `merge` to combine them, or use a strong namespace. `list({ conflicts: true })` finds keys with siblings.';

const WARNINGS = {
  expiry: `A merge of fields takes \`ttlSeconds\` but no \`expiresAt\`, ${WRITES_WHOLE_VALUE}`,
  type: `A merge of fields cannot set the type of a value, ${WRITES_WHOLE_VALUE}`,
  size: `The object is too large for a merge of fields, ${WRITES_WHOLE_VALUE}`,
  upgrade: `The cluster cannot merge this change, such as a field that becomes null, until its upgrade is finished, ${WRITES_WHOLE_VALUE}`,
  siblingsLeft: `\`update\` has left siblings behind: concurrent values that its function never saw. ${REMEDY}`,
  loserReplaced: `\`update\` has replaced the loser of a conflict, because its function gets only the first of the siblings. ${REMEDY}`,
};

/** An effect of an update that its caller may not expect. */
export type Surprise = keyof typeof WARNINGS;

/** Logs each warning only once. The warnings omit the key, because it may be a secret, such as a user's session id. */
export function warnOf(surprise: Surprise): void {
  warnOnce(WARNINGS[surprise], WARNINGS[surprise]);
}
