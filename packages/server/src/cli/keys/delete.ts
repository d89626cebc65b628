// Implements `meridian delete`, for individual keys or a prefix.

import type { MeridianClient } from '@meridian/client/client';
import { countText } from '@meridian/client/reports/figures';
import { type ClientFlags, withClient } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { type ConfirmFlags, confirm } from '../input/confirm.ts';
import { printLine } from '../output/print.ts';
import { formatKey } from '../output/printable.ts';
import { printOutcome } from '../output/results.ts';
import { startProgress } from '../transfer/progress.ts';
import { type ConditionFlags, parseConditionFlags } from './condition-flags.ts';
import { printReceipt } from './receipt.ts';

interface DeleteFlags extends ClientFlags, ConditionFlags, ConfirmFlags {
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
  const missing: string[] = [];
  await withClient(flags, dependencies, async (client) => {
    for (const key of keys) if (!(await removeOne(client, key, flags, dependencies))) missing.push(key);
  });
  if (missing.length === 0) return;
  const names = missing.map((key) => JSON.stringify(key)).join(', ');
  throw new CommandFailure(EXIT.notFound, flags.json ? '' : `Not found: ${names}.`);
}

function checkSingleKeyFlags(keys: readonly string[], { context, ifMatch, idempotencyKey }: DeleteFlags): void {
  if (keys.length === 1) return;
  const flags = { '--context': context, '--if-match': ifMatch, '--idempotency-key': idempotencyKey };
  const given = Object.entries(flags).find(([, value]) => value !== undefined);
  if (given) throw new CommandFailure(EXIT.usage, `${given[0]} works with one key only.`);
}

async function removeByPrefix(prefix: string, flags: DeleteFlags, dependencies: Dependencies): Promise<void> {
  const deleted = await withClient(flags, dependencies, async (client) => {
    const count = await client.deletePrefix(prefix, { dryRun: true });
    if (count === 0) throw new CommandFailure(EXIT.notFound, `No key begins with ${JSON.stringify(prefix)}.`);
    const question = `Delete ${countText(count)} ${count === 1 ? 'key that begins' : 'keys that begin'} with ${JSON.stringify(prefix)}?`;
    await confirm(question, flags, dependencies, { fields: { keys: count } });
    const progress = startProgress(dependencies, 'deleted', count, flags);
    try {
      return await client.deletePrefix(prefix, { onProgress: (done) => progress.update(done, done) });
    } finally {
      progress.stop();
    }
  });
  await printOutcome(`deleted ${countText(deleted)} keys`, { prefix, deleted }, flags, dependencies);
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
