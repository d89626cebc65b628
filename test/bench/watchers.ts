import { once } from 'node:events';
import { connect } from 'node:net';
import { HttpClient } from './http-client.ts';
import { ENVELOPE } from './workload.ts';

const OPENING_IN_FLIGHT = 100;
const TOLD_MS_MAX = 20_000;

/** A server whose keys are written and watched. Each watcher has a connection of its own. */
export interface Watchable {
  put(key: string): Promise<void>;
  /** Resolves once the watch is in place. Calls `onChange` for each later change. */
  watch(key: string, onChange: () => void): Promise<void>;
  /** Ends all connections. */
  close(): void;
}

/** Reads the events from bare sockets, because this process shares the CPU with the measured servers. */
export function watchableNode(url: string, writeUrl = url): Watchable {
  const http = new HttpClient(1);
  const { hostname, port, host } = new URL(url);
  const closers = [(): void => http.close()];
  return {
    put: async (key) => {
      const { status, text } = await http.send('PUT', `${writeUrl}/kv/${key}`, ENVELOPE);
      if (status >= 300) throw new Error(`PUT ${key}: ${status} ${text}`);
    },
    watch: (key, onChange) =>
      new Promise((resolve, reject) => {
        const socket = connect(Number(port), hostname).setEncoding('latin1');
        closers.push(() => socket.destroy());
        socket.write(`GET /watch?key=${key}&cursor=now HTTP/1.1\r\nHost: ${host}\r\n\r\n`);
        let rest = '';
        socket.on('error', reject).on('close', () => reject(new Error(`The node closed a watch: ${rest}`)));
        socket.on('data', (chunk: string) => {
          const lines = (rest + chunk).split('\n');
          rest = lines.pop() ?? '';
          for (const line of lines) {
            if (line === 'event: put' || line === 'event: delete') onChange();
            else if (line === 'event: ready') resolve();
            else if (/^HTTP\/1.1 [^2]/.test(line)) reject(new Error(`The node refused a watch: ${chunk}`));
          }
        });
      }),
    close: () => {
      for (const close of closers) close();
    },
  };
}

/** Opens `count` watchers, a few at a time. */
export async function openMany(count: number, open: (at: number) => Promise<void>): Promise<void> {
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < count) await open(next++);
  };
  await Promise.all(Array.from({ length: OPENING_IN_FLIGHT }, work));
}

/**
 * Lets `count` watchers watch one key. Returns what writes it once, and resolves with the milliseconds from sending the write to the
 * last watcher's event. One write at a time means that no server can merge events.
 */
export async function audience(server: Watchable, key: string, count: number): Promise<() => Promise<number>> {
  const all = new EventTarget();
  let [missing, toldMs] = [0, 0];
  const onChange = (): void => {
    if (--missing !== 0) return;
    toldMs = performance.now();
    all.dispatchEvent(new Event('told'));
  };
  await openMany(count, () => server.watch(key, onChange));
  return async () => {
    if (missing !== 0) throw new Error(`The watchers of ${key} got ${-missing} events too many.`);
    missing = count;
    const told = once(all, 'told', { signal: AbortSignal.timeout(TOLD_MS_MAX) }).catch(() => {
      throw new Error(`${missing} of ${count} watchers got no event within ${TOLD_MS_MAX} ms.`);
    });
    const sentMs = performance.now();
    await Promise.all([server.put(key), told]);
    return toldMs - sentMs;
  };
}

/** Calls `change` again and again for so many seconds, and returns its results. */
export async function repeatFor(seconds: number, change: () => Promise<number>): Promise<readonly number[]> {
  const endMs = performance.now() + seconds * 1_000;
  const results: number[] = [];
  while (performance.now() < endMs) results.push(await change());
  return results;
}
