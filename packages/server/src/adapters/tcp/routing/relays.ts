import { connect, type Socket } from 'node:net';
import type { Address } from '../address.ts';
import { SOCKET_OPTIONS, type TcpLimits } from '../limits.ts';
import type { TcpMetrics } from '../metrics.ts';

/**
 * Carries connections between two other nodes whose own link is down. It passes bytes on without reading them, so the two prove themselves
 * to each other, and their TLS runs from end to end. It reads from one side only as fast as the other takes the bytes, so each connection
 * needs no more memory than the buffers of its two sockets.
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

  relay(near: Socket, { host, port }: Address): void {
    const far = connect({ host, port, ...SOCKET_OPTIONS });
    this.#forward(near, far);
    this.#forward(far, near);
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
    // Nodes that are connected never stay silent for this long.
    from.setTimeout(this.#limits.stallMs, () => from.destroy());
    from.on('error', () => to.destroy());
    from.on('close', () => {
      this.#sockets.delete(from);
      to.destroySoon();
    });
  }
}
