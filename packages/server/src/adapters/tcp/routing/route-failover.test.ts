// @module-tag ci

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Transform, type TransformCallback } from 'node:stream';
import type { NodeName, RegionName } from '@meridian/core/base/ids';
import { encodeMessage } from '@meridian/core/protocol/wire';
import { describe, expect, it, onTestFinished } from 'vitest';
import { A, B, C, carrying, idOf, Listener, realTime } from '../../../../../../test/conformance/transport.ts';
import { KeptLog, TcpNetwork } from '../../../../../../test/conformance/transport-networks.ts';
import { Authority } from '../../../../../../test/support/certificates.ts';
import type { Lane } from '../../../ports/transport.ts';
import { openPeerCertificates } from '../../tls/peer-tls.testing.ts';
import type { TcpOptions } from '../tcp-transport.ts';

const { until, pause } = realTime;
const REDIAL_MS = 200;
const MTU = 1_400;

/** Stands between `a` and `b`, and drops what it is told to without a word. */
async function firewallBefore(port: number) {
  const sockets: Socket[] = [];
  let isClosed = false;
  const narrow = { out: false, back: false };
  // As in TCP, nothing passes a packet that is dropped.
  const pass = (from: Socket, to: Socket, direction: keyof typeof narrow) => {
    const transform = (bytes: Buffer, _encoding: string, done: TransformCallback) => {
      if (!narrow[direction] || bytes.length <= MTU) done(null, bytes);
    };
    from.pipe(new Transform({ transform })).pipe(to.setNoDelay());
  };
  const server = createServer((near) => {
    sockets.push(near.on('error', () => {}));
    if (isClosed) return;
    const far = connect(port, '127.0.0.1').on('error', () => near.destroy());
    sockets.push(far);
    pass(near, far, 'out');
    pass(far, near, 'back');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const forget = () => {
    for (const socket of sockets) socket.unpipe().resume();
  };
  const open = () => {
    isClosed = false;
    for (const socket of sockets) socket.destroy();
  };
  onTestFinished(() => {
    open();
    server.close();
  });
  const close = () => {
    isClosed = true;
    forget();
  };
  return { port: (server.address() as AddressInfo).port, forget, open, close, narrow };
}

/** Three nodes in three regions, which ping each other. */
async function start(optionsOf: (node: NodeName) => Partial<TcpOptions> = () => ({})) {
  const network = await TcpNetwork.open();
  const firewall = await firewallBefore(network.ports.get(B) as number);
  const open = async (self: NodeName) => {
    const transport = network.make(self, {
      peers: [...network.ports].map(([node, port]) => ({
        node,
        host: '127.0.0.1',
        port: self === A && node === B ? firewall.port : port,
      })),
      regionOf: (node) => node as string as RegionName,
      // Only the routes under test can replace a silent connection in time.
      limits: { redialAfterSilenceMs: REDIAL_MS, silentMs: 600_000 },
      ...optionsOf(self),
    });
    const listener = new Listener();
    await transport.start(listener);
    const pings = setInterval(() => {
      for (const node of [A, B, C]) transport.send(node, encodeMessage({ kind: 'pong', wallMs: 0 }));
    }, REDIAL_MS / 10);
    onTestFinished(() => {
      clearInterval(pings);
      return transport.stop();
    });
    return { transport, listener };
  };
  const [c, b, a] = [await open(C), await open(B), await open(A)];
  let lastId = 0;
  const passes = (lane: Lane) => {
    const id = ++lastId;
    return until(() => {
      a.transport.send(B, carrying(id), lane);
      return b.listener.messages.some(({ from, message }) => from === A && idOf(message) === id);
    });
  };
  const passesLarge = (direction: 'out' | 'back', lane: Lane) => {
    const id = ++lastId;
    const [sender, receiver, to] = direction === 'out' ? [a, b, B] : [b, a, A];
    return until(() => {
      sender.transport.send(to, carrying(id, randomBytes(2 * MTU)), lane);
      return receiver.listener.messages.some(({ message }) => idOf(message) === id);
    });
  };
  await passes('bulk');
  await until(() => c.transport.isUp(A) && c.transport.isUp(B));
  return { a, b, c, firewall, passes, passesLarge };
}

function withCertificates() {
  const directory = mkdtempSync(join(tmpdir(), 'meridian-tls-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const authority = new Authority(directory);
  return (node: NodeName) => {
    const paths = { ...authority.issue(node, `DNS:${node}`), ca: authority.rootCertificate };
    return { certificates: openPeerCertificates('require', { paths, log: new KeptLog() }) };
  };
}

describe('a node whose connection goes silent', () => {
  it('dials again while the old one is still open', async () => {
    const { a, firewall, passes } = await start(() => ({ relayRegions: [] }));
    firewall.forget();
    await Promise.all([passes('urgent'), passes('bulk')]);
    expect(a.listener.events).toContain('down b');
  });

  it.each(['without', 'with'])('goes through a third node %s certificates, until the link is back', async (tls) => {
    const { a, b, firewall, passes } = await start(tls === 'with' ? withCertificates() : undefined);
    const detours = () => [a.transport.relayTo(B), b.transport.relayTo(A)];
    firewall.close();
    await Promise.all([passes('urgent'), passes('bulk')]);
    await expect.poll(detours).toEqual([C, C]);
    firewall.open();
    await expect.poll(detours).toEqual([undefined, undefined]);
    await passes('bulk');
  });

  it.each([A, B, C])('takes no detour that the cluster file of %s forbids', async (strict) => {
    const { a, b, firewall } = await start((node) => (node === strict ? { relayRegions: ['a', 'b'] } : {}));
    firewall.close();
    await pause(5 * REDIAL_MS);
    expect([a.transport.relayTo(B), b.transport.relayTo(A)]).toEqual([undefined, undefined]);
  });
});

describe('a link that drops only large packets', () => {
  it.each([
    ['out', 'bulk'],
    ['back', 'urgent'],
  ] as const)('is avoided until it is fixed (%s, %s)', async (direction, lane) => {
    const { a, firewall, passesLarge } = await start();
    firewall.narrow[direction] = true;
    await passesLarge(direction, lane);
    await pause(2 * REDIAL_MS);
    expect(a.transport.relayTo(B)).toBe(C);
    firewall.narrow[direction] = false;
    await until(() => a.transport.isUp(B) && a.transport.relayTo(B) === undefined);
  });

  it('is reported if there is no relay, and used again once it is fixed', async () => {
    const { a, firewall, passes, passesLarge } = await start(() => ({ relayRegions: [] }));
    firewall.narrow.back = true;
    const arrival = passesLarge('back', 'bulk');
    await until(() => a.transport.isFailing?.(B) === true);
    await passes('urgent');
    firewall.narrow.back = false;
    await arrival;
    await until(() => a.transport.isFailing?.(B) === false);
  });
});
