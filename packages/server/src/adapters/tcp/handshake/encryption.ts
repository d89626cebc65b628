// Chooses the encryption of a connection between two nodes.

import type { SpokenVersions } from '../../../ports/transport.ts';
import type { CertificateMode, Encryption } from '../../tls/peer-tls.ts';
import type { Hello } from './handshake-frames.ts';

/** From this protocol version on, every node supports TLS with the cluster secret. */
const SECRET_TLS_VERSION = 19;

interface Self {
  readonly versions: SpokenVersions;
  readonly certificateMode: CertificateMode;
}

/**
 * How to dial a peer whose hello is unknown. `none` costs two more round trips if the peer supports TLS, so it is
 * used only while the peers may differ: during an upgrade, and while certificates are being added.
 */
export function firstEncryption({ versions, certificateMode }: Self): Encryption {
  if (certificateMode === 'require') return 'certificates';
  return certificateMode === 'off' && versions.oldest >= SECRET_TLS_VERSION ? 'secret' : 'none';
}

/** What a connection to the sender of `hello` must use. */
export function requiredEncryption({ versions, certificateMode }: Self, hello: Hello): Encryption {
  if (certificateMode === 'require' || (certificateMode === 'accept' && hello.hasCertificates)) return 'certificates';
  return Math.min(versions.newest, hello.versions.newest) >= SECRET_TLS_VERSION ? 'secret' : 'none';
}

const BY_STRENGTH: readonly Encryption[] = ['none', 'secret', 'certificates'];

export function isWeaker(one: Encryption, other: Encryption): boolean {
  return BY_STRENGTH.indexOf(one) < BY_STRENGTH.indexOf(other);
}
