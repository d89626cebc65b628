// Binary codec for the results of a transaction's steps (its gets, checks and writes).

import { ByteReader, ByteWriter, MalformedBytes } from '../../base/bytes.ts';
import { textOfUtf8, utf8BytesOf } from '../../base/texts.ts';
import type { StepResult } from '../transactions/transaction.ts';
import { readValue, writeValue } from './register-value-codec.ts';

/** Set if the key had a live value before the step. */
const EXISTED = 1;
/** Set if the step was an increment, whose result follows the value. */
const HAS_COUNTER = 2;

const writer = new ByteWriter();

/**
 * Encodes the results of a transaction's steps. They are stored for retries of the transaction (in its idempotency
 * record), or sent back to the node that forwarded the transaction.
 */
export function encodeResults(results: readonly StepResult[]): Uint8Array {
  writer.varint(results.length);
  for (const { value, existed, counter } of results) {
    writer.uint8((existed ? EXISTED : 0) | (counter === undefined ? 0 : HAS_COUNTER));
    writeValue(writer, value);
    if (counter !== undefined) writer.blob(utf8BytesOf(counter));
  }
  return writer.take();
}

/** @throws MalformedBytes */
export function decodeResults(bytes: Uint8Array): readonly StepResult[] {
  const reader = new ByteReader(bytes);
  const results = Array.from({ length: reader.count() }, (): StepResult => {
    const flags = reader.uint8();
    if (flags > (EXISTED | HAS_COUNTER))
      throw new MalformedBytes('the result of a transaction operation has an unknown kind');
    const value = readValue(reader);
    return {
      value,
      existed: (flags & EXISTED) !== 0,
      counter: flags & HAS_COUNTER ? textOfUtf8(reader.blob()) : undefined,
    };
  });
  if (!reader.isAtEnd) throw new MalformedBytes('there are extra bytes after the results of a transaction');
  return results;
}
