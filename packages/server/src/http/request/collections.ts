// Validates a Redis hash or set that a client writes over HTTP. Both are stored as JSON objects: a hash as
// `{"field":"text"}`, and a set as `{"member":true}`.

import { invalidBody } from '@meridian/core/base/errors';
import { JsonError, JsonScanner } from '@meridian/core/base/json/scanner';
import type { Collection } from '@meridian/core/record/values/object-types';
import { checkJson } from '../json/reader.ts';

const QUOTE = 0x22;
const COMMA = 0x2c;
const COLON = 0x3a;
const BRACE_OPEN = 0x7b;
const BRACE_CLOSE = 0x7d;
const LETTER_T = 0x74;
/** An error quotes at most this much of a member's name. */
const NAME_BYTES_SHOWN = 60;

/** For each collection type: its rule as text for errors, and the first byte of a valid member value. */
const FORMS: Readonly<Record<Collection, { readonly rule: string; readonly memberStart: number }>> = {
  hash: { rule: 'A hash must be a JSON object of strings', memberStart: QUOTE },
  set: { rule: 'A set must be a JSON object whose members are true', memberStart: LETTER_T },
};

/**
 * Validates a value that is sent with the content type of a Redis hash or set, so that Redis clients can read it.
 * Yields regularly, so that other requests can run while a large value is scanned.
 * @throws INVALID_BODY
 */
export function* checkCollection(body: Buffer, collection: Collection): Generator<void, void> {
  const { rule, memberStart } = FORMS[collection];
  try {
    yield* checkJson(body);
  } catch (error) {
    throw error instanceof JsonError ? invalidBody(`${rule}, but "value" ${error.message}.`) : error;
  }
  const scanner = new JsonScanner(body);
  if (!scanner.takeIf(BRACE_OPEN)) throw invalidBody(`${rule}.`);
  if (scanner.takeIf(BRACE_CLOSE)) throw invalidBody(`A ${collection} cannot be empty. Delete the key instead.`);
  do {
    // `skipValue` passes one JSON value, and returns false if it paused within it.
    if (scanner.isPauseDue()) yield;
    scanner.peek();
    const nameStart = scanner.offset;
    while (!scanner.skipValue()) yield;
    const shownNameEnd = Math.min(scanner.offset, nameStart + NAME_BYTES_SHOWN);
    scanner.take(COLON, 'a colon');
    if (scanner.peek() !== memberStart)
      throw invalidBody(`${rule}. Change ${body.toString('utf8', nameStart, shownNameEnd)}.`);
    while (!scanner.skipValue()) yield;
  } while (scanner.takeIf(COMMA));
}
