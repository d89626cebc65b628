import type { WireMessage } from '@meridian/core/protocol/wire';
import { describe, expect, it } from 'vitest';
import { carrying, idOf } from '../../../../../test/conformance/transport.ts';
import type { PeerConnection } from './peer-connection.ts';
import { PeerLink } from './peer-link.ts';

const PURPOSE = { kind: 'main', dialerProcessId: 'one', attemptNumber: 2, relayOrDestination: '' } as const;

function connection() {
  const sent: number[] = [];
  const send = (message: WireMessage) => sent.push(idOf(message)) > 0;
  return { purpose: PURPOSE, bufferedBytes: 1, send, sent } as unknown as PeerConnection & { sent: number[] };
}

describe('the link to a peer', () => {
  it('holds bulk messages up to its limit until their connection is there, and lets urgent ones pass', () => {
    const [main, bulk] = [connection(), connection()];
    const link = new PeerLink(main, 1_500);
    expect([1, 2, 3].map((id) => link.send(carrying(id, new Uint8Array(1_000)), 'bulk'))).toEqual([true, true, false]);
    expect(link.bufferedBytes).toBeGreaterThan(2_000);
    link.send(carrying(4), 'urgent');
    link.attachBulk(bulk);
    link.send(carrying(5), 'bulk');
    expect([main.sent, bulk.sent, link.bufferedBytes]).toEqual([[4], [1, 2, 5], 2]);
  });

  it('takes one bulk connection, and only one that belongs to its main connection', () => {
    const link = new PeerLink(connection(), 0);
    const changes = [{}, { dialerProcessId: 'other' }, { attemptNumber: 1 }];
    expect(changes.map((change) => link.expectsBulkConnection({ ...PURPOSE, ...change }))).toEqual([
      true,
      false,
      false,
    ]);
    link.attachBulk(connection());
    expect(link.expectsBulkConnection(PURPOSE)).toBe(false);
  });
});
