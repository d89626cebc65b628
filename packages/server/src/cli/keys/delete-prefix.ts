// Implements `meridian delete --prefix`.

import { EventEmitter } from 'node:events';
import { resolve } from 'node:path';
import type { ListRange, Receipt } from '@meridian/client/api/types';
import type { MeridianClient } from '@meridian/client/client';
import { countText, plural } from '@meridian/client/reports/figures';
import { SettingError } from '../../config/setting-error.ts';
import { type ClientFlags, findNamespace, settingsFor, withClient } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { ask, type ConfirmFlags, confirm } from '../input/confirm.ts';
import { onStopSignals } from '../input/stop-signals.ts';
import { printLine } from '../output/print.ts';
import { formatKey, quoteForShell } from '../output/printable.ts';
import { printOutcome } from '../output/results.ts';
import { flagsText } from '../transfer/import-command.ts';
import { startProgress } from '../transfer/progress.ts';
import { ensureNodeInResidency } from '../transfer/resident-export.ts';
import { parseKeepingRawValues } from '../transfer/value-texts.ts';
import { withoutLag } from './lag-check.ts';
import { SavingDeletion } from './saving-deletion.ts';
import { UndoFile } from './undo-file.ts';

export interface DeletePrefixFlags extends ClientFlags, ConfirmFlags {
  readonly save?: string;
}

/** The keys to delete, as counted before the confirmation. */
interface Matches {
  readonly prefix: string;
  readonly count: number;
}

const LOST_ROWS =
  'The deletion may have missed keys, because all their replicas have lost rows. "meridian status" names the stores. Delete again once they are repaired.';
const SAMPLES_MAX = 5;
/** The digits and the letters, each as its first character and the character after its last. */
const WORD_CHARACTER_RANGES = ['0:', 'A[', 'a{', '\u00c0\u{10ffff}'];

/** The command makes its own checks, which cover `--save` too. */
const NO_WARNING = { onIncomplete: () => undefined };

export function removeByPrefix(prefix: string, flags: DeletePrefixFlags, dependencies: Dependencies): Promise<void> {
  const remove = async (client: MeridianClient): Promise<void> => {
    if (flags.save === '-') throw new SettingError('--save', 'expected a file, because each row is synced to disk');
    if (flags.save !== undefined) await ensureNodeInResidency(client, flags, dependencies);
    const probe = () => listFirstKey(prefix, flags, dependencies);
    await withoutLag(flags, 'the deletion would miss keys. Nothing was deleted. Delete again', probe);
    const count = await client.deletePrefix(prefix, { dryRun: true, ...NO_WARNING });
    const matches = { prefix, count };
    const file = count === 0 ? undefined : await confirmDeletion(client, matches, flags, dependencies);
    const startedMs = performance.now();
    if (file !== undefined)
      await saveAndRemove(client, matches, resolve(dependencies.workingDirectory, file), flags, dependencies);
    else if (count > 0) await removeUnsaved(client, matches, flags, dependencies);
    // The node may have been cut off while the operator was asked.
    if (await withoutLag(flags, 'keys may be left. Delete again', probe, performance.now() - startedMs))
      throw new CommandFailure(EXIT.failed, LOST_ROWS);
    if (count === 0) throw new CommandFailure(EXIT.notFound, `No key begins with ${JSON.stringify(prefix)}.`);
  };
  return withClient(flags, dependencies, remove, parseKeepingRawValues);
}

/** The result is whether replicas of the prefix have lost rows. Its own client keeps receipts off the deletes of single keys. */
function listFirstKey(
  prefix: string,
  { session: _file, ...flags }: DeletePrefixFlags,
  dependencies: Dependencies,
): Promise<{ readonly result: boolean; readonly receipt: Receipt | undefined }> {
  return withClient({ ...flags, receipt: true }, dependencies, async (client, receipts) => {
    await client.listPage({ prefix, values: false, pageSize: 1 });
    return { result: receipts[0]?.mayMissKeys === true, receipt: receipts[0] };
  });
}

async function removeUnsaved(
  client: MeridianClient,
  { prefix, count }: Matches,
  flags: DeletePrefixFlags,
  dependencies: Dependencies,
): Promise<void> {
  const progress = startProgress(dependencies, 'deleted', count, flags);
  const deleted = await client
    .deletePrefix(prefix, { onProgress: (done) => progress.update(done, done), ...NO_WARNING })
    .finally(() => progress.stop());
  await printOutcome(`deleted ${countText(deleted)} keys`, { prefix, deleted }, flags, dependencies);
}

/**
 * Returns the undo file, if one is wanted. A script gets none unasked, because its deletion may be an erasure, and nor
 * does a resident namespace, because this machine may be anywhere. The offer comes first, so that nobody who answers "n" in order to cancel deletes the keys without a file.
 */
async function confirmDeletion(
  client: MeridianClient,
  matches: Matches,
  flags: DeletePrefixFlags,
  dependencies: Dependencies,
): Promise<string | undefined> {
  const { prefix, count } = matches;
  const { stdin, stderr } = dependencies;
  let file = flags.save;
  if (stdin.isTTY && stderr.isTTY && !flags.yes && !flags.json) {
    await printLine(stderr, await describeMatches(client, matches));
    const { namespace } = settingsFor(['namespace'], flags, dependencies);
    if (file === undefined && !(await findNamespace(client, namespace))?.residency)
      file = await offerFile(dependencies);
  }
  const question = `Delete ${countText(count)} ${count === 1 ? 'key that begins' : 'keys that begin'} with ${JSON.stringify(prefix)}?`;
  await confirm(question, flags, dependencies, { fields: { keys: count } });
  return file;
}

async function offerFile(dependencies: Dependencies): Promise<string | undefined> {
  const file = `deleted-${new Date().toISOString().replaceAll(/[-:]|\.\d+/g, '')}.ndjson`;
  const reply = await ask(`Save a copy in ${file}, so that you can undo the deletion? [Y/n] `, dependencies);
  return /^no?$/i.test(reply) ? undefined : file;
}

async function describeMatches(client: MeridianClient, { prefix, count }: Matches): Promise<string> {
  const firstKeys = (maxItems: number, range?: Pick<ListRange, 'start' | 'end'>) =>
    Array.fromAsync(client.list({ prefix, ...range, values: false, maxItems }), ({ key }) => formatKey(key));
  const samples = await firstKeys(SAMPLES_MAX);
  const text = `${JSON.stringify(prefix)} matches ${plural(count, 'key')}: ${samples.join(', ')}${count > samples.length ? ', ...' : ''}`;
  if (!/[\p{L}\p{N}]$/u.test(prefix)) return text;
  for (const [first, afterLast] of WORD_CHARACTER_RANGES) {
    const [longer] = await firstKeys(1, { start: prefix + first, end: prefix + afterLast });
    if (longer !== undefined)
      return `${text}\nThe prefix ends within a name, so it also matches ${longer}. To leave out such keys, end it with a separator, such as "/" or ":".`;
  }
  return text;
}

/** Prints the undo command however the deletion ends. A signal ends it after the current page. */
async function saveAndRemove(
  client: MeridianClient,
  { prefix, count }: Matches,
  path: string,
  flags: DeletePrefixFlags,
  dependencies: Dependencies,
): Promise<void> {
  const file = await UndoFile.create(path);
  const undo = undoCommand(path, flags, dependencies);
  const deletion = new SavingDeletion(client, settingsFor(['namespace'], flags, dependencies).namespace, file);
  let isInterrupted = false;
  const releaseSignals: () => void = onStopSignals(
    dependencies.signals,
    () => {
      isInterrupted = true;
    },
    // The page may be waiting for an unresponsive node. Without listeners, the next signal ends the process.
    () => {
      progress.stop();
      dependencies.stderr.write(`${flags.json ? JSON.stringify({ undo }) : `To undo: ${undo}`}\n`);
      releaseSignals();
    },
  );
  // With the real signals, a progress bar would end the process at the first one.
  const progress = startProgress({ stderr: dependencies.stderr, signals: new EventEmitter() }, 'deleted', count, flags);
  let cursor: string | undefined;
  try {
    do {
      cursor = await deletion.deletePage(prefix, cursor);
      progress.update(deletion.deleted, deletion.deleted);
    } while (cursor !== undefined && !isInterrupted);
  } finally {
    progress.stop();
    const { deleted, kept } = deletion;
    const outcome = { prefix, deleted, kept: kept.count, keptKeys: kept.names, file: path, undo };
    await printOutcome(`deleted ${plural(deleted, 'key')}\nTo undo: ${undo}`, outcome, flags, dependencies);
    releaseSignals();
    await file.close();
  }
  const again = 'To delete them, run the command again with another file.';
  if (cursor !== undefined) throw new CommandFailure(EXIT.failed, `Interrupted, so some keys are left. ${again}`);
  const { kept } = deletion;
  if (kept.count > 0)
    throw new CommandFailure(
      EXIT.failed,
      `Kept ${plural(kept.count, 'key')} that others are writing: ${kept.text}. ${again}`,
    );
}

/** Names the node and the namespace even if they are defaults, because the undo may run in another shell. */
function undoCommand(path: string, flags: DeletePrefixFlags, dependencies: Dependencies): string {
  const destination = settingsFor(['endpoint', 'namespace'], flags, dependencies);
  // To `import`, `--prefix` means a text to prepend to each key.
  const importFlags = { ...flags, ...destination, prefix: undefined, ifAbsent: true };
  return `meridian import ${quoteForShell(path)}${flagsText(importFlags, dependencies.env)}`;
}
