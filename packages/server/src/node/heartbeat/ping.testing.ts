import type { Sequence, StoreId } from '@meridian/core/base/ids';
import type { Message } from '@meridian/core/protocol/messages';
import type { PingReports } from '@meridian/core/protocol/ping';
import { decodeIfKind, encodeMessage } from '@meridian/core/protocol/wire';
import type { TestCluster } from '../cluster.testing.ts';

/** The ping of a healthy node, with these fields. */
export function pingWith(fields: PingReports): Message<'ping'> {
  return {
    kind: 'ping',
    wallMs: 1,
    storeId: 'eu-1.bbbb' as StoreId,
    sequence: 0 as Sequence,
    isBootstrapped: true,
    claims: [],
    catalogHash: 0,
    isServing: true,
    ...fields,
  };
}

/** Lets `change` replace fields of the pings that a node sends. */
export function changePings(cluster: TestCluster, node: string, change: () => PingReports): void {
  const { network } = cluster.simulated;
  const send = network.send.bind(network);
  network.send = (from, to, message) => {
    const ping = from === node && decodeIfKind('ping', message);
    return send(from, to, ping ? encodeMessage({ ...ping, ...change() }) : message);
  };
}
