// Binary codec for the *markers* that transactions leave in a register's value. An *intent* is a provisional write: it
// holds the transaction's attempt (one try to commit) and the key's next value, unless the key is only read. A *commit
// marker* names a committed attempt that may still have intents on other keys.

import { type ByteReader, type ByteWriter, MalformedBytes } from '../../base/bytes.ts';
import type { Markers, RegisterValue, TransactionAttempt } from '../paxos/register.ts';
import { readAttempt, skipAttempt, writeAttempt } from './attempt-codec.ts';

const NO_INTENT = 0;
const READING_INTENT = 1;
const WRITING_INTENT = 2;

/** Writes the markers that follow the body of a register value. `writeNext` writes the intent's next value. */
export function writeMarkers(
  writer: ByteWriter,
  { intent, commitMarkers }: Markers,
  writeNext: (writer: ByteWriter, value: RegisterValue) => void,
): void {
  writer.uint8(!intent ? NO_INTENT : intent.next ? WRITING_INTENT : READING_INTENT);
  if (intent) writeAttempt(writer, intent.attempt);
  if (intent?.next) writeNext(writer, intent.next);
  writer.varint(commitMarkers.length);
  for (const commitMarker of commitMarkers) writeAttempt(writer, commitMarker);
}

/** @throws MalformedBytes */
export function readMarkers(reader: ByteReader, readNext: (reader: ByteReader) => RegisterValue): Markers {
  const kind = readKind(reader);
  const intent =
    kind === NO_INTENT
      ? undefined
      : { attempt: readAttempt(reader), next: kind === WRITING_INTENT ? readNext(reader) : undefined };
  const commitMarkers: TransactionAttempt[] = [];
  for (let left = reader.count(); left > 0; left--) commitMarkers.push(readAttempt(reader));
  if (!intent && commitMarkers.length === 0)
    throw new MalformedBytes('a value is flagged as having transaction metadata, but has none');
  return { intent, commitMarkers };
}

function readKind(reader: ByteReader): number {
  const kind = reader.uint8();
  if (kind > WRITING_INTENT) throw new MalformedBytes("a transaction's provisional write has an unknown type");
  return kind;
}

/** Checks and skips what `readMarkers` would read. @throws MalformedBytes */
export function skipMarkers(reader: ByteReader, skipNext: (reader: ByteReader) => void): void {
  const kind = readKind(reader);
  if (kind !== NO_INTENT) skipAttempt(reader);
  if (kind === WRITING_INTENT) skipNext(reader);
  const commitMarkers = reader.count();
  if (kind === NO_INTENT && commitMarkers === 0)
    throw new MalformedBytes('a value is flagged as having transaction metadata, but has none');
  for (let left = commitMarkers; left > 0; left--) skipAttempt(reader);
}

/**
 * Whether the markers at the reader's position include an intent. Reads only their first byte.
 * @throws MalformedBytes
 */
export function beginsWithIntent(reader: ByteReader): boolean {
  return readKind(reader) !== NO_INTENT;
}

/**
 * Advances the reader from the start of the markers to the pending value (`next`) of their intent.
 * Returns `false` if there is no such value.
 * @throws MalformedBytes
 */
export function advanceToIntentValue(reader: ByteReader): boolean {
  if (readKind(reader) !== WRITING_INTENT) return false;
  skipAttempt(reader);
  return true;
}
