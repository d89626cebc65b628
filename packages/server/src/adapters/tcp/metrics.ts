// The counters of the TCP transport between nodes, and their definitions as exported metrics.

import type { NodeName } from '@meridian/core/base/ids';
import type { AdapterMetric, LabeledMetric } from '../../ports/adapter-metric.ts';

/** Why a connection was rejected or closed, if the peer is at fault. */
const REJECTIONS = [
  'garbage', // Bytes that are not a valid handshake or message.
  'oversized', // A frame exceeded the size limit.
  'version', // The nodes share no protocol version.
  'cluster', // The cluster names differ.
  'secret', // The cluster secrets differ.
  'unknown-node', // The connecting node is not in the other node's layout.
  'wrong-node', // The address leads to another node than expected.
  'wrong-direction', // Of two nodes, only the one with the smaller name may connect.
  'second-node', // Another node with the same name is connected.
  'tls', // The TLS handshake failed, or only one side has certificates.
  'timeout', // The connection was not authenticated in time.
  'crowded', // Too many connections were waiting to authenticate.
  'stalled', // The peer stopped reading.
  'silent', // The peer stopped sending.
] as const;

export type PeerFault = (typeof REJECTIONS)[number];

/** The bytes sent to one node, excluding handshakes. */
export interface LinkMetrics {
  /** Before compression. */
  bytesWritten: number;
  /** How many of `bytesWritten` compression has saved. */
  bytesSaved: number;
}

/** Counters since the transport started. Byte counts include handshakes. */
export type TcpMetrics = ReturnType<typeof emptyMetrics>;

export function emptyMetrics() {
  return {
    framesIn: 0,
    framesOut: 0,
    bytesIn: 0,
    bytesOut: 0,
    bytesRelayed: 0,
    links: new Map<NodeName, LinkMetrics>(),
    // Successful connections. All but the first of each peer are also counted as reconnects.
    connects: 0,
    reconnects: 0,
    // Messages that `send` rejected because the peer was down, or too much was queued for it.
    sendsRejected: 0,
    tlsFailures: 0,
    rejected: Object.fromEntries(REJECTIONS.map((reason) => [reason, 0])) as Record<PeerFault, number>,
  };
}

export function emptyLinkMetrics(): LinkMetrics {
  return { bytesWritten: 0, bytesSaved: 0 };
}

type CounterName = Exclude<keyof TcpMetrics, 'rejected' | 'links'>;

/** Each value is exported under two names: as a counter, and as a gauge, which older dashboards and alerts use. */
const COUNTERS: Readonly<Record<CounterName, readonly [gauge: string, counter: string, help: string]>> = {
  framesIn: ['peer_frames_in', 'peer_received_frames_total', 'Messages received from other nodes'],
  framesOut: ['peer_frames_out', 'peer_sent_frames_total', 'Messages sent to other nodes'],
  bytesIn: ['peer_bytes_in', 'peer_received_bytes_total', 'Bytes received from other nodes, before decompression'],
  bytesOut: ['peer_bytes_out', 'peer_sent_bytes_total', 'Bytes sent to other nodes, before compression'],
  bytesRelayed: ['peer_bytes_relayed', 'peer_relayed_bytes_total', 'Bytes relayed between two other nodes'],
  connects: ['peer_connects', 'peer_connections_total', 'Connections made with other nodes'],
  reconnects: [
    'peer_reconnects',
    'peer_reconnections_total',
    'Connections made with nodes that had been connected before',
  ],
  sendsRejected: [
    'peer_sends_refused',
    'peer_refused_messages_total',
    'Messages not sent because the node was down, or because its send queue was full',
  ],
  tlsFailures: [
    'peer_tls_failures',
    'peer_failed_tls_handshakes_total',
    'TLS handshakes that failed, of nodes that connected to this one',
  ],
};

export function peerMetrics(metrics: () => TcpMetrics): readonly AdapterMetric[] {
  const counterMetrics = Object.entries(COUNTERS).map(([metric, [gauge, counter, help]]) => ({
    gauge,
    counter,
    help,
    read: () => metrics()[metric as CounterName],
  }));
  const rejections = REJECTIONS.map((reason) => ({
    gauge: `peer_rejected_${reason.replaceAll('-', '_')}`,
    counter: 'peer_rejections_total',
    labels: { reason },
    help: 'Connections rejected or closed because of an error by the remote side',
    read: () => metrics().rejected[reason],
  }));
  const bytesSavedMetric = {
    gauge: 'peer_bytes_saved',
    counter: 'peer_saved_bytes_total',
    help: 'Of the bytes sent to other nodes, those that compression has saved',
    read: () => [...metrics().links.values()].reduce((sum, { bytesSaved }) => sum + bytesSaved, 0),
  };
  return [...counterMetrics, bytesSavedMetric, ...rejections];
}

/** The bytes sent to each of these nodes, before and after compression. */
export function compressionMetric(
  metrics: () => TcpMetrics,
  peers: () => readonly { readonly node: NodeName; readonly region: string }[],
): LabeledMetric {
  return {
    name: 'compression_bytes_total',
    help: 'Bytes sent to each other node, before and after compression',
    labels: ['peer', 'peer_region', 'form'],
    read: () => {
      const { links } = metrics();
      return peers().flatMap(({ node: peer, region: peer_region }) => {
        const { bytesWritten, bytesSaved } = links.get(peer) ?? emptyLinkMetrics();
        return [
          { labels: { peer, peer_region, form: 'before' }, value: bytesWritten },
          { labels: { peer, peer_region, form: 'after' }, value: bytesWritten - bytesSaved },
        ];
      });
    },
  };
}
