import type { SpokenVersions } from '../../../ports/transport.ts';
import type { PeerTls } from '../../tls/peer-tls.ts';
import { dial } from '../connector.ts';
import type { TcpPeer } from '../dialer.ts';
import { emptyMetrics } from '../metrics.ts';
import type { ConnectionDependencies } from '../peer-connection.ts';
import { type LocalHandshakeInfo, versionQueryHandshake } from './handshake.ts';

/** How long a starting node waits for an unresponsive peer. This leaves time for a TLS handshake with the farthest region. */
const RESPONSE_MS_MAX = 2_000;

/**
 * Asks the node at an address which protocol versions it supports, over a connection that is closed after the response.
 * Resolves with `undefined` if no node of this cluster responds in time.
 */
export function askVersions(
  address: TcpPeer,
  self: LocalHandshakeInfo,
  { clock, limits }: Pick<ConnectionDependencies, 'clock' | 'limits'>,
  tls: PeerTls,
): Promise<SpokenVersions | undefined> {
  return new Promise((resolve) => {
    const ignoreEvent = (): void => {};
    const dependencies = {
      clock,
      limits: { ...limits, handshakeMs: RESPONSE_MS_MAX },
      metrics: emptyMetrics(),
      // Whether to compress traffic. This connection carries no messages.
      isInOtherRegion: () => false,
      owner: {
        onClosed: () => resolve(undefined),
        decideAdmission: ignoreEvent,
        onAuthenticated: ignoreEvent,
        onTlsNeeded: ignoreEvent,
        onPartialMessage: ignoreEvent,
        onMessage: ignoreEvent,
        onTooLarge: ignoreEvent,
        onRelay: ignoreEvent,
      },
    };
    dial(address, versionQueryHandshake(self, address.node, resolve), dependencies, tls);
  });
}
