// Checks and finds free TCP ports for `meridian demo`, all of whose ports are offsets from one base port.

import { type AddressInfo, createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { CommandFailure, EXIT } from '../exit-codes.ts';

const TRY_EVERY_MS = 200;
/**
 * The distance between candidate base ports. A demo uses one consecutive port per node, and has fewer nodes than
 * this, so one step skips the ports of another demo.
 */
const BASE_PORT_STEP = 100;
const OTHER_BASE_PORTS_MAX = 20;
/** The maximum value of the base port setting. */
const BASE_PORT_MAX = 63_000;

/**
 * Fails unless all these ports are free. Waits up to `waitMs`, because the nodes of a killed demo need
 * a moment to detect that the demo is gone, and to close their stores.
 */
export async function checkPortsAreFree(
  addresses: readonly string[],
  waitMs: number,
  advice: () => string | Promise<string>,
): Promise<void> {
  const deadlineMs = performance.now() + waitMs;
  for (const address of addresses) {
    while (!(await isFree(address))) {
      if (performance.now() > deadlineMs) {
        const port = address.slice(address.lastIndexOf(':') + 1);
        throw new CommandFailure(EXIT.usage, `Another process uses port ${port}. ${await advice()}`);
      }
      await sleep(TRY_EVERY_MS);
    }
  }
}

/** Finds another base port for which all these addresses, shifted by the same amount, are free. */
export async function findFreeBasePort(addresses: readonly string[], basePort: number): Promise<number | undefined> {
  const step = basePort + OTHER_BASE_PORTS_MAX * BASE_PORT_STEP > BASE_PORT_MAX ? -BASE_PORT_STEP : BASE_PORT_STEP;
  for (let steps = 1; steps <= OTHER_BASE_PORTS_MAX; steps++) {
    const moved = addresses.map((address) => address.replace(/\d+$/, (port) => String(Number(port) + steps * step)));
    if ((await Promise.all(moved.map(isFree))).every(Boolean)) return basePort + steps * step;
  }
  return undefined;
}

/**
 * Fails if `fetch` and browsers block one of these ports because it is reserved for another protocol. The
 * demo itself uses `fetch` to check its nodes. Call this only when the ports are free: it sends a request to each.
 */
export async function checkFetchAllowsPorts(addresses: readonly string[]): Promise<void> {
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
  return (
    (await probeFreePort(Number(address.slice(at + 1)), address.slice(0, at).replace(/^\[|\]$/g, ''))) !== undefined
  );
}

/** Returns the port if it is free. For port 0, returns any free port. */
export function probeFreePort(port: number, host = '127.0.0.1'): Promise<number | undefined> {
  const server = createServer();
  return new Promise<number | undefined>((resolve) => {
    server.once('error', () => resolve(undefined));
    server.listen({ host, port }, () => {
      const found = (server.address() as AddressInfo).port;
      server.close(() => resolve(found));
    });
  }).catch(() => undefined);
}
