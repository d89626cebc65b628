// What the decoders of other stores' exports have in common.

import { isUtf8 } from 'node:buffer';
import { parseExact } from '@meridian/client/exact-json';
import { exactTextOf } from '@meridian/client/json/exact-json';
import { BYTES_MEDIA } from '@meridian/core/base/media-types';
import type { ColumnFlags } from '../columns.ts';
import type { RowTtl } from '../row-ttl.ts';

export type StoreName = 'dynamodb' | 'mongodb' | 'consul' | 'etcd' | 'cloudflare';

export interface StoreFlags extends ColumnFlags {
  readonly ttlAttribute?: string;
}

/** A JSON object as `parseExact` returns it. */
export type Fields = Readonly<Record<string, unknown>>;

/** JSON text, or bytes with their media type. */
export type RowValue = { readonly json: string } | { readonly base64: string; readonly contentType: string };

/** A decoded row of another store. */
export interface StoreRow {
  readonly key: string;
  readonly value: RowValue;
  /** Empty if the export says nothing about it. The key then gets the namespace's default TTL. */
  readonly expiry: RowTtl;
  readonly warning?: string | undefined;
  readonly hasTtlAttribute?: boolean;
}

/** Says why a decoder rejects a row. */
export class RowProblem extends Error {}

export const NEVER_EXPIRES: RowTtl = { ttl: null };

/** The media type that `meridian put` assigns to text. */
const TEXT_MEDIA = 'text/plain;charset=utf-8';

/** Text is sent as base64, because escapes could make it too long for a batch. */
export function textValue(text: string, contentType = TEXT_MEDIA): RowValue {
  return { base64: Buffer.from(text).toString('base64'), contentType };
}

/** Stores bytes as text if they are UTF-8, as an import from a server does. */
export function bytesValue(bytes: Buffer): RowValue {
  return { base64: bytes.toString('base64'), contentType: isUtf8(bytes) ? TEXT_MEDIA : BYTES_MEDIA };
}

export function isBase64(value: unknown): value is string {
  return typeof value === 'string' && value.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(value);
}

/** @throws RowProblem */
export function decodeBase64(field: string, value: unknown): Buffer {
  if (!isBase64(value)) throw new RowProblem(`"${field}" is not padded base64.`);
  return Buffer.from(value, 'base64');
}

export function isFields(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && exactTextOf(value) === undefined;
}

export function hasOnlyFields(row: Fields, names: readonly string[]): boolean {
  return Object.keys(row).every((name) => names.includes(name));
}

export function mapFields(fields: Fields, change: (value: unknown, name: string) => unknown): Fields {
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, change(value, name)]));
}

/** The number in a string such as `+.50`, which `JSON.stringify` writes with all its digits. Else `undefined`. */
export function parseDecimal(text: unknown): unknown {
  const match = typeof text === 'string' && /^(?:\+|(-))?(?=\.?\d)(\d*)(?:\.(\d*))?([eE][+-]?\d+)?$/.exec(text);
  if (!match) return undefined;
  const [, sign = '', whole = '', fraction, exponent = ''] = match;
  return parseExact(`${sign}${whole.replace(/^0+/, '') || '0'}${fraction ? `.${fraction}` : ''}${exponent}`);
}

/** The nearest `number` to a number from `parseExact`. `undefined` for any other value. */
export function numberOf(value: unknown): number | undefined {
  const text = exactTextOf(value);
  if (text !== undefined) return Number(text);
  return typeof value === 'number' ? value : undefined;
}
