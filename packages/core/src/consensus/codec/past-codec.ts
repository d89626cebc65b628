// A restore sends each strong key with its *past*: the version that the key had in the backup, and the requests that
// had been applied to it, so that their retries are still recognized. A past is encoded as a register value without a
// body. This file decodes it.

import { MalformedBytes } from '../../base/bytes.ts';
import type { RestoredMetadata } from '../paxos/restored-requests.ts';
import { decodeRegisterValue } from './register-codec.ts';
import { decodeResults } from './transaction-codec.ts';

/** The highest version that a restore may import. It leaves room for 10^15 further changes of a key before numbers lose precision. */
export const VERSION_BASE_MAX = 8e15;

/**
 * Decodes and validates the past of a restored key, as encoded by `encodeRegisterValue`.
 * @throws MalformedBytes
 */
export function decodeRestoredMetadata(bytes: Uint8Array): RestoredMetadata {
  const metadata = decodeRegisterValue(bytes);
  if (!metadata || metadata.body || metadata.version > VERSION_BASE_MAX)
    throw new MalformedBytes('the metadata of a restored key is missing, includes a value, or has too high a version');
  // `answer` holds the encoded results of a transaction. They are decoded only to validate them.
  for (const { answer } of metadata.requests) if (answer) decodeResults(answer);
  return metadata;
}
