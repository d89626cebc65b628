import { connect, type Socket } from 'node:net';
import type { Address } from '../address.ts';
import { SOCKET_OPTIONS, type TcpLimits } from '../limits.ts';
import type { TcpMetrics } from '../metrics.ts';

/**
 * Relays connections between two other nodes whose direct link is down. Bytes are forwarded without being parsed,
 * so the two nodes authenticate each other and their TLS is end-to-end. With backpressure between the two sides,
 * each connection needs no more memory than the buffers of its two sockets.
 */
export class Relays {
  readonly #limits: TcpLimits;
  readonly #metrics: TcpMetrics;
  readonly #sockets = new Set<Socket>();

  constructor(limits: TcpLimits, metrics: TcpMetrics) {
    this.#limits = limits;
    this.#metrics = metrics;
  }

  get hasRoom(): boolean {
    return this.#sockets.size < 2 * this.#limits.relayedMax;
  }

  relay(callerSocket: Socket, { host, port }: Address): void {
    const targetSocket = connect({ host, port, ...SOCKET_OPTIONS });
    this.#forward(callerSocket, targetSocket);
    this.#forward(targetSocket, callerSocket);
  }

  stop(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  #forward(from: Socket, to: Socket): void {
    this.#sockets.add(from);
    from.pipe(to);
    from.on('data', ({ length }: Buffer) => {
      this.#metrics.bytesRelayed += length;
    });
    // Connected nodes are never idle for this long.
    from.setTimeout(this.#limits.stallMs, () => from.destroy());
    from.on('error', () => to.destroy());
    from.on('close', () => {
      this.#sockets.delete(from);
      to.destroySoon();
    });
  }
}
