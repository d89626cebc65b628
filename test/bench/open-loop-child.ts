import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { OpenLoad, OpenLoadResult } from './open-loop.ts';
import { percentile } from './statistics.ts';
import { KEYS, loadRequest } from './workload.ts';

const { url, kind, connections, perSecond, seconds } = JSON.parse(process.argv[2] ?? '{}') as OpenLoad;
const { hostname, port } = new URL(url);
const CONNECTING_MAX = 100;
/** A node rejects requests only if the load stays high. */
const SETTLE_MS = 2_000;
const RESPONSE_MS_MAX = 1_000;

const requests = Array.from({ length: KEYS }, (_none, at) => {
  const { method, path, body = '' } = loadRequest(kind, at);
  const length = body === '' ? '' : `Content-Type: application/json\r\nContent-Length: ${body.length}\r\n`;
  return Buffer.from(`${method} ${path} HTTP/1.1\r\nHost: ${hostname}\r\n${length}\r\n${body}`);
});

interface Connection {
  readonly socket: Socket;
  sentAtMs: number;
}

const free: Connection[] = [];
const acceptedMs: number[] = [];
let rejected = 0;
let measuredFromMs = Number.POSITIVE_INFINITY;

function open(): Promise<void> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host: hostname, port: Number(port), noDelay: true });
    const connection: Connection = { socket, sentAtMs: 0 };
    socket.once('error', reject);
    socket.once('connect', () => {
      free.push(connection);
      resolve();
    });
    // Each response is small, and arrives as a whole.
    socket.on('data', (response) => {
      free.push(connection);
      if (connection.sentAtMs < measuredFromMs) return;
      if (response.toString('latin1', 9, 10) === '2') acceptedMs.push(performance.now() - connection.sentAtMs);
      else rejected += 1;
    });
  });
}

for (let at = 0; at < connections; at += CONNECTING_MAX)
  await Promise.all(Array.from({ length: Math.min(CONNECTING_MAX, connections - at) }, open));
const startMs = performance.now();
measuredFromMs = startMs + SETTLE_MS;
const untilMs = measuredFromMs + seconds * 1_000;
for (let sent = 0; performance.now() < untilMs; await sleep(1)) {
  const due = ((performance.now() - startMs) * perSecond) / 1_000;
  for (; sent < due; sent++) {
    const connection = free.shift();
    if (!connection) continue;
    connection.sentAtMs = performance.now();
    connection.socket.write(requests[sent % KEYS] as Buffer);
  }
}
const deadlineMs = performance.now() + RESPONSE_MS_MAX;
while (free.length < connections && performance.now() < deadlineMs) await sleep(10);
const result: OpenLoadResult = {
  acceptedPerSecond: acceptedMs.length / seconds,
  rejectedPerSecond: rejected / seconds,
  p99Ms: percentile(acceptedMs, 0.99),
};
process.send?.(result, () => process.exit());
