// Converts values to the text that the console shows, and validates edited text.

import type { ValueSeen } from '@meridian/client/api/types';
import { jsonText } from '@meridian/client/arguments/json-text';
import { collectionKindOf, textOf } from '@meridian/client/arguments/values';
import { indentJson } from './json-layout.ts';

/** How a value is shown, and whether it can be edited as text. */
export interface ShownValue {
  readonly kind: 'json' | 'text' | 'bytes';
  readonly text: string;
  readonly bytes: number;
  /** False if `text` shows only the start of a large binary value. */
  readonly isWhole: boolean;
}

/** The maximum length of a text that is displayed or edited. A longer text would freeze the page. */
export const SHOWN_LENGTH_MAX = 200_000;
const BYTES_SHOWN = 4_096;
const BYTES_IN_LINE = 16;

export function toShownValue(storedValue: ValueSeen): ShownValue {
  const plain = textOf(storedValue);
  if (plain !== undefined) return { kind: 'text', text: plain, bytes: new Blob([plain]).size, isWhole: true };
  if (storedValue.encoding === 'base64') {
    const bytes = bytesOf(String(storedValue.value));
    const text = hexDump(bytes.subarray(0, BYTES_SHOWN));
    return { kind: 'bytes', text, bytes: bytes.length, isWhole: bytes.length <= BYTES_SHOWN };
  }
  const json = jsonText(storedValue.value);
  const text = json.length > SHOWN_LENGTH_MAX ? json : indentJson(json);
  return { kind: 'json', text, bytes: new Blob([json]).size, isWhole: true };
}

/** The value as a file. */
export function toDownloadBlob(storedValue: ValueSeen): Blob {
  const text = textOf(storedValue);
  const type = storedValue.contentType ?? 'application/json';
  if (text !== undefined) return new Blob([text], { type });
  return new Blob(
    [storedValue.encoding === 'base64' ? bytesOf(String(storedValue.value)) : jsonText(storedValue.value)],
    { type },
  );
}

/** Why a text is not valid JSON, or `undefined` if it is. */
export function findJsonProblem(text: string): string | undefined {
  try {
    JSON.parse(text);
    return undefined;
  } catch (error) {
    return `Invalid JSON: ${(error as Error).message}`;
  }
}

/**
 * Why a text cannot replace a JSON value, or `undefined` if it can. A hash or a set keeps its type, so
 * the text must have the matching form.
 */
export function findDraftProblem(text: string, storedValue: Partial<ValueSeen>): string | undefined {
  const kind = collectionKindOf(storedValue);
  const problem = findJsonProblem(text);
  if (problem !== undefined || kind === undefined) return problem;
  const rule =
    kind === 'hash' ? 'A hash must be an object of strings' : 'A set must be an object whose members are true';
  const value: unknown = JSON.parse(text);
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return `${rule}.`;
  const members = Object.entries(value);
  if (members.length === 0) return `A ${kind} cannot be empty. Delete the key instead.`;
  const [invalidMember] =
    members.find(([, member]) => (kind === 'hash' ? typeof member !== 'string' : member !== true)) ?? [];
  return invalidMember === undefined ? undefined : `${rule}. Change ${JSON.stringify(invalidMember)}.`;
}

function bytesOf(base64: string): Uint8Array<ArrayBuffer> {
  return Uint8Array.from(atob(base64), (unit) => unit.charCodeAt(0));
}

function hexDump(bytes: Uint8Array): string {
  const lines: string[] = [];
  for (let at = 0; at < bytes.length; at += BYTES_IN_LINE) {
    const line = [...bytes.subarray(at, at + BYTES_IN_LINE)];
    const hex = line.map((byte) => byte.toString(16).padStart(2, '0')).join(' ');
    const text = line.map((byte) => (byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : '·')).join('');
    lines.push(`${at.toString(16).padStart(6, '0')}  ${hex.padEnd(BYTES_IN_LINE * 3)} ${text}`);
  }
  return lines.join('\n');
}
