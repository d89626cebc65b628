// Implements `meridian delete`, for individual keys or a prefix.

import type { MeridianClient } from '@meridian/client/client';
import { withClient } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { printLine } from '../output/print.ts';
import { formatKey } from '../output/printable.ts';
import { type ConditionFlags, parseConditionFlags } from './condition-flags.ts';
import { type DeletePrefixFlags, removeByPrefix } from './delete-prefix.ts';
import { printReceipt } from './receipt.ts';

interface DeleteFlags extends DeletePrefixFlags, ConditionFlags {
  readonly prefix?: string;
}

export async function remove(keys: readonly string[], flags: DeleteFlags, dependencies: Dependencies): Promise<void> {
  checkSingleKeyFlags(keys, flags);
  if (flags.prefix !== undefined) {
    if (keys.length > 0) throw new CommandFailure(EXIT.usage, 'Give either the keys to delete or --prefix, not both.');
    await removeByPrefix(flags.prefix, flags, dependencies);
    return;
  }
  if (keys.length === 0) throw new CommandFailure(EXIT.usage, 'Say what to delete: KEY... or --prefix PREFIX.');
  if (flags.save !== undefined) throw new CommandFailure(EXIT.usage, '--save works with --prefix only.');
  const missing: string[] = [];
  await withClient(flags, dependencies, async (client) => {
    for (const key of keys) if (!(await removeOne(client, key, flags, dependencies))) missing.push(key);
  });
  if (missing.length === 0) return;
  const names = missing.map((key) => JSON.stringify(key)).join(', ');
  throw new CommandFailure(EXIT.notFound, flags.json ? '' : `Not found: ${names}.`);
}

function checkSingleKeyFlags(
  keys: readonly string[],
  { context, overlap, ifMatch, idempotencyKey }: DeleteFlags,
): void {
  if (keys.length === 1) return;
  const flags = {
    '--context': context,
    '--overlap': overlap,
    '--if-match': ifMatch,
    '--idempotency-key': idempotencyKey,
  };
  const given = Object.entries(flags).find(([, value]) => value !== undefined);
  if (given) throw new CommandFailure(EXIT.usage, `${given[0]} works with one key only.`);
}

/** Returns whether the key had a value. */
async function removeOne(
  client: MeridianClient,
  key: string,
  flags: DeleteFlags,
  dependencies: Dependencies,
): Promise<boolean> {
  const { existed, head } = await client.delete(key, parseConditionFlags(flags));
  const { receipt } = head;
  if (flags.json) await printLine(dependencies.stdout, JSON.stringify({ key, deleted: existed, receipt }));
  else if (existed && dependencies.stdout.isTTY) await printLine(dependencies.stdout, `deleted ${formatKey(key)}`);
  await printReceipt(receipt, flags, dependencies);
  return existed;
}
