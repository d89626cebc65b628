// Implements `meridian transaction`.

import { randomUUID } from 'node:crypto';
import type { FailedOperation } from '@meridian/client/api/errors';
import { MeridianRequestError, MeridianUnreachableError } from '@meridian/client/api/errors';
import type { TransactionResult } from '@meridian/client/api/transaction-types';
import { jsonText } from '@meridian/client/arguments/json-text';
import { parseExact } from '@meridian/client/exact-json';
import { bytesText } from '@meridian/client/reports/figures';
import { escapeControls } from '@meridian/core/base/control-characters';
import { type ClientFlags, withClient } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT, exitCodeOf } from '../exit-codes.ts';
import { errorLine } from '../failure-text.ts';
import { printLine, printNotice, styles } from '../output/print.ts';
import { formatKey, quoteForShell } from '../output/printable.ts';
import { table } from '../output/table.ts';
import { type ConditionFlags, parseConditionFlags } from './condition-flags.ts';
import { type InputOperation, readTransaction } from './transaction-input.ts';

const COLUMNS = [{ title: 'OPERATION' }, { title: 'KEY' }, { title: 'TAG' }, { title: 'RESULT' }];

/**
 * The message and exit code for each reason why an operation can fail. Shell scripts retry on the conflict exit code,
 * so an operation that no retry could fix exits with `EXIT.failed`, as in other commands.
 */
const REASONS: Readonly<Record<FailedOperation['reason'], readonly [text: string, exitCode: number]>> = {
  changed: ['the key does not have the expected version', EXIT.conflict],
  exists: ['the key has a value, but was required not to exist', EXIT.conflict],
  absent: ['the key has no value, but was required to exist', EXIT.conflict],
  'out-of-bounds': ['the sum would be out of bounds', EXIT.conflict],
  'wrong-type': ["the key's value has the wrong type for this operation", EXIT.failed],
  'too-large': ['the value would be too large', EXIT.failed],
};

export async function transaction(
  file: string | undefined,
  flags: ClientFlags & ConditionFlags,
  dependencies: Dependencies,
): Promise<void> {
  const givenIdempotencyKey = parseConditionFlags(flags).idempotencyKey;
  const { operations, forUpdate } = await readTransaction(file, dependencies);
  const isWrite = operations.some(({ op }) => op !== 'get' && op !== 'check');
  // The key is generated here instead of in the client, so that an error message can tell the user which key to retry with.
  const idempotencyKey = givenIdempotencyKey ?? (isWrite ? randomUUID() : undefined);
  const texts = operations.map(({ text }) => text);
  const { results, repeated } = await withClient(
    flags,
    dependencies,
    (client) => client.transact(texts, { idempotencyKey, forUpdate }),
    parseExact,
  ).catch((error: unknown) => {
    throw explainError(error, operations, isWrite ? idempotencyKey : undefined);
  });
  if (flags.json) return printLine(dependencies.stdout, escapeControls(jsonText({ results, repeated })));
  const rows = operations.map((operation, at) => rowOf(operation, results[at] as TransactionResult));
  for (const line of table(COLUMNS, rows, styles(dependencies).out)) await printLine(dependencies.stdout, line);
  if (repeated)
    await printNotice(
      dependencies.stderr,
      'A transaction with this idempotency key was already applied, so nothing was written again. These are its original results.',
      flags,
    );
}

function rowOf({ op, key }: InputOperation, result: TransactionResult): readonly string[] {
  return [op, formatKey(key), result.etag ?? '-', resultText(op, result)].map(escapeControls);
}

function resultText(op: string, { status, value, encoding, contentType }: TransactionResult): string {
  if (status === 404) return '(no value)';
  if (status === 410) return '(the original result was too large to keep for retries)';
  if (encoding === 'base64') return `<${bytesText(Buffer.byteLength(String(value), 'base64'))} of ${contentType}>`;
  if (value !== undefined) return jsonText(value);
  if (op === 'check') return 'holds';
  if (op === 'delete') return 'deleted';
  return status === 201 ? 'created' : 'changed';
}

/** Makes an error more useful: names the operation that failed or, if the outcome is unknown, says how to retry safely. */
function explainError(
  error: unknown,
  operations: readonly InputOperation[],
  idempotencyKey: string | undefined,
): unknown {
  const rejection = error instanceof MeridianRequestError ? error : undefined;
  const fields = rejection && { ...rejection.figures, code: rejection.code, status: rejection.status };
  if (rejection?.failed) {
    const { index, key, reason } = rejection.failed;
    const [why, exitCode] = REASONS[reason] ?? [reason, EXIT.conflict];
    const { op, line } = operations[index] ?? {};
    const message = `Operation ${index + 1} failed, ${op} ${formatKey(key)} in line ${line}: ${why}. Nothing was written. (${rejection.code})`;
    return new CommandFailure(exitCode, message, fields);
  }
  if (rejection?.code === 'UPGRADE_NOT_READY') return new CommandFailure(EXIT.failed, errorLine(error), fields);
  if (idempotencyKey === undefined || !isOutcomeUnknown(error)) return error;
  const advice = `The transaction may have been applied. To apply it exactly once, run the command again with --idempotency-key ${quoteForShell(idempotencyKey)}`;
  const withKey = { ...fields, idempotencyKey };
  return new CommandFailure(exitCodeOf(error), `${errorLine(error)}. ${advice}`, withKey as typeof fields);
}

function isOutcomeUnknown(error: unknown): boolean {
  if (error instanceof MeridianUnreachableError) return error.wasSent;
  // The retry advice `check` means: find out whether the request was applied before retrying it.
  return error instanceof MeridianRequestError && error.status >= 500 && error.retry === 'check';
}
