import type { NodeName, RegionName } from '@meridian/core/base/ids';
import { expect, it, onTestFinished } from 'vitest';
import { A, B, C, Listener } from '../../../../../test/conformance/transport.ts';
import { KeptLog, SECRET, TcpNetwork } from '../../../../../test/conformance/transport-networks.ts';
import { deriveKey } from '../system/derive-key.ts';
import { systemClock } from '../system/system-clock.ts';
import { systemRandom } from '../system/system-random.ts';
import { PeerTls } from '../tls/peer-tls.ts';
import { Connector } from './connector.ts';
import { NONCE_CHARS } from './handshake/handshake-frames.ts';
import { TCP_LIMITS } from './limits.ts';
import { emptyMetrics } from './metrics.ts';
import type { ConnectionDependencies } from './peer-connection.ts';
import type { TcpOptions } from './tcp-transport.ts';
import { VERSIONS } from './transports.testing.ts';

const LIMITS = { ...TCP_LIMITS, handshakeMs: 600_000, redialAfterSilenceMs: 600_000 };
const SELF = {
  cluster: 'test',
  node: A,
  key: deriveKey(SECRET, 'peer handshake'),
  versions: VERSIONS,
  certificateMode: 'off',
  isKnownPeer: () => true,
} as const;

/** Connects as `a` to `b` through `c`, each in a region of its own. Returns the detour that `b` then has. */
async function detourWith(options: Partial<Record<NodeName, Partial<TcpOptions>>>): Promise<NodeName | undefined> {
  const network = await TcpNetwork.open();
  const start = async (node: NodeName) => {
    const transport = network.make(node, {
      regionOf: (name) => name as string as RegionName,
      limits: LIMITS,
      ...options[node],
    });
    onTestFinished(() => transport.stop());
    await transport.start(new Listener());
    return transport;
  };
  const [relay, peer] = [await start(C), await start(B)];
  await expect.poll(() => relay.isUp(B)).toBe(true);
  const owner = { onClosed() {}, onPartialMessage() {} } as unknown as ConnectionDependencies['owner'];
  const parts = { clock: systemClock, limits: LIMITS, metrics: emptyMetrics(), isInOtherRegion: () => false, owner };
  const tls = new PeerTls({ ...parts, secrets: [SECRET], certificates: undefined, log: new KeptLog() });
  const connector = new Connector(
    parts,
    (encryption) => ({ ...SELF, encryption, nonce: systemRandom.id(NONCE_CHARS) }),
    tls,
  );
  const stopAt = (node: NodeName) => ({
    address: { node, host: '127.0.0.1', port: network.ports.get(node)! },
    encryption: 'secret' as const,
  });
  const intent = {
    purpose: { kind: 'main', dialerProcessId: 'one', attemptNumber: 1, relayOrDestination: C },
  } as const;
  await new Promise((end) =>
    connector.connect({ ...stopAt(B), relay: stopAt(C), intent, onAuthenticated: end, onFailed: end }),
  );
  return peer.relayTo(A);
}

it.each([
  ['is made if all allow it', { [B]: { relayRegions: [C] }, [C]: { relayRegions: [C] } }, C],
  ['is rejected by a peer whose cluster file forbids it', { [B]: { relayRegions: [] } }, undefined],
  ['is rejected by a relay whose cluster file forbids it', { [C]: { relayRegions: [] } }, undefined],
  ['is rejected by a relay without room', { [C]: { limits: { ...LIMITS, relayedMax: 0 } } }, undefined],
])('a connection through a third region %s', async (_what, options, detour) => {
  expect(await detourWith(options)).toBe(detour);
});
