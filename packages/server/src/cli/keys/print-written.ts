import type { Written } from '@meridian/client/types';
import type { ClientFlags } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { printLine } from '../output/print.ts';
import { unquotedEtag } from './entity-tag.ts';
import { printReceipt } from './receipt.ts';

/** Prints the result of a partial update: `outcome` on a terminal, nothing in a pipe, or JSON. */
export async function printUpdateResult(
  key: string,
  { head, expiresAt }: Written,
  outcome: string,
  flags: ClientFlags,
  dependencies: Dependencies,
): Promise<void> {
  const { stdout } = dependencies;
  if (flags.json) await printLine(stdout, JSON.stringify({ key, expiresAt, ...head, etag: unquotedEtag(head) }));
  else if (stdout.isTTY) await printLine(stdout, outcome);
  await printReceipt(head.receipt, flags, dependencies);
}
