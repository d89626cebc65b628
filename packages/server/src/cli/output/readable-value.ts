import type { ValueSeen } from '@meridian/client/api/types';
import { textOf } from '@meridian/client/arguments/values';
import { bytesText } from '@meridian/client/reports/figures';
import { valueForm } from '@meridian/core/base/media-types';
import { printable } from './printable.ts';

/** Formats a value for a terminal: indents JSON, replaces control characters in text, and summarizes binary data. */
export function readableValue(value: ValueSeen): string {
  const text = textOf(value);
  if (text !== undefined) return readableText(text);
  if (value.encoding !== 'base64') return printable(JSON.stringify(value.value, null, 2));
  return binarySummary(Buffer.byteLength(String(value.value), 'base64'), value.contentType);
}

/** Like `readableValue`, for a value's stored bytes. JSON keeps its original formatting. */
export function readableBytes(bytes: Uint8Array, contentType: string): string {
  return valueForm(contentType) === 'base64'
    ? binarySummary(bytes.length, contentType)
    : readableText(new TextDecoder().decode(bytes));
}

function readableText(text: string): string {
  return printable(text).replace(/\n$/, '');
}

function binarySummary(length: number, contentType: string | undefined): string {
  return `<${bytesText(length)} of ${contentType}, pipe the output to get the bytes>`;
}
