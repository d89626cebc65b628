// Implements `meridian list`.

import type { ListedKey, Receipt } from '@meridian/client/api/types';
import { textOf } from '@meridian/client/arguments/values';
import { parseExact } from '@meridian/client/exact-json';
import { SettingError } from '../../config/setting-error.ts';
import { type ClientFlags, parseReadOptions, withClient } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { isOpen } from '../output/broken-outputs.ts';
import { print, printLine, printNotice, styles } from '../output/print.ts';
import { formatKey, printable, quoteForShell } from '../output/printable.ts';
import { ensureNoKeyIsMissing } from './lost-keys.ts';
import { printReceipt } from './receipt.ts';

interface ListFlags extends ClientFlags {
  readonly prefix?: string;
  readonly start?: string;
  readonly end?: string;
  readonly limit?: string;
  readonly reverse?: boolean;
  readonly conflicts?: boolean;
  readonly values?: boolean;
}

const PAGE_SIZE = 1_000;

export async function list(
  prefixArgument: string | undefined,
  flags: ListFlags,
  dependencies: Dependencies,
): Promise<void> {
  const limit = parseLimit(flags);
  const { prefix = prefixArgument, start, end } = flags;
  if (prefixArgument !== undefined && prefixArgument !== prefix)
    throw new CommandFailure(EXIT.usage, 'Give one prefix: as the argument, or with --prefix.');
  const range = {
    ...(prefix === undefined ? {} : { prefix }),
    ...(start === undefined ? {} : { start }),
    ...(end === undefined ? {} : { end }),
    ...(flags.reverse ? { reverse: true } : {}),
    conflicts: flags.conflicts,
    pageSize: Math.min(limit, PAGE_SIZE),
    values: flags.values ?? false,
  };
  const printsReceipts = flags.receipt || flags.explain;
  await withClient(
    { ...flags, receipt: true },
    dependencies,
    async (client, receipts) => {
      let listed = 0;
      let receiptsPrinted = 0;
      for await (const item of client.list(range, parseReadOptions(flags))) {
        if (!isOpen(dependencies.stdout)) return;
        await print(dependencies.stdout, `${formatListedKey(item, flags, dependencies)}\n`);
        for (; printsReceipts && receiptsPrinted < receipts.length; receiptsPrinted++)
          await printPageReceipt(receipts[receiptsPrinted], flags, dependencies);
        if (++listed === limit) break;
      }
      if (listed === 0 && prefix?.endsWith('*')) await printNotice(dependencies.stderr, patternHint(prefix), flags);
      // Print the receipts of any pages that had no keys.
      for (; printsReceipts && receiptsPrinted < receipts.length; receiptsPrinted++)
        await printPageReceipt(receipts[receiptsPrinted], flags, dependencies);
      ensureNoKeyIsMissing(receipts);
    },
    parseExact,
  );
}

/** A hint for users of Redis, which supports patterns such as `user:*`. */
function patternHint(prefix: string): string {
  return `No key begins with ${JSON.stringify(prefix)}. A prefix needs no "*": meridian list ${quoteForShell(prefix.replace(/\*+$/, ''))}`;
}

/**
 * Prints the receipt of one page: the node's report of how it served the request. Even with `--json` it goes to stderr,
 * because it belongs to no single key.
 */
async function printPageReceipt(
  receipt: Receipt | undefined,
  flags: ListFlags,
  dependencies: Dependencies,
): Promise<void> {
  if (flags.json) await printLine(dependencies.stderr, JSON.stringify({ receipt }));
  else await printReceipt(receipt, flags, dependencies);
}

/** Formats one key as a line of output, with its value if requested. `meridian watch` uses it too. */
export function formatListedKey(
  item: ListedKey,
  flags: Pick<ListFlags, 'json' | 'values'>,
  dependencies: Dependencies,
): string {
  if (flags.json) return JSON.stringify(item);
  const { out } = styles(dependencies);
  const isTerminal = dependencies.stdout.isTTY === true;
  const key = isTerminal ? formatKey(item.key) : item.key;
  if (!flags.values) return key;
  const text = valueLine(item);
  const shown = text !== undefined && isTerminal ? printable(text) : text;
  const value = shown ?? out('dim', `<${item.contentType ?? 'bytes'}>`);
  return `${out('cyan', key)}\t${value}${item.conflict || item.overruled ? out('yellow', '  (conflict)') : ''}`;
}

/**
 * Formats the value on one line. Text with line breaks or control characters is printed as a JSON
 * string. Returns `undefined` for binary values.
 */
function valueLine(item: ListedKey): string | undefined {
  const text = textOf(item);
  if (text !== undefined) return formatKey(text);
  return item.encoding === 'base64' ? undefined : JSON.stringify(item.value);
}

function parseLimit({ limit }: ListFlags): number {
  if (limit === undefined) return Number.POSITIVE_INFINITY;
  if (!/^[1-9]\d{0,14}$/.test(limit))
    throw new SettingError('--limit', `expected a whole number above 0, found '${limit}'`);
  return Number(limit);
}
