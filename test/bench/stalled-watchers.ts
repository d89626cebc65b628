import { once } from 'node:events';
import type { Session } from './session.ts';

const READY_MS_MAX = 30_000;

/**
 * Over loopback, Linux buffers megabytes for each connection, so a thousand stalled ones would use up the machine's memory for TCP.
 * With the segments of a real network it buffers a few percent of that. Node cannot set their size, and Python can.
 */
const SCRIPT = `import socket, sys
host, port, prefix, count = sys.argv[1:]
held = []
for _ in range(int(count)):
    one = socket.socket()
    one.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
    one.connect((host, int(port)))
    one.sendall(f"GET /watch?prefix={prefix}&cursor=now HTTP/1.1\\r\\nHost: {host}:{port}\\r\\n\\r\\n".encode())
    assert one.recv(12) == b"HTTP/1.1 200"
    held.append(one)
print("ready", flush=True)
sys.stdin.read()`;

/** Opens watchers of a prefix that never read an event. Returns what ends them. */
export async function startStalledWatchers(
  session: Session,
  url: string,
  prefix: string,
  count: number,
): Promise<() => Promise<void>> {
  const { hostname, port } = new URL(url);
  const child = session.start('python3', ['-c', SCRIPT, hostname, port, prefix, `${count}`], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  await once(child, 'spawn').catch(() => {
    throw new Error('Stalled watchers need Python. On Debian, run: apt-get install python3');
  });
  if (child.stdout) await once(child.stdout, 'data', { signal: AbortSignal.timeout(READY_MS_MAX) });
  return () => session.stop(child);
}
