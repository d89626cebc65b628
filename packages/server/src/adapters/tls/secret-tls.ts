// TLS 1.3 without certificates: both sides prove that they know a pre-shared key (RFC 8446, 2.2), which is derived from
// the cluster secret.

import { randomBytes } from 'node:crypto';
import { type ConnectionOptions, createSecureContext, type TlsOptions } from 'node:tls';
import { deriveKey, KEY_BYTES } from '../system/derive-key.ts';

type Secret = string | Uint8Array;

/** The listener's alert for a wrong key. It depends on the version of OpenSSL. */
export const WRONG_KEY_ALERT = /_ALERT_(?:DECRYPT_ERROR|ILLEGAL_PARAMETER)$/;

/** The identity is sent in the clear. It lets a listener pick the dialer's key during a rotation of the secret. */
function presharedKey(secret: Secret): { readonly psk: Uint8Array; readonly identity: string } {
  return { psk: deriveKey(secret, 'peer tls key'), identity: deriveKey(secret, 'peer tls identity').toHex() };
}

export function secretClientOptions(secret: Secret): ConnectionOptions {
  const key = presharedKey(secret);
  return {
    secureContext: createSecureContext({
      minVersion: 'TLSv1.3',
      // Node.js uses a pre-shared key only with a cipher whose hash is SHA-256.
      ciphers: 'TLS_AES_128_GCM_SHA256',
      // The pre-shared key already resists quantum computers. The default, hybrid exchange would not fit one packet.
      ecdhCurve: 'X25519',
      ca: [],
    }),
    pskCallback: () => key,
    // A server can ignore the key, and present a certificate instead. No certificate is acceptable.
    rejectUnauthorized: true,
    checkServerIdentity: () => new Error('the peer presented a certificate instead of using the cluster secret'),
  };
}

/** Accepts the key of any of these secrets. */
export function secretServerCallback(secrets: readonly Secret[]): NonNullable<TlsOptions['pskCallback']> {
  const keys = new Map(secrets.map(presharedKey).map(({ identity, psk }) => [identity, psk]));
  // An unknown identity gets a key that cannot match. With `null`, OpenSSL would fall back to certificates, and
  // neither side could tell that the secrets differ.
  return (_socket, identity) => keys.get(identity) ?? randomBytes(KEY_BYTES);
}
