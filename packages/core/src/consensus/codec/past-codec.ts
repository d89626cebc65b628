import { MalformedBytes } from '../../base/bytes.ts';
import type { RegisterPast } from '../paxos/restored-requests.ts';
import { decodeRegisterValue } from './register-codec.ts';
import { decodeResults } from './transaction-codec.ts';

/** The highest version that a restore may bring. It leaves room for 10^15 changes of a key, before numbers are inexact. */
export const VERSION_BASE_MAX = 8e15;

/** Reads and checks what `encodeRegisterValue` has made of the past of a restored key. @throws MalformedBytes */
export function decodePast(bytes: Uint8Array): RegisterPast {
  const past = decodeRegisterValue(bytes);
  if (!past || past.body || past.version > VERSION_BASE_MAX) throw new MalformedBytes('a value is no past');
  for (const { answer } of past.requests) if (answer) decodeResults(answer);
  return past;
}
