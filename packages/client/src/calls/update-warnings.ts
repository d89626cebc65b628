// Warnings about effects of the client's `update` (read-modify-write) that its caller may not expect. In an eventual
// namespace, `update` normally writes only the changed fields (a *merge*). The first three warnings say why it wrote the
// whole value instead. The last two are about concurrent values (siblings) that the caller's function never saw.

import { warnOnce } from '../arguments/given-options.ts';

const WRITES_WHOLE_VALUE =
  'so `update` writes the whole value instead of only the changed fields. This can undo a concurrent write or delete in another region. To accept that, pass `whole: true`.';
const REMEDY =
  'Pass the option `merge` to combine siblings, or use a strong namespace. `list({ conflicts: true })` finds keys with siblings.';

const WARNINGS = {
  expiry: `A partial update supports \`ttlSeconds\` but not \`expiresAt\`, ${WRITES_WHOLE_VALUE}`,
  type: `A partial update cannot set the type of a value (\`contentType\`), ${WRITES_WHOLE_VALUE}`,
  size: `The JSON value is too large for a partial update, ${WRITES_WHOLE_VALUE}`,
  siblingsLeft: `\`update\` has left siblings behind: concurrent values that its function never saw. ${REMEDY}`,
  loserReplaced: `\`update\` has replaced the loser of a write conflict without seeing it: its function gets only the first of the siblings (concurrently written values). ${REMEDY}`,
};

/** An effect of an update that its caller may not expect. */
export type Surprise = keyof typeof WARNINGS;

/** Logs each warning only once. The warnings omit the key, because it may be a secret, such as a user's session id. */
export function warnOf(surprise: Surprise): void {
  warnOnce(WARNINGS[surprise], WARNINGS[surprise]);
}
