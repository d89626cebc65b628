import { onTestFinished, vi } from 'vitest';
import { ByteWriter } from '../../../core/src/base/bytes.ts';
import { MeridianClient } from '../client.ts';

/** A context or a session token that covers these writes of each store, and perhaps one more of its `own`. */
export function tokenOf(writes: Readonly<Record<string, number>>, own: typeof writes = {}): string {
  const writer = new ByteWriter();
  writer.varint(Object.keys(writes).length);
  for (const [store, sequence] of [...Object.entries(writes), ...Object.entries(own)]) {
    writer.shortText(store);
    writer.varint(sequence);
  }
  return Buffer.from(writer.take()).toString('base64url') + 'S'.repeat(22);
}

/** The context of each write that `watchedNode` responds to. */
export const WRITTEN = tokenOf({ us: 5 });

/** A client on fake timers, whose watches are ready at once and then get the events that the test sends. */
export function watchedNode({ clockAheadMs = 0 } = {}) {
  vi.useFakeTimers({ now: 0, toFake: ['setTimeout', 'clearTimeout', 'performance', 'Date'] });
  onTestFinished(() => void vi.useRealTimers());
  const streams = new Set<ReadableStreamDefaultController<Uint8Array>>();
  const asked: string[] = [];
  const push = (type: string, data: object): void => {
    const text = `event: ${type}\ndata: ${JSON.stringify(data)}\nid: after-${type}\n\n`;
    for (const stream of streams) stream.enqueue(new TextEncoder().encode(text));
  };
  const fetch: typeof globalThis.fetch = async (url, init) => {
    if (init?.method !== 'GET')
      return Response.json(
        { value: 1, results: [{ status: 200, key: 'k', context: WRITTEN }] },
        { headers: { 'meridian-region': 'us', 'meridian-context': WRITTEN } },
      );
    asked.push((url as string).replace('http://a', ''));
    const body = new ReadableStream<Uint8Array>({
      start: (stream) => void streams.add(stream),
      cancel: () => streams.clear(),
    });
    push('ready', { stalenessMs: 0, elapsedMs: 0 });
    const date = new Date(Date.now() + clockAheadMs).toUTCString();
    return new Response(body, { headers: { 'content-type': 'text/event-stream', date } });
  };
  const send = async (type: string, ...events: readonly object[]): Promise<void> => {
    for (const data of events) push(type, data);
    await vi.advanceTimersByTimeAsync(0);
  };
  return { client: new MeridianClient({ endpoint: 'http://a', fetch }), asked, streams, send };
}
