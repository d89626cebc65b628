import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { connect as connectTls, createSecureContext, createServer as createTlsServer } from 'node:tls';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { carrying } from '../../../../../test/conformance/transport.ts';
import { SECRET } from '../../../../../test/conformance/transport-networks.ts';
import { Authority } from '../../../../../test/support/certificates.ts';
import type { TcpOptions } from '../tcp/tcp-transport.ts';
import { A, B, TestTransports, until } from '../tcp/transports.testing.ts';
import { temporaryDirectory } from '../temporary-directory.testing.ts';
import { secretClientOptions } from './secret-tls.ts';

describe('nodes without certificates', () => {
  let transports: TestTransports;
  beforeEach(async () => {
    transports = await TestTransports.open();
  });
  afterEach(() => transports.stop());

  /** `a` dials `b`. */
  async function startBoth(ofA: Partial<TcpOptions>, ofB: Partial<TcpOptions> = {}) {
    const b = await transports.start(B, ofB);
    const onRejected = vi.fn();
    const a = await transports.start(A, { ...ofA, peers: [] }, { onRejected });
    const port = ofA.peers?.[0]?.port ?? transports.portOf(B);
    a.transport.setNodes([{ name: B, region: '' as never, peer: `127.0.0.1:${port}` }]);
    return { a, b, onRejected };
  }

  it('send nothing readable, not even a hello', async () => {
    const seen: Buffer[] = [];
    const wire = createServer((near) => {
      near.on('data', (bytes: Buffer) => seen.push(bytes));
      pipeline(near, connect(transports.portOf(B), '127.0.0.1'), near, () => {});
    }).listen(0, '127.0.0.1');
    transports.cleanups.push(() => wire.close());
    await once(wire, 'listening');
    const { a, b } = await startBoth({ peers: [{ node: B, host: '', port: (wire.address() as AddressInfo).port }] });
    await until(() => a.transport.isUp(B));
    for (const lane of ['urgent', 'bulk'] as const) a.transport.send(B, carrying(1, 'a diagnosis'), lane);
    await until(() => b.listener.messages.length === 2);
    const isSeen = (text: string) => Buffer.concat(seen).includes(text);
    expect([isSeen('diagnosis'), isSeen('meridian')]).toEqual([false, false]);
    expect([...a.log.warnings(), ...b.log.warnings()]).toEqual([]);
  });

  const [old, next] = [Buffer.from(SECRET), Buffer.from('the next secret')];
  const steps = [
    { secret: old },
    { secret: old, otherSecrets: [next] },
    { secret: next, otherSecrets: [old] },
    { secret: next },
  ];

  it.each([
    [0, 1],
    [1, 0],
    [1, 2],
    [2, 1],
    [2, 3],
    [3, 2],
  ])('connect from step %i of a rotation of the secret to step %i', async (here, there) => {
    const { a, b } = await startBoth(steps[here]!, steps[there]);
    await expect.poll(() => a.transport.isUp(B) && b.transport.isUp(A), { interval: 5 }).toBe(true);
  });

  it('blame their settings at both ends if the secrets differ', async () => {
    const { b, onRejected } = await startBoth({ secret: next });
    await until(() => onRejected.mock.calls.length > 0 && b.transport.metrics().rejected.secret > 0);
    expect(onRejected).toHaveBeenCalledWith(B, expect.objectContaining({ isSettingsMismatch: true }));
    expect(b.log.warnings()).toEqual([expect.stringContaining('it has another secret')]);
  });
});

it.each([
  ['unknown', false, 'UNABLE_TO_VERIFY_LEAF_SIGNATURE'],
  ['trusted', true, 'presented a certificate instead'],
])('a dialer rejects a server that ignores the secret, and whose CA is %s', async (_how, isTrusted, reason) => {
  const authority = new Authority(temporaryDirectory());
  const { certificate, key } = authority.issue('b', 'IP:127.0.0.1');
  const server = createTlsServer({ cert: readFileSync(certificate), key: readFileSync(key) }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const socket = connectTls({
    host: '127.0.0.1',
    port: (server.address() as AddressInfo).port,
    ...secretClientOptions(SECRET),
    ...(isTrusted && { secureContext: createSecureContext({ ca: readFileSync(authority.rootCertificate) }) }),
  });
  const outcome = await once(socket, 'secureConnect').catch((error) => `${error.code} ${error.message}`);
  socket.destroy();
  server.close();
  expect(outcome).toContain(reason);
});
