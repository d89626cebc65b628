// Signs and verifies tokens with a keyed MAC. A token is its payload in base64url, followed by the MAC. The MAC also
// covers the token's *purpose*, so that a token of one kind cannot be used as another kind.

import { hash } from 'node:crypto';
import type { Seal } from '../../ports/seal.ts';
import { KEY_BYTES } from './derive-key.ts';

/** 22 characters of 6 bits are the first 132 bits of the digest, so a forger has to guess one of 2^132. */
const MAC_CHARS = 22;

/**
 * The MAC is a single hash over the key, the purpose and the payload: SHA-256 of `<key><length of
 * purpose>:<purpose><payload text>`, truncated to 132 bits. Every client read computes it twice. It takes half the
 * time of HMAC's two nested hashes, and a fifth of the time of a `createHmac` object. It is secure for three reasons:
 * - A length-extension attack on a hash with a secret prefix needs the hash's whole state. Half of the digest does not
 * reveal that state (Coron et al., *Merkle-Damgård Revisited*, 2005: the chopped construction).
 * - The key has a fixed length, and the length of the purpose is included, so no two pairs of purpose and payload give the same input.
 * - The MAC covers the payload's text instead of its bytes, because Node's base64url decoder accepts several texts for the same bytes.
 */
export function createKeyedSeal(key: Uint8Array): Seal {
  if (key.length < KEY_BYTES)
    throw new RangeError(
      `Internal error: the key that signs tokens must have at least ${KEY_BYTES} bytes. Please report this bug.`,
    );
  const keyText = Buffer.from(key).toString('base64url');
  const mac = (purpose: string, payloadText: string): string =>
    hash('sha256', `${keyText}${purpose.length}:${purpose}${payloadText}`, 'base64url');

  /** Caches the last encoded payload, because a response signs the same payload twice, for two purposes. */
  let lastEncoded: { readonly payload: Uint8Array; readonly text: string } = { payload: new Uint8Array(), text: '' };

  return {
    seal: (purpose, payload) => {
      if (lastEncoded.payload !== payload)
        lastEncoded = {
          payload,
          text: Buffer.from(payload.buffer, payload.byteOffset, payload.length).toString('base64url'),
        };
      const { text } = lastEncoded;
      return text + mac(purpose, text).slice(0, MAC_CHARS);
    },
    open: (purpose, text) => {
      const end = text.length - MAC_CHARS;
      if (end < 0) return undefined;
      const payloadText = text.slice(0, end);
      return endsWithMac(text, end, mac(purpose, payloadText)) ? decodeBase64Url(payloadText) : undefined;
    },
  };
}

/** Compares in constant time, so that the duration reveals nothing about the correct MAC. */
function endsWithMac(text: string, from: number, expected: string): boolean {
  let difference = 0;
  for (let at = 0; at < MAC_CHARS; at++) difference |= text.charCodeAt(from + at) ^ expected.charCodeAt(at);
  return difference === 0;
}

function decodeBase64Url(text: string): Uint8Array {
  const decoded = Buffer.from(text, 'base64url');
  return new Uint8Array(decoded.buffer, decoded.byteOffset, decoded.length);
}
