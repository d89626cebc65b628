import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from 'node:crypto';
import { Decrypter, Encrypter, type Recipient } from 'age-encryption';

/**
 * Encrypts and decrypts files in the format of the `age` program (age-encryption.org/v1), which can decrypt them without
 * Meridian. The age library creates and parses the headers. Node's built-in cipher handles the payload, since it is many times
 * faster.
 */

const CHUNK_BYTES = 64 * 1024;
const TAG_BYTES = 16;
const NONCE_BYTES = 16;
const MAC_LINE = /\n--- [^\n]*\n/;
/** Larger than any header. */
const HEADER_BYTES_MAX = 64 * 1024;

export function isPublicKey(text: string): boolean {
  try {
    recipientOf(text);
    return true;
  } catch {
    return false;
  }
}

/** The library does not export its kinds of recipients, so one is taken from the private list of an encrypter. */
function recipientOf(publicKey: string): Recipient {
  const encrypter = new Encrypter();
  encrypter.addRecipient(publicKey);
  return (encrypter as unknown as { recipients: [Recipient] }).recipients[0];
}

/** A file's header, and the file key that the header encrypts for the recipient. */
export interface AgeHeader {
  readonly header: Uint8Array;
  readonly fileKey: Uint8Array;
}

export async function newHeader(publicKey: string): Promise<AgeHeader> {
  let fileKey = new Uint8Array();
  const recipient = recipientOf(publicKey);
  const encrypter = new Encrypter();
  // The library does not return the file key, so it is captured on its way to the recipient.
  encrypter.addRecipient({
    wrapFileKey: (key) => {
      fileKey = key.slice();
      return recipient.wrapFileKey(key);
    },
  });
  const header = headerOf(await encrypter.encrypt(new Uint8Array()));
  return { header, fileKey };
}

/** Files with the same header still get different cipher keys, because each key is derived with a random nonce of 128 bits. */
export function encryptAge(bytes: Uint8Array, { header, fileKey }: AgeHeader): Uint8Array {
  const nonce = randomBytes(NONCE_BYTES);
  const chunks: Uint8Array[] = [header, nonce];
  const key = payloadKey(fileKey, nonce);
  const count = Math.max(1, Math.ceil(bytes.length / CHUNK_BYTES));
  for (let at = 0; at < count; at++) {
    const cipher = createCipheriv('chacha20-poly1305', key, chunkNonce(at, at === count - 1), {
      authTagLength: TAG_BYTES,
    });
    const chunk = bytes.subarray(at * CHUNK_BYTES, (at + 1) * CHUNK_BYTES);
    chunks.push(cipher.update(chunk), cipher.final(), cipher.getAuthTag());
  }
  return Buffer.concat(chunks);
}

export function isAgeEncrypted(bytes: Uint8Array): boolean {
  return Buffer.from(bytes.subarray(0, 14)).toString('latin1') === 'age-encryption';
}

/**
 * Prepares secret keys for `decryptAgeHeader`. This takes as long as decrypting a small file.
 * @throws if an identity is not a valid key
 */
export function createDecrypter(identities: readonly string[]): Decrypter {
  const decrypter = new Decrypter();
  for (const identity of identities) decrypter.addIdentity(identity);
  return decrypter;
}

/** @throws if the file was not encrypted for any of the secret keys, or its header is corrupt */
export async function decryptAgeHeader(bytes: Uint8Array, decrypter: Decrypter): Promise<AgeHeader> {
  // Copied, because a view would keep the file's buffer in memory, and that buffer may hold many backup files.
  const header = new Uint8Array(headerOf(bytes));
  return { header, fileKey: await decrypter.decryptHeader(header) };
}

export function hasHeader(bytes: Uint8Array, { header }: AgeHeader): boolean {
  return Buffer.compare(bytes.subarray(0, header.length), header) === 0;
}

/** @throws if the file is corrupt */
export function decryptAge(bytes: Uint8Array, { header, fileKey }: AgeHeader): Uint8Array {
  const payload = bytes.subarray(header.length + NONCE_BYTES);
  const key = payloadKey(fileKey, bytes.subarray(header.length, header.length + NONCE_BYTES));
  const count = Math.ceil(payload.length / (CHUNK_BYTES + TAG_BYTES));
  const chunks: Uint8Array[] = [];
  for (let at = 0; at < count; at++) {
    const chunk = payload.subarray(at * (CHUNK_BYTES + TAG_BYTES), (at + 1) * (CHUNK_BYTES + TAG_BYTES));
    const decipher = createDecipheriv('chacha20-poly1305', key, chunkNonce(at, at === count - 1), {
      authTagLength: TAG_BYTES,
    });
    decipher.setAuthTag(chunk.subarray(-TAG_BYTES));
    chunks.push(decipher.update(chunk.subarray(0, -TAG_BYTES)), decipher.final());
  }
  if (count === 0)
    throw new Error('the encrypted backup object is truncated; check the backup with "meridian backup verify"');
  return Buffer.concat(chunks);
}

function headerOf(file: Uint8Array): Uint8Array {
  const text = Buffer.from(file.buffer, file.byteOffset, Math.min(file.length, HEADER_BYTES_MAX)).toString('latin1');
  const end = MAC_LINE.exec(text);
  if (!end)
    throw new Error(
      'the encrypted backup object has no valid encryption header; check the backup with "meridian backup verify"',
    );
  return file.subarray(0, end.index + end[0].length);
}

function payloadKey(fileKey: Uint8Array, nonce: Uint8Array): Uint8Array {
  return new Uint8Array(hkdfSync('sha256', fileKey, nonce, 'payload', 32));
}

/** An 11-byte chunk counter, followed by a byte that marks the last chunk. */
function chunkNonce(at: number, isLast: boolean): Uint8Array {
  const nonce = Buffer.alloc(12);
  nonce.writeUIntBE(at, 5, 6);
  nonce[11] = isLast ? 1 : 0;
  return nonce;
}
