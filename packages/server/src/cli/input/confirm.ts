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
   * Set if the command line itself says what goes: `named` for one whole thing, or the keys that a source lacks, `of` those that it could
   * have had. Without it, only the question tells.
   */
  readonly loss?: 'named' | { readonly keys: number; readonly of: number };
  /** With `--json`, the question is an object, which gets these too. */
  readonly fields?: object;
}

/** The right source can lack most keys, such as sessions that have ended since a trial. The wrong one shares hardly any. */
const EXPECTED_SHARE_MAX = 0.9;

/**
 * The one rule for what cannot be undone (docs/reference/command-line.md, "Commands that delete"). `--yes` agrees to anything, and a person
 * is always asked. A script has agreed only to what its command line says.
 * @throws CommandFailure unless the user agrees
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
    // Such a script expects no question, so its stdin may stay silent for ever.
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
