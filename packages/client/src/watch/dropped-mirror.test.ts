import { afterEach, expect, it, vi } from 'vitest';
import { MeridianClient } from '../client.ts';

afterEach(() => vi.useRealTimers());

it('does not make writes wait for a mirror that the runtime has dropped', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  const events = new TextEncoder().encode(
    'event: reset\ndata: {}\n\nevent: ready\ndata: {"stalenessMs":0,"elapsedMs":0}\n\n',
  );
  const fetch: typeof globalThis.fetch = async (_url, init) =>
    init?.method === 'GET'
      ? new Response(new ReadableStream({ start: (stream) => stream.enqueue(events) }), {
          headers: { 'content-type': 'text/event-stream' },
        })
      : Response.json({}, { headers: { 'meridian-region': 'us-east', 'meridian-context': 'A'.repeat(30) } });
  const client = new MeridianClient({ endpoint: 'http://a', fetch });
  const mirror = await client.mirror('m/');
  await vi.advanceTimersByTimeAsync(0);
  vi.clearAllTimers();
  await vi.advanceTimersByTimeAsync(4_000);
  const onWritten = vi.fn();
  void client.put('m/1', 1).then(onWritten);
  await vi.advanceTimersByTimeAsync(10);
  expect(onWritten).toHaveBeenCalledWith(expect.objectContaining({ mirrored: false }));
  mirror.close();
});
