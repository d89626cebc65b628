// Converts values to the text that the console shows, and validates edited text.

import type { ValueSeen } from '@meridian/client/api/types';
import { collectionKindOf, textOf } from '@meridian/client/arguments/values';
import { compactJson, indentJson } from './json-layout.ts';
import { storedJsonOf } from './stored-json.ts';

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
  const json = storedJsonOf(storedValue);
  const text = isIndentedForDisplay(json) ? indentJson(json) : json;
  return { kind: 'json', text, bytes: new Blob([json]).size, isWhole: true };
}

/** JSON that has whitespace of its own is shown as it is stored, so that a save keeps that whitespace. */
function isIndentedForDisplay(json: string): boolean {
  return json.length <= SHOWN_LENGTH_MAX && compactJson(json) === json;
}

/** A text area turns every line break into LF, so the others can be restored only if all are CR LF. */
export function hasMixedLineBreaks({ text }: ShownValue): boolean {
  return text.includes('\r') && /\r(?!\n)|(?<!\r)\n/.test(text);
}

export function isEditable(shown: ShownValue): boolean {
  return shown.kind !== 'bytes' && shown.text.length <= SHOWN_LENGTH_MAX && !hasMixedLineBreaks(shown);
}

/** Undoes what showing `storedValue` in a text area did to its layout, so that only the user's changes remain. */
export function editedBytesOf(draft: string, storedValue: ValueSeen): Uint8Array {
  const { kind, text } = toShownValue(storedValue);
  if (kind === 'json' && isIndentedForDisplay(storedJsonOf(storedValue))) return encode(compactJson(draft));
  return encode(text.includes('\r\n') ? draft.replace(/\r?\n/g, '\r\n') : draft);
}

export function storedBytesOf(storedValue: ValueSeen): Uint8Array<ArrayBuffer> {
  if (storedValue.encoding === 'base64') return bytesOf(String(storedValue.value));
  return encode(textOf(storedValue) ?? storedJsonOf(storedValue));
}

export function mediaTypeOf({ contentType }: ValueSeen): string {
  return contentType ?? 'application/json';
}

/** The value as a file. */
export function toDownloadBlob(storedValue: ValueSeen): Blob {
  return new Blob([storedBytesOf(storedValue)], { type: mediaTypeOf(storedValue) });
}

function encode(text: string): Uint8Array<ArrayBuffer> {
  return new TextEncoder().encode(text);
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
