// Chooses the encryption of a connection between two nodes.

import type { CertificateMode, Encryption } from '../../tls/peer-tls.ts';
import type { Hello } from './handshake-frames.ts';

/**
 * How to dial a peer whose hello is unknown. `none` ends after the hellos, and so costs two more round trips. It is
 * used only while certificates are being added, when the peers may differ.
 */
export function firstEncryption(mode: CertificateMode): Encryption {
  if (mode === 'require') return 'certificates';
  return mode === 'off' ? 'secret' : 'none';
}

/** What a connection to the sender of `hello` must use. */
export function requiredEncryption(mode: CertificateMode, hello: Hello): Encryption {
  return mode === 'require' || (mode === 'accept' && hello.hasCertificates) ? 'certificates' : 'secret';
}

const BY_STRENGTH: readonly Encryption[] = ['none', 'secret', 'certificates'];

export function isWeaker(one: Encryption, other: Encryption): boolean {
  return BY_STRENGTH.indexOf(one) < BY_STRENGTH.indexOf(other);
}
