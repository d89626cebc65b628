// Decodes the "past" of a restored strong key: a register value without a body, which carries the key's version and applied requests.

import { MalformedBytes } from '../../base/bytes.ts';
import type { RegisterPast } from '../paxos/restored-requests.ts';
import { decodeRegisterValue } from './register-codec.ts';
import { decodeResults } from './transaction-codec.ts';

/** The highest version that a restore may import. It leaves room for 10^15 further changes of a key before numbers lose precision. */
export const VERSION_BASE_MAX = 8e15;

/**
 * Decodes and validates the past of a restored key, as encoded by `encodeRegisterValue`.
 * @throws MalformedBytes
 */
export function decodePast(bytes: Uint8Array): RegisterPast {
  const past = decodeRegisterValue(bytes);
  if (!past || past.body || past.version > VERSION_BASE_MAX) throw new MalformedBytes('a value is no past');
  for (const { answer } of past.requests) if (answer) decodeResults(answer);
  return past;
}
