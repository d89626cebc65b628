import { type AddressInfo, createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { CommandFailure, EXIT } from '../exit-codes.ts';

const TRY_EVERY_MS = 200;

/**
 * Fails unless all these ports are free. Waits up to `waitMs`, because the nodes of a killed demo need a moment to
 * notice it and to close their stores.
 */
export async function checkPorts(addresses: readonly string[], waitMs: number, flag = '--base-port'): Promise<void> {
  const deadlineMs = performance.now() + waitMs;
  for (const address of addresses) {
    while (!(await isFree(address))) {
      if (performance.now() > deadlineMs) {
        const port = address.slice(address.lastIndexOf(':') + 1);
        throw new CommandFailure(
          EXIT.usage,
          `Another process uses port ${port}. Stop it, or choose other ports with ${flag}.`,
        );
      }
      await sleep(TRY_EVERY_MS);
    }
  }
}

/**
 * Fails if `fetch` and browsers refuse to connect to one of these ports, because it belongs to another protocol. The
 * demo itself uses `fetch` to check its nodes. Call this only when the ports are free.
 */
export async function checkOpenToFetch(addresses: readonly string[]): Promise<void> {
  for (const address of addresses) {
    const failure: unknown = await fetch(`http://${address}`).catch((error: Error) => error.cause);
    if (failure instanceof Error && failure.message === 'bad port') {
      const port = address.slice(address.lastIndexOf(':') + 1);
      throw new CommandFailure(
        EXIT.usage,
        `Browsers refuse to connect to port ${port}. Choose other ports with --base-port.`,
      );
    }
  }
}

async function isFree(address: string): Promise<boolean> {
  const at = address.lastIndexOf(':');
  return (await freePort(Number(address.slice(at + 1)), address.slice(0, at).replace(/^\[|\]$/g, ''))) !== undefined;
}

/** The port, if nobody listens on it. With 0, any such port. */
export function freePort(port: number, host = '127.0.0.1'): Promise<number | undefined> {
  const server = createServer();
  return new Promise<number | undefined>((resolve) => {
    server.once('error', () => resolve(undefined));
    server.listen({ host, port }, () => {
      const found = (server.address() as AddressInfo).port;
      server.close(() => resolve(found));
    });
  }).catch(() => undefined);
}
