// Formats the error message of a failed command.

import { MeridianRequestError, MeridianUnreachableError } from '@meridian/client/api/errors';
import { maskTokens } from '@meridian/core/base/bearer-token';
import { escapeControls } from '@meridian/core/base/control-characters';
import { isLoopback } from '../config/loopback.ts';
import { CommandFailure, exitCodeOf } from './exit-codes.ts';

/** The password in a URL, with the user before it. The word `password` is a placeholder in our own advice. */
const URL_PASSWORD = /(:\/\/[^\s/:]*:)(?!password@)[^\s/]*@/gi;

/** What a failed command writes to stderr: one line of text, or one of JSON. Empty if the error has no message. */
export function failureText(error: unknown, isJson: boolean, hasClusterFile = false): string {
  const line = errorLine(error);
  if (line === '') return '';
  const text = isJson
    ? JSON.stringify({ error: line, ...errorJsonFields(error), exitCode: exitCodeOf(error) })
    : `meridian: ${line}${adviceFor(error, hasClusterFile)}`;
  return `${escapeControls(text)}\n`;
}

/** The error in one line, without the tokens and passwords of the arguments that it repeats. */
export function errorLine(error: unknown): string {
  return maskTokens(firstLineOf(error)).replaceAll(URL_PASSWORD, '$1...@');
}

function firstLineOf(error: unknown): string {
  if (error instanceof MeridianRequestError) {
    const replicas = replicasText(error);
    const detail = replicas === '' ? error.detail : error.detail.replace(/\.$/, '');
    return `${detail}${replicas} (${error.code})`;
  }
  const message = error instanceof Error ? error.message : String(error);
  return message.split('\n')[0] ?? '';
}

function adviceFor(error: unknown, hasClusterFile: boolean): string {
  if (error instanceof MeridianRequestError && error.code === 'UNAUTHENTICATED')
    return ' Name the file of a valid token with --token-file.';
  if (error instanceof MeridianRequestError && ['NO_SUCH_PATH', 'METHOD_NOT_ALLOWED'].includes(error.code))
    return ' The node runs an earlier version without this command (see "meridian status --nodes"), or the endpoint has an extra path, such as /docs.';
  const couldNotConnect = error instanceof MeridianUnreachableError && !error.wasSent && !error.isTimeout;
  if (!couldNotConnect) return '';
  const mayBeDemo = !hasClusterFile && URL.canParse(error.endpoint) && isLoopback(new URL(error.endpoint).hostname);
  return mayBeDemo
    ? '. Start nodes with "meridian demo", or name a running one with --endpoint.'
    : '. Check that node, or name another with --endpoint.';
}

/** The error fields that `--json` prints in addition to the message. */
export function errorJsonFields(error: unknown): object {
  if (error instanceof MeridianRequestError) return { ...error.figures, code: error.code, status: error.status };
  return error instanceof CommandFailure ? error.fields : {};
}

/** How many replicas were required and reached, unless the error's detail already includes that. */
function replicasText(error: MeridianRequestError): string {
  const { required, reached, missingRegions } = error.figures;
  if (typeof required !== 'number' || typeof reached !== 'number') return '';
  if (error.detail.includes(String(required))) return '';
  const missing = Array.isArray(missingRegions) ? `, missing ${missingRegions.join(' and ')}` : '';
  return `: required ${required}, reached ${reached}${missing}`;
}
