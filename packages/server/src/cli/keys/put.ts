// Implements `meridian put`.

import { isUtf8 } from 'node:buffer';
import { createReadStream } from 'node:fs';
import { resolve } from 'node:path';
import { MeridianRequestError } from '@meridian/client/api/errors';
import type { Written } from '@meridian/client/api/types';
import type { MeridianClient } from '@meridian/client/client';
import { JSON_MEDIA } from '@meridian/core/base/media-types';
import { orUndefined } from '@meridian/core/base/or-undefined';
import { SettingError } from '../../config/setting-error.ts';
import { LARGEST_VALUE_BYTES } from '../../config/settings.ts';
import { type ClientFlags, withClient } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { readInput } from '../input/read-input.ts';
import { parseTtlFlag } from '../input/ttl.ts';
import { printLine, printNotice } from '../output/print.ts';
import { printable } from '../output/printable.ts';
import { type ConditionFlags, parseConditionFlags } from './condition-flags.ts';
import { unquotedEtag } from './entity-tag.ts';
import { printReceipt } from './receipt.ts';

const TEXT_MEDIA = 'text/plain;charset=utf-8';
const BYTE_ORDER_MARK_START = 0xef;

interface PutFlags extends ClientFlags, ConditionFlags {
  readonly file?: string;
  readonly type?: string;
  readonly ttl?: string;
  readonly expiresAt?: string;
  readonly create?: boolean;
}

export async function put(
  key: string,
  value: string | undefined,
  flags: PutFlags,
  dependencies: Dependencies,
): Promise<void> {
  checkType(flags);
  const bytes = await readValueBytes(value, flags, dependencies);
  const written = await withClient(flags, dependencies, (client) =>
    write(client, key, bytes, flags, value).catch(withExpiryFlags),
  );
  if (value !== undefined && flags.type === undefined) await warnIfMalformedJson(bytes, flags, dependencies);
  if (flags.json) {
    const { head, isNew } = written;
    await printLine(dependencies.stdout, JSON.stringify({ key, created: isNew, ...head, etag: unquotedEtag(head) }));
    return;
  }
  if (dependencies.stdout.isTTY) await printLine(dependencies.stdout, written.isNew ? 'created' : 'replaced');
  await printReceipt(written.head.receipt, flags, dependencies);
}

async function write(
  client: MeridianClient,
  key: string,
  bytes: Uint8Array,
  flags: PutFlags,
  argument: string | undefined,
): Promise<Written> {
  if (flags.create && flags.ifMatch !== undefined)
    throw new CommandFailure(
      EXIT.usage,
      '--create and --if-match are mutually exclusive: --create needs a key that does not exist, and --if-match a key that does. Use only one of them.',
    );
  const expiresAt = flags.expiresAt === 'null' ? null : flags.expiresAt;
  const options = { ...parseTtlFlag(flags), expiresAt, ...parseConditionFlags(flags) };
  const value = storedForm(bytes, flags, argument);
  if ('json' in value)
    return flags.create ? client.createText(key, value.json, options) : client.putText(key, value.json, options);
  return flags.create
    ? client.createRaw(key, bytes, value.type, options)
    : client.putRaw(key, bytes, value.type, options);
}

/** The node's advice names the fields of the HTTP API. */
function withExpiryFlags(error: unknown): never {
  if (!(error instanceof MeridianRequestError) || error.figures.reason !== 'expiry-required') throw error;
  const { status, code, figures, requestId } = error;
  const detail = `The value that you read expires, so a put with --context must state the expiry. Nothing was written. To keep it, add --expires-at ${String(figures.expiresAt)}. To renew it, add --ttl with a time. To remove it, add --ttl null.`;
  throw new MeridianRequestError(status, code, detail, figures, undefined, requestId);
}

/** How to store the value: as JSON text, or as bytes with a media type. */
function storedForm(
  bytes: Uint8Array,
  { file, type }: PutFlags,
  argument: string | undefined,
): { readonly json: string } | { readonly type: string } {
  const isFile = file !== undefined || argument === '-';
  const json = type === undefined || type === JSON_MEDIA ? jsonText(bytes) : undefined;
  // A file keeps its bytes, including those that an envelope would drop. JSON cannot have a byte order mark, so a file
  // with one is text, unless `--type` asks for JSON.
  if (isFile && json !== undefined && Buffer.byteLength(json) < bytes.length) {
    // With the line break of `echo 5`, the number could not be incremented.
    if (argument === '-' && /^-?\d/.test(json)) return { json };
    if (bytes[0] !== BYTE_ORDER_MARK_START) return { type: JSON_MEDIA };
    if (type === undefined) return { type: TEXT_MEDIA };
  }
  if (json !== undefined) return { json };
  if (type === JSON_MEDIA)
    throw new CommandFailure(
      EXIT.usage,
      'The value is not valid JSON, but --type is application/json. Correct the value, or choose another --type.',
    );
  if (type !== undefined) return { type };
  return { type: isFile && !isText(bytes) ? 'application/octet-stream' : TEXT_MEDIA };
}

async function readValueBytes(
  value: string | undefined,
  flags: PutFlags,
  { workingDirectory: directory, stdin }: Dependencies,
): Promise<Uint8Array> {
  if ((value === undefined) === (flags.file === undefined)) {
    throw new CommandFailure(EXIT.usage, 'Give exactly one value to write: VALUE, - for stdin, or --file FILE.');
  }
  if (value !== undefined && value !== '-') return new TextEncoder().encode(value);
  const content = flags.file === undefined ? stdin : createReadStream(resolve(directory, flags.file));
  // The node's configured limit is unknown here, so the input is read up to the highest possible one.
  const bytes = await readInput(flags.file ?? 'stdin', content, LARGEST_VALUE_BYTES);
  if (bytes) return bytes;
  const detail = `The value has more than ${LARGEST_VALUE_BYTES} bytes, which no node accepts. Nothing was sent. Split the value across several keys.`;
  throw new MeridianRequestError(413, 'VALUE_TOO_LARGE', detail, { bytesMax: LARGEST_VALUE_BYTES });
}

/** The JSON text exactly as it was written, or `undefined` if the bytes are not JSON. */
function jsonText(bytes: Uint8Array): string | undefined {
  const text = new TextDecoder().decode(bytes);
  return isUtf8(bytes) && orUndefined(() => JSON.parse(text)) !== undefined ? text.trim() : undefined;
}

function isText(bytes: Uint8Array): boolean {
  return isUtf8(bytes) && !bytes.includes(0);
}

/** Warns if a value that is stored as text was probably meant to be JSON, such as `{"a":1,}`. */
async function warnIfMalformedJson(bytes: Uint8Array, flags: PutFlags, { stderr }: Dependencies): Promise<void> {
  const text = new TextDecoder().decode(bytes).trim();
  if (!/^[[{"]/.test(text) || jsonText(bytes) !== undefined) return;
  await printNotice(stderr, `Stored as text, because the value is not valid JSON (${jsonProblem(text)}).`, flags);
}

function jsonProblem(text: string): string {
  try {
    JSON.parse(text);
    return 'not UTF-8';
  } catch (error) {
    return printable((error as Error).message);
  }
}

/**
 * Rejects a `--type` with non-printable or non-ASCII characters. `fetch` would fail on such a header, and that failure
 * would be misreported as an unresponsive node.
 */
function checkType({ type }: PutFlags): void {
  if (type !== undefined && !/^[\x20-\x7e]+$/.test(type))
    throw new SettingError('--type', `expected a media type such as image/png, found ${JSON.stringify(type)}`);
}
