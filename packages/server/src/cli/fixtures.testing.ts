import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import type { AddressInfo, Server, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished, vi } from 'vitest';
import type { Style } from './output/style.ts';

export const PLAIN: Style = (_look, text) => text;

/** A new directory with these private files, until the test ends. */
export function directoryWith(files: Readonly<Record<string, string>> = {}): string {
  const directory = mkdtempSync(join(tmpdir(), 'meridian-cli-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text, { mode: 0o600 });
  return directory;
}

/** Lets the server listen on loopback until the test ends. Returns `host:port`. */
export async function listening(server: Server, port = 0): Promise<string> {
  const sockets: Socket[] = [];
  server.on('connection', (socket) => sockets.push(socket.on('error', () => undefined)));
  await once(server.listen(port, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Fakes the clocks and timers until the test ends. */
export function stopTime(): void {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
}

/** A cluster file with the nodes `us-east-1`, `us-east-2` and so on, at these HTTP addresses. */
export function clusterFileOf(...addresses: readonly string[]): string {
  const nodes = addresses.map((http, at) => ({
    name: `us-east-${at + 1}`,
    http,
    peer: `127.0.0.1:${9001 + at}`,
    store: `./${at}`,
  }));
  const regions = [{ name: 'us-east', latitude: 0, longitude: 0, nodes }];
  return `cluster: shop\nsecretFile: cluster.secret\nregions: ${JSON.stringify(regions)}\n`;
}
