// Implements `meridian get`. Besides the value, it reports siblings, "overruled" writes (deletes or field removals that
// lost to a concurrent write), and on request the receipt (the node's report of how it served the read).

import type { ReadEntry, Receipt } from '@meridian/client/api/types';
import { collectionKindOf, textOf } from '@meridian/client/arguments/values';
import { parseExact } from '@meridian/client/exact-json';
import { fieldsText } from '@meridian/client/reports/figures';
import { overruledSentences } from '@meridian/client/reports/overruled';
import { type ClientFlags, parseReadOptions, withClient } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { print, printLine, styles } from '../output/print.ts';
import { printable } from '../output/printable.ts';
import { readableValue } from '../output/readable-value.ts';
import { parseKeepingRawValues } from '../transfer/value-texts.ts';
import { unquotedEtag } from './entity-tag.ts';
import { printReceipt } from './receipt.ts';

export async function get(key: string, flags: ClientFlags, dependencies: Dependencies): Promise<void> {
  if (!flags.json && dependencies.stdout.isTTY !== true) return printRawValue(key, flags, dependencies);
  const { entry, receipt } = await read(key, flags, dependencies, parseExact);
  if (flags.json) {
    const { head, ...shown } = entry;
    await printLine(dependencies.stdout, JSON.stringify({ ...shown, etag: unquotedEtag(head), receipt }));
    return;
  }
  await printReadable(entry, dependencies);
  for (const sentence of overruledSentences(entry.overruled))
    await printLine(dependencies.stdout, styles(dependencies).out('yellow', printable(sentence)));
  await printReceipt(receipt, flags, dependencies);
}

/**
 * Prints the exact bytes of the winning value, and reports on stderr if it has siblings. It requests the JSON form of
 * the entry, because the API's raw form would not reveal siblings.
 */
async function printRawValue(key: string, flags: ClientFlags, dependencies: Dependencies): Promise<void> {
  const { entry, receipt } = await read(key, flags, dependencies, parseKeepingRawValues);
  await print(dependencies.stdout, bytesOf(entry));
  if (entry.siblings && entry.siblings.length > 1) {
    const fields = entry.conflicts ? ` ${conflictsText(entry.conflicts)}` : '';
    await printLine(
      dependencies.stderr,
      `${JSON.stringify(key)} has ${entry.siblings.length} concurrent values, and only the latest is printed.${fields} To see all, add --json.`,
    );
  }
  for (const sentence of overruledSentences(entry.overruled)) await printLine(dependencies.stderr, printable(sentence));
  await printReceipt(receipt, flags, dependencies);
}

/** The value as it was written. `value` must still be JSON text, as `parseKeepingRawValues` leaves it. */
function bytesOf({ value: json, ...type }: ReadEntry): string | Uint8Array {
  if (type.encoding === undefined && type.contentType === undefined) return String(json);
  const value: unknown = JSON.parse(String(json));
  return type.encoding === 'base64'
    ? Buffer.from(String(value), 'base64')
    : (textOf({ ...type, value }) ?? String(json));
}

/**
 * Prints the receipt even if the key is not found, because it shows which replicas were queried.
 * @throws CommandFailure
 */
async function read(
  key: string,
  flags: ClientFlags,
  dependencies: Dependencies,
  parse: (text: string) => unknown,
): Promise<{ readonly entry: ReadEntry; readonly receipt: Receipt | undefined }> {
  const { entry, receipt } = await withClient(
    flags,
    dependencies,
    async (client, receipts) => ({ entry: await client.get(key, parseReadOptions(flags)), receipt: receipts[0] }),
    parse,
  );
  if (entry) return { entry, receipt };
  await printReceipt(receipt, flags, dependencies);
  throw new CommandFailure(EXIT.notFound, `Not found: ${JSON.stringify(key)}.`, { code: 'KEY_NOT_FOUND', receipt });
}

async function printReadable(entry: ReadEntry, dependencies: Dependencies): Promise<void> {
  const { stdout } = dependencies;
  const { out } = styles(dependencies);
  if (!entry.siblings || entry.siblings.length < 2) {
    await printLine(stdout, readableValue(entry));
    const kind = collectionKindOf(entry);
    if (kind) await printLine(stdout, out('dim', `a Redis ${kind}`));
    if (entry.expiresAt) await printLine(stdout, out('dim', `expires ${entry.expiresAt}`));
    return;
  }
  await printLine(
    stdout,
    out('yellow', `${entry.siblings.length} concurrent values`) + out('dim', ', the first one is the winner'),
  );
  if (entry.conflicts) await printLine(stdout, out('yellow', conflictsText(entry.conflicts)));
  for (const [at, sibling] of entry.siblings.entries()) {
    const origin = out('dim', `written in ${sibling.region ?? 'a removed region'}, ${sibling.time}`);
    await printLine(stdout, `${out(at === 0 ? 'green' : 'yellow', at === 0 ? '●' : '○')} ${origin}`);
    await printLine(stdout, readableValue(sibling).replaceAll(/^/gm, '  '));
  }
  if (entry.conflicts) await printLine(stdout, out('dim', 'To resolve a field, set it again with meridian merge.'));
  await printLine(
    stdout,
    out('dim', 'To replace all of them, write with --context and the "context" that get --json prints.'),
  );
}

function conflictsText(paths: readonly (readonly string[])[]): string {
  return `They disagree in ${printable(fieldsText(paths))}.`;
}
