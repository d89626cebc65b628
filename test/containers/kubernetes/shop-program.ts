// Runs in a pod. Writes one new strong key after the other at the Service of each region, and prints the outcomes.
// It never retries or turns to another region, which would hide that a region has lost its majority.

import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

const PAUSE_MS = 250;
/** Longer than a node takes to give up on a write. */
const TIMEOUT_MS = 15_000;
const token = readFileSync('/secret/token', 'utf8').trim();

async function put(region: string, key: string): Promise<string> {
  const response = await fetch(`http://${region}-http.meridian.svc.cluster.local/namespaces/orders/kv/${key}`, {
    method: 'PUT',
    headers: { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json' },
    body: JSON.stringify({ value: 'paid' }),
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
  const body = await response.text();
  return response.ok ? 'ok' : JSON.parse(body).code;
}

async function writeAt(region: string): Promise<never> {
  for (let count = 0; ; count++) {
    const key = `${region}:${count}`;
    console.log(region, key, await put(region, key).catch(() => 'unreachable'));
    await sleep(PAUSE_MS);
  }
}

await Promise.all(process.argv.slice(2).map(writeAt));
