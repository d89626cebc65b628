// Implements `meridian import` for files and stdin. Imports from a server are in `import-server.ts`.

import { setTimeout as sleep } from 'node:timers/promises';
import type { MeridianRequestError } from '@meridian/client/api/errors';
import type { MeridianClient } from '@meridian/client/client';
import { countText, durationText, plural } from '@meridian/client/reports/figures';
import { type SendFailure, sendChunks } from '../../bulk/send-chunks.ts';
import { SettingError } from '../../config/setting-error.ts';
import { withClient } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { errorLine } from '../failure-text.ts';
import { KeyTally } from '../output/key-tally.ts';
import { printLine, printNotice } from '../output/print.ts';
import { quoteForShell } from '../output/printable.ts';
import { groupIntoChunks, type ImportChunk } from './chunks.ts';
import { createFailedRowsFile, openFailedRowsFile } from './failed-file.ts';
import { INVALID_ROW } from './failed-row.ts';
import { Failures, type PrintNotice } from './failures.ts';
import type { FormatFlags } from './formats/read-rows.ts';
import { flagsText } from './import-command.ts';
import type { ServerImportFlags } from './import-server.ts';
import { startProgress, type TransferProgress } from './progress.ts';
import { formatImportRow } from './row.ts';
import { NOT_SENT, type SendState, sendChunk } from './send-chunk.ts';
import { type ImportSource, openImportSource } from './source.ts';
import { stageInput } from './stage-input.ts';
import { StagedRows } from './staged-rows.ts';

interface ImportFlags extends ServerImportFlags, FormatFlags {
  readonly errors?: string;
  readonly inFlight?: string;
  readonly ifAbsent?: boolean;
  readonly lastWins?: boolean;
}

interface Reporters {
  readonly progress: TransferProgress;
  readonly failures: Failures;
  readonly say: PrintNotice;
  readonly startedMs: number;
}

export async function importRows(
  files: readonly string[],
  flags: ImportFlags,
  dependencies: Dependencies,
): Promise<void> {
  const inFlightMax = parseInFlightMax(flags);
  const server = files.find((file) => /^(?:rediss?(?:\+cluster)?|etcds?):/.test(file));
  if (server !== undefined) {
    if (files.length > 1) throw new CommandFailure(EXIT.usage, 'Import one server at a time, and no files with it.');
    if (flags.ifAbsent)
      throw new SettingError('--if-absent', 'applies only to an import from a file, not from a server');
    return (await import('./import-server.ts')).importServer(server, inFlightMax, flags, dependencies);
  }
  // Reject anything that looks like a server address, because a "no such file" message would echo its password.
  if (files.some((file) => /^(?:[a-z+]+:\/\/|[\w.-]+:\d+$|[\w.-]*:.*@)/i.test(file)))
    throw new CommandFailure(
      EXIT.usage,
      'The import source is not supported. Name a file, or a server as redis://HOST:PORT or etcd://HOST:PORT.',
    );
  const serverOnlyFlag =
    (flags.skipUnmovable && '--skip-unmovable') || (flags.replace && '--replace') || (flags.prune && '--prune');
  if (flags.dryRun)
    throw new SettingError(
      '--dry-run',
      'applies only to an import from a server, not from a file; to try a file, import it into a new --namespace',
    );
  if (serverOnlyFlag)
    throw new SettingError(serverOnlyFlag, 'applies only to an import from a server, not from a file');
  const sources = await Promise.all(
    (files.length > 0 ? files : ['-']).map((file) => openImportSource(file, dependencies)),
  );
  await withClient(flags, dependencies, (client) => importFiles(client, sources, inFlightMax, flags, dependencies));
}

async function importFiles(
  client: MeridianClient,
  sources: readonly ImportSource[],
  inFlightMax: number,
  flags: ImportFlags,
  dependencies: Dependencies,
): Promise<void> {
  const startedMs = performance.now();
  using staged = new StagedRows(flags.lastWins === true);
  await stageInput(sources, staged, flags, dependencies);
  const errorsFile =
    flags.errors === undefined ? undefined : await openFailedRowsFile(flags.errors, sources, dependencies);
  const progress = startProgress(dependencies, 'import', staged.count(), flags);
  const say: PrintNotice = (line, fields) =>
    progress.whileHidden(() => printNotice(dependencies.stderr, line, flags, fields));
  const failures = new Failures(errorsFile, () => createFailedRowsFile(sources[0] as ImportSource, dependencies), say);
  const chunks = groupIntoChunks(
    staged.rows(),
    () => staged.takenCount,
    (badRow) => failures.saveAndReport(badRow, INVALID_ROW, badRow.problem, badRow.text),
  );
  const sendState = { ...initialState(say), inFlightMax, ifAbsent: flags.ifAbsent };
  await sendAll(client, chunks, sendState, { progress, failures, say, startedMs }, flags, dependencies);
}

/** The initial state of an import, with a handler that notifies the user once if a rate limit slows the import down. */
function initialState(
  say: PrintNotice,
): Pick<SendState, 'written' | 'replaced' | 'expired' | 'pause' | 'onRateLimited'> {
  let hasNotified = false;
  const onRateLimited = ({ figures: { perSecond } }: MeridianRequestError): void => {
    if (hasNotified) return;
    hasNotified = true;
    const rate = perSecond === undefined ? 'fewer requests' : `${String(perSecond)} rows per second`;
    void say(`The node's rate limit allows ${rate}. The import continues at this pace.`);
  };
  return { written: 0, replaced: 0, expired: 0, pause: sleep, onRateLimited };
}

/** Writes all chunks, each as one batch request, and prints the summary. Fails if any row was not written. */
async function sendAll(
  client: MeridianClient,
  chunks: AsyncGenerator<ImportChunk, void, void>,
  sendState: SendState,
  reporters: Reporters,
  flags: ImportFlags,
  dependencies: Dependencies,
): Promise<void> {
  const { progress, failures, startedMs } = reporters;
  const kept = new KeyTally();
  const sendOne = async ({ rows, amountRead }: ImportChunk): Promise<void> => {
    const failed = await sendChunk(client, rows, sendState);
    if (failed.some(({ isTemporary }) => isTemporary)) await failures.ensureFile();
    for (const { row, code, detail } of failed) {
      if (code === 'KEY_EXISTS') kept.add(row.key);
      await failures[code === 'KEY_EXISTS' ? 'save' : 'saveAndReport'](row, code, detail, formatImportRow(row));
    }
    progress.update(amountRead, sendState.written);
  };
  let fatalFailure: SendFailure<ImportChunk> | undefined;
  let isComplete = false;
  try {
    fatalFailure = await sendChunks(chunks, {
      send: sendOne,
      inFlightMax: () => sendState.inFlightMax,
      // No key occurs twice, so the order of the chunks does not matter.
      mustFollow: () => false,
    });
    isComplete = !fatalFailure;
    // After a fatal error, save the remaining rows to a file. If nothing was written, only `--errors` asks for that,
    // because the input can be imported again as it is.
    if (fatalFailure && (sendState.written > 0 || flags.errors !== undefined))
      await saveUnwrittenRows(fatalFailure, chunks, sendState, reporters, flagsText(flags, dependencies.env));
  } finally {
    progress.stop();
    await failures.close();
    // An import that failed halfway prints the summary too, because the rows it wrote stay.
    if (isComplete || sendState.written > 0)
      await printSummary(sendState, failures, kept, performance.now() - startedMs, flags, dependencies);
  }
  if (fatalFailure) throw fatalFailure.error;
  if (failures.count > 0) throw new CommandFailure(EXIT.failed);
}

/** Saves the rows that were not written, so that they can be imported later. */
async function saveUnwrittenRows(
  { error, unwritten }: SendFailure<ImportChunk>,
  chunks: AsyncGenerator<ImportChunk, void, void>,
  { written }: SendState,
  { progress, failures, say }: Reporters,
  flags: string,
): Promise<void> {
  const file = await failures.ensureFile();
  if (!file) return say('The import stops here. Import everything again to write the rows that are left.');
  const command = `meridian import ${quoteForShell(file.name)}${flags}`;
  await say(`The import stops here. The rows that are left go to ${file.name}: import it to continue, with ${command}`);
  const save = async (chunk: ImportChunk): Promise<void> => {
    for (const row of chunk.rows) await failures.save(row, NOT_SENT, errorLine(error), formatImportRow(row));
    progress.update(chunk.amountRead, written);
  };
  for (const chunk of unwritten) await save(chunk);
  for await (const chunk of chunks) await save(chunk);
}

async function printSummary(
  { written, replaced, expired }: SendState,
  failures: Failures,
  kept: KeyTally,
  tookMs: number,
  flags: ImportFlags,
  dependencies: Dependencies,
): Promise<void> {
  const perSecond = Math.round((written * 1_000) / Math.max(1, tookMs));
  const failed = failures.count - kept.count;
  const failedFile = failures.count > 0 ? await failures.fileName() : undefined;
  if (flags.json) {
    const summary = { written, replaced, expired, failed, failedFile, tookMs: Math.round(tookMs), perSecond };
    const keptFields = flags.ifAbsent && { kept: kept.count, keptKeys: kept.names };
    await printLine(dependencies.stdout, JSON.stringify({ ...summary, ...keptFields }));
    return;
  }
  const notes = [
    `imported ${plural(written, 'row')} in ${durationText(Math.round(tookMs))}`,
    `${countText(perSecond)}/s`,
    ...(replaced > 0 ? [`${countText(replaced)} replaced a value`] : []),
    ...(expired > 0 ? [`${countText(expired)} left out as expired`] : []),
    ...(failed > 0 ? [`${countText(failed)} failed${failedFile === undefined ? '' : ` (see ${failedFile})`}`] : []),
  ];
  await printLine(dependencies.stderr, notes.join(', '));
  if (kept.count === 0) return;
  const advice =
    failedFile === undefined ? 'To collect their rows, add --errors FILE.' : `Their rows are in ${failedFile}.`;
  await printLine(
    dependencies.stderr,
    `Not imported, because the key has a value: ${plural(kept.count, 'row')} (${kept.text}). ${advice}`,
  );
}

function parseInFlightMax({ inFlight = '4' }: ImportFlags): number {
  if (!/^([1-9]|[1-5]\d|6[0-4])$/.test(inFlight))
    throw new SettingError('--in-flight', `expected a whole number from 1 to 64, found '${inFlight}'`);
  return Number(inFlight);
}
