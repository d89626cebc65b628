import { connect, createServer, type Server, type Socket } from 'node:net';

/**
 * Stands in front of the peer port of one member of etcd, and delays all bytes in both directions. A member names its own peer URL in the
 * first request of a connection, and `oneWayMs` gets that port.
 */
export function delayingProxy(port: number, memberPort: number, oneWayMs: (fromPort: number) => number): Server {
  return createServer({ noDelay: true }, (near) => {
    near.on('error', () => near.destroy());
    near.once('data', (first: Buffer) => {
      const from = /^x-peerurls: \S+:(\d+)/im.exec(first.toString('latin1'))?.[1];
      const delayMs = from === undefined ? 0 : oneWayMs(Number(from));
      const far = connect({ host: '127.0.0.1', port: memberPort, noDelay: true });
      setTimeout(() => far.write(first), delayMs);
      pass(near, far, delayMs);
      pass(far, near, delayMs);
    });
  }).listen(port, '127.0.0.1');
}

/** Timers of equal length fire in the order in which they were set. */
function pass(from: Socket, to: Socket, delayMs: number): void {
  from.on('data', (bytes: Buffer) => setTimeout(() => to.write(bytes), delayMs));
  from.on('error', () => to.destroy());
  from.on('close', () => setTimeout(() => to.destroy(), delayMs));
}
