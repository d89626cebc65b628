import type { Written } from '@meridian/client/api/types';
import type { ClientFlags } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { printLine } from '../output/print.ts';
import { unquotedEtag } from './entity-tag.ts';
import { printReceipt } from './receipt.ts';

/**
 * Prints the result of a partial update to stdout: `outcome` (such as "created") on a terminal, nothing in a pipe, or
 * JSON with `--json`. `head` is the metadata from the response's headers, such as the ETag.
 *
 * With `--receipt` or `--explain`, `head` also has a *receipt*: the node's report of which replicas served the request,
 * and how long that took. The receipt is part of the JSON, or else goes to stderr, even in a pipe.
 */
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
