import { createInterface } from 'node:readline';
import { countText, plural } from '@meridian/client/reports/figures';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { print } from '../output/print.ts';

export interface ConfirmFlags {
  readonly yes?: boolean;
  readonly json?: boolean;
}

interface ConfirmDetails {
  /**
   * Set if the command line itself specifies what is deleted: `named` for one whole object, or the number of `keys` that a
   * source lacks, out `of` those it could have had. If unset, only the prompt describes the loss.
   */
  readonly loss?: 'named' | { readonly keys: number; readonly of: number };
  /** Additional fields for the prompt, which is printed as an object with `--json`. */
  readonly fields?: object;
}

/**
 * The largest fraction of keys that a script may delete without `--yes`. The correct source can lack most keys, such
 * as sessions that have ended since a trial run. A wrong source has almost no keys in common.
 */
const EXPECTED_SHARE_MAX = 0.9;

/**
 * The single confirmation policy for irreversible actions (docs/reference/command-line.md, "Commands
 * that delete"). `--yes` confirms anything. Otherwise an interactive user is always prompted, and a
 * script has confirmed only what its command line specifies.
 * @throws CommandFailure unless the user confirms
 */
export async function confirm(
  question: string,
  { yes, json }: ConfirmFlags,
  { stdin, stderr }: Dependencies,
  { loss, fields }: ConfirmDetails = {},
): Promise<void> {
  if (yes) return;
  if (loss && !(stdin.isTTY && stderr.isTTY)) {
    if (loss === 'named' || loss.keys <= EXPECTED_SHARE_MAX * loss.of) return;
    // Such a script expects no prompt, so reading its stdin could block forever.
    throw new CommandFailure(
      EXIT.failed,
      `Nothing was changed, because this would delete ${countText(loss.keys)} of ${plural(loss.of, 'key')}. Check the source and the namespace. If they are right, add --yes.`,
    );
  }
  await print(stderr, json ? `${JSON.stringify({ question, ...fields })}\n` : `${question} [y/N] `);
  const lines = createInterface({ input: stdin });
  try {
    const reply = await lines[Symbol.asyncIterator]().next();
    if (reply.done !== true && /^y(?:es)?$/i.test(reply.value.trim())) return;
  } finally {
    lines.close();
  }
  throw new CommandFailure(EXIT.failed, 'Nothing was changed. Answer "y", or use --yes.');
}
