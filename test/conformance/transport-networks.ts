import type { NodeName } from '@meridian/core/base/ids';
import { systemClock } from '@meridian/server/adapters/system/system-clock';
import { systemRandom } from '@meridian/server/adapters/system/system-random';
import { type TcpOptions, type TcpTransport, tcpTransport } from '@meridian/server/adapters/tcp/tcp-transport';
import type { Log } from '@meridian/server/ports/log';
import { freeBasePort } from '../support/free-ports.ts';

/** Collects log events as `level event fields`. */
export class KeptLog implements Log {
  readonly lines: string[] = [];
  debug(fields: object, event: string): void {
    this.#keep('debug', fields, event);
  }
  info(fields: object, event: string): void {
    this.#keep('info', fields, event);
  }
  warn(fields: object, event: string): void {
    this.#keep('warn', fields, event);
  }
  error(fields: object, event: string): void {
    this.#keep('error', fields, event);
  }
  #keep(level: string, fields: object, event: string): void {
    this.lines.push(`${level} ${event} ${JSON.stringify(fields)}`);
  }
  warnings(): readonly string[] {
    return this.lines.filter((line) => line.startsWith('warn') || line.startsWith('error'));
  }
}

export const SECRET = 'a secret that all nodes share';

/** Nodes `a`, `b` and `c` of one cluster on loopback. */
export class TcpNetwork {
  readonly ports: ReadonlyMap<NodeName, number>;

  constructor(ports: ReadonlyMap<NodeName, number>) {
    this.ports = ports;
  }

  static async open(names: readonly string[] = ['a', 'b', 'c']): Promise<TcpNetwork> {
    const base = await freeBasePort(names.length);
    return new TcpNetwork(new Map(names.map((name, at) => [name as NodeName, base + at])));
  }

  make(node: NodeName, change: Partial<TcpOptions> = {}): TcpTransport {
    return tcpTransport({
      cluster: 'test',
      node,
      secret: SECRET,
      listen: { host: '127.0.0.1', port: this.ports.get(node) as number },
      peers: [...this.ports].map(([name, port]) => ({ node: name, host: '127.0.0.1', port })),
      clock: systemClock,
      random: systemRandom,
      log: new KeptLog(),
      ...change,
    });
  }
}
