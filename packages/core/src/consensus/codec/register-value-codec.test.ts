import { describe, expect, it } from 'vitest';
import { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { vector } from '../../record/entries/record.testing.ts';
import { applied, value } from '../paxos/register.testing.ts';
import type { RegisterValue } from '../paxos/register.ts';
import {
  foldRequests,
  peekClientWrites,
  readValue,
  readValueWithoutRequests,
  skipValue,
  writeValue,
} from './register-value-codec.ts';

const clientWrites = Uint8Array.of(7, 8, 9);
const requests = [applied('k1', 1), applied('k2', 2)];

describe.each<[string, Partial<RegisterValue>]>([
  ['an empty body and no requests', { body: new Uint8Array() }],
  ['requests', { requests }],
  ['results of client writes', { clientWrites }],
  ['requests and results of client writes', { requests, clientWrites }],
  ['a session and results of client writes', { session: vector({ 'us-1.a1': 7 }), clientWrites }],
])('a value with %s', (_what, fields) => {
  const written = value(3, fields);
  function reader(): ByteReader {
    const writer = new ByteWriter();
    writeValue(writer, written);
    return new ByteReader(writer.take());
  }

  it('is read as it was written', () => {
    expect(readValue(reader())).toEqual(written);
    expect(readValueWithoutRequests(reader()).body).toEqual(written.body);
  });

  it('shows the results of client writes, and can then be skipped', () => {
    const bytes = reader();
    expect(peekClientWrites(bytes)).toEqual(written.clientWrites);
    skipValue(bytes);
    expect(bytes.isAtEnd).toBe(true);
  });

  it('has its requests counted without being decoded', () => {
    expect(foldRequests(reader(), (count) => count + 1)).toBe(written.requests.length);
  });
});
