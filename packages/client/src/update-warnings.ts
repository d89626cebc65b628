// Warnings about effects of `update` that its caller may not expect.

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

/** The warnings do not include the key, because the key of a user session is a secret. */
export function warnOf(surprise: Surprise): void {
  warnOnce(WARNINGS[surprise], WARNINGS[surprise]);
}
